#include "fs/cmd/cli/old_names.h"

#include <string.h>
#include <sys/stat.h>

#include "replica/replica.h"

#define TOKEN_CREATE "token create NAME --read PATH --announce PATH"

/* The first row that fits counts. */
static const struct old_name {
    const char *command;
    const char *option; /* NULL: with any */
    const char *today;  /* NULL: this spelling is still today's */
} old_names[] = {
    {"invite", "--reader", "member add --reader"},
    {"invite", "--name", TOKEN_CREATE},
    {"invite", "--only", TOKEN_CREATE},
    {"invite", "--write", TOKEN_CREATE},
    {"invite", "--members", NULL},
    {"invite", NULL, "member add"},
    {"remove", NULL, "member remove MEMBER"},
    {"init", "--replace", "join DIR JOIN-TOKEN --replace"},
    {"init", "--join", "join DIR JOIN-TOKEN"},
    {"init", "--join-file", "join DIR --join-file FILE"},
    {"init", "--from", "restore BACKUP DIR"},
    {"follow", "--line", "follow --token-file FILE"},
    {"announce", "--line", "announce --token-file FILE"},
    {0},
};

/* The beginning of its name counts, too. */
static bool has_option(char *const *args, const char *option)
{
    for (; *args && strcmp(*args, "--") != 0; args++) {
        const size_t len = strcspn(*args, "=");

        if (len > strlen("--") && !strncmp(*args, option, len))
            return true;
    }
    return false;
}

static bool fits(const struct old_name *old, char *const *args)
{
    return args[0] && !strcmp(args[0], old->command) &&
           (!old->option || has_option(args + 1, old->option));
}

/* The next line of a script may be a mount, which would create an empty cluster in DIR. */
static void mark_unfinished(const char *dir, bool restores)
{
    struct buf ignored = {0};

    if (restores) {
        (void)mkdir(dir, S_IRWXU);
        (void)replica_mark_restore(dir, true, &ignored);
    } else {
        replica_join_failed(dir);
    }
    buf_fini(&ignored);
}

void old_names_explain(struct client *c, char *const *args)
{
    const struct old_name *old = old_names;

    while (old->command && !fits(old, args))
        old++;
    if (!old->today)
        return;
    buf_clear(c->why);
    client_explain(c, "\"%s%s%s\" is an old name: use quorumfs %s", old->command,
                   old->option ? " " : "", old->option ? old->option : "", old->today);
    // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): only the last row has no command
    if (!strcmp(old->command, "init") && c->words[0])
        mark_unfinished(c->words[0], !strcmp(old->option, "--from"));
}
