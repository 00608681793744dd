#include "fs/cmd/cli/suggest.h"

#include <assert.h>
#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/cli/commands.h"
#include "fs/cmd/cli/member_options.h"
#include "fs/common/mounts.h"
#include "fs/common/settings/opts_table.h"
#include "store/base/clock.h"
#include "store/base/text.h"
#include "store/base/units.h"

#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"

struct line {
    struct client *c;
    const struct command *command;
    const char *words[2]; /* the first arguments that are no options, values or absolute paths */
    int n_words;
    const char *prefix; /* what the last argument has before the word that is completed */
    const char *typed;  /* the last argument */
    const char *kind;   /* of the names that the mounts are asked for */
};

/* ---- Lists of words ---- */

/* `text` may be NULL. */
static void offer(const struct line *l, const char *word, size_t len, const char *text)
{
    printf("%s%.*s", l->prefix, (int)len, word);
    if (text)
        printf("\t%.*s", (int)strcspn(text, "\n"), text);
    putchar('\n');
}

/* The list is like "yes|no" or "fail, wait or stale". */
static void offer_list(const struct line *l, const char *list)
{
    for (size_t len; *list; list += len + strspn(list + len, "|, ")) {
        len = strcspn(list, "|, ");
        if (len != strlen("or") || strncmp(list, "or", len) != 0)
            offer(l, list, len, NULL);
    }
}

/* Without a group, each group is offered once. Its rows follow each other. */
static void offer_commands(const struct line *l, const char *group)
{
    const char *last = "";

    for (const struct command *one = NULL; (one = commands_next(one)); last = one->name) {
        const char *name = group ? commands_subcommand(one, group) : one->name;
        const size_t len = name ? strcspn(name, " ") : 0;

        assert(one->name);
        if (name && (group || strncmp(name, last, len + 1) != 0))
            offer(l, name, len, name[len] ? NULL : one->summary);
    }
}

/* The words in lower case with which the forms of the usage begin. */
static void offer_verbs(const struct line *l)
{
    for (const char *form = l->command->usage; *form; form += *form == '\n') {
        if (islower((unsigned char)*form))
            offer(l, form, strspn(form, LOWER_CASE), NULL);
        form += strcspn(form, "\n");
    }
}

/* Anybody may have chosen the name. It is left out if it could act on a terminal, break our lines,
 * or be taken for an option. */
static void offer_name(const struct line *l, const char *name, size_t len)
{
    for (size_t at = 0, n; at < len; at += n)
        if (!(n = text_harmless_length(name + at, len - at)))
            return;
    if (len > 0 && *name != '-')
        offer(l, name, len, NULL);
}

static bool offer_mount(void *l, const struct mount_line *m)
{
    if (!strcmp(m->type, MOUNTS_OUR_TYPE))
        offer_name(l, m->point, strlen(m->point));
    return false;
}

/* ---- Names that a mount knows ---- */

/* Offers the first `n` fields of each line of a control file. */
static void offer_fields(const struct line *l, const char *dir, const char *file, int n)
{
    const int fd = open(client_format(l->c, "%s/%s", dir, file), O_RDONLY | O_CLOEXEC);
    const char *text = path_take_text(l->c, fd);

    for (int field = 0; text && *text; text += *text != 0) {
        const size_t len = strcspn(text, " \t\n");

        if (field < n)
            offer_name(l, text, len);
        text += len;
        field = *text == '\n' ? 0 : field + 1;
    }
}

/* Offers the names in a directory, each behind `before`. */
static void offer_entries(const struct line *l, const char *path, const char *before)
{
    DIR *dir = opendir(path);

    for (const struct dirent *e; dir && (e = readdir(dir));) {
        const bool goes_on = !strcmp(l->kind, "CONTROL") && e->d_type == DT_DIR;
        const char *name = client_format(l->c, "%s%s%s", before, e->d_name, goes_on ? "/" : "");

        if (*e->d_name == '.')
            continue;
        offer_name(l, name, strlen(name));
        if (!strcmp(l->kind, "MEMBER"))
            offer_fields(l, path, client_format(l->c, "%s/host", e->d_name), 1);
    }
    if (dir)
        closedir(dir);
}

static bool offer_names_of(void *data, const struct mount_line *m)
{
    static const struct {
        const char *kind, *dir, *file;
        int n_fields;
    } sources[] = {{"LOCK", "locks", NULL, 0},
                   {"LEASE", "leases", NULL, 0},
                   {"TOKEN", NULL, "parts", 1},
                   {"MEMBER", "members", "readers", 2},
                   {"READER", NULL, "readers", 2}};
    const struct line *l = data;
    const char *control = client_format(l->c, "%s/.quorum", m->point);
    const char *slash = strrchr(l->typed, '/');
    const char *dir =
        client_format(l->c, "%.*s", slash ? (int)(slash + 1 - l->typed) : 0, l->typed);

    if (strcmp(m->type, MOUNTS_OUR_TYPE) != 0)
        return false;
    if (!strcmp(l->kind, "CONTROL"))
        offer_entries(l, client_format(l->c, "%s/%s", control, dir), dir);
    for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
        if (strcmp(l->kind, sources[i].kind) != 0)
            continue;
        if (sources[i].dir)
            offer_entries(l, client_format(l->c, "%s/%s", control, sources[i].dir), "");
        if (sources[i].file)
            offer_fields(l, control, sources[i].file, sources[i].n_fields);
    }
    return false;
}

/* A call on a mount may never return. So a child makes it, which does not hold the shell's pipe. */
static void offer_from_mounts(struct line l, const char *kind)
{
    const int64_t until_ns = clock_boottime_ns() + 2 * SECOND;
    char bytes[4096];
    int64_t left_ns;
    ssize_t n;
    int ends[2];
    pid_t pid;

    l.kind = kind;
    if (fflush(stdout) || pipe(ends))
        return;
    pid = fork();
    if (pid == 0) {
        setvbuf(stdout, NULL, _IOLBF, 0);
        if (dup2(ends[1], STDOUT_FILENO) >= 0 && dup2(ends[0], STDERR_FILENO) >= 0)
            (void)mounts_each(offer_names_of, &l);
        _exit(fflush(stdout) != 0);
    }
    close(ends[1]);
    while ((left_ns = until_ns - clock_boottime_ns()) > 0 &&
           poll(&(struct pollfd){ends[0], POLLIN, 0}, 1, (int)(left_ns / MS)) > 0 &&
           (n = read(ends[0], bytes, sizeof bytes)) > 0)
        fwrite(bytes, 1, (size_t)n, stdout);
    close(ends[0]);
    if (pid > 0)
        kill(pid, SIGKILL);
}

/* ---- Settings ---- */

/* `only_live`: those that a running member lets be changed. */
static void offer_settings(const struct line *l, const char *form, bool only_live)
{
    size_t n_rows, n_defs;
    const struct opts_row *rows = opts__rows(&n_rows);
    const struct store_setting_def *defs = store_setting_defs(&n_defs);

    for (size_t i = 0; i < n_rows + n_defs; i++) {
        const bool is_of_member = i < n_rows;
        const char *name = is_of_member ? rows[i].name : defs[i - n_rows].name;
        const char *word = client_format(l->c, "%s%s", name, form);

        if (!only_live || !is_of_member || !strcmp(name, OPTS_LOG_LEVEL))
            offer(l, word, strlen(word), is_of_member ? rows[i].help : NULL);
    }
}

/* Whether the text is like "fail, wait or stale". */
static bool is_list(const char *allowed)
{
    size_t len = strspn(allowed, LOWER_CASE);

    while (!strncmp(allowed + len, ", ", strlen(", ")))
        len += strlen(", ") + strspn(allowed + len + strlen(", "), LOWER_CASE);
    if (strncmp(allowed + len, " or ", strlen(" or ")) != 0)
        return false;
    len += strlen(" or ");
    return !allowed[len + strspn(allowed + len, LOWER_CASE)];
}

/* What a setting may be if these are some words, and else its default. */
static void suggest_setting(const struct line *l, const char *name)
{
    const struct opts_row *row = opts__row(name);
    const struct store_setting_def *def = opts__cluster_row(name);
    const char *allowed = "", *initial = "";

    if (row || def) {
        allowed = row ? row->allowed : def->allowed;
        initial = row ? row->initial : def->initial;
    }
    if (strstr(allowed, "path of a file")) {
        puts("files");
        return;
    }
    puts("words");
    if (is_list(allowed))
        offer_list(l, allowed);
    else if (*initial)
        offer(l, initial, strlen(initial), NULL);
}

static void suggest_for_config(const struct line *l)
{
    const bool sets = l->n_words > 0 && !strcmp(l->words[0], "set");

    if (sets && l->n_words == 2) {
        suggest_setting(l, l->words[1]);
        return;
    }
    puts("words");
    if (l->n_words == 0) {
        offer_verbs(l);
    } else if (l->n_words == 1 && (sets || !strcmp(l->words[0], "get"))) {
        offer_settings(l, "", sets);
        offer_list(l, "level|closed|etcd-keys|name");
    }
}

/* ---- Words, options and their values ---- */

/* The static program cannot list those of other name services. */
static void offer_local_users(const struct line *l)
{
    FILE *file = fopen("/etc/passwd", "re");

    if (!file)
        return;
    for (const struct passwd *user; (user = fgetpwent(file));)
        offer_name(l, user->pw_name, strlen(user->pw_name));
    fclose(file);
}

/* `kind` is what the table calls a word or a value. */
static void suggest_kind(const struct line *l, const char *kind)
{
    if (!strcmp(kind, "FILE") || !strcmp(kind, "BACKUP")) {
        puts("files");
    } else if (!strcmp(kind, "DIR")) {
        puts("directories");
    } else if (!strcmp(kind, "SETTING")) {
        suggest_for_config(l);
    } else {
        puts("words");
        if (!strcmp(kind, "MOUNTPOINT"))
            (void)mounts_each(offer_mount, (void *)l);
        else if (!strcmp(kind, "SUBCOMMAND") && l->n_words < 2)
            offer_commands(l, l->words[0]);
        else if (!strcmp(kind, "TOKEN") && l->n_words == 0)
            offer_verbs(l);
        else if (islower((unsigned char)*kind))
            offer_list(l, kind);
        else if (!strcmp(kind, "USER"))
            offer_local_users(l);
        // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): TOKEN has a word here
        else if (strcmp(kind, "TOKEN") != 0 || strcmp(l->words[0], "create") != 0)
            offer_from_mounts(*l, kind);
    }
}

static void suggest_options(struct line *l)
{
    const struct command_option *option;
    const char *in_usage = strstr(l->command->usage, "--");

    puts("words");
    if (in_usage && l->command->flags & COMMAND_ANY_WORDS) /* it has no table of options */
        offer(l, in_usage, strspn(in_usage, "-" LOWER_CASE), NULL);
    l->prefix = "--";
    for (size_t i = 0; (option = commands_option(l->command, i)); i++)
        if (option->name)
            offer(l, option->name, strlen(option->name), option->help);
    if (l->command->flags & COMMAND_SETTINGS)
        offer_settings(l, "", false);
}

static const struct command_option *find_option(const struct line *l, const char *typed)
{
    const struct command_option *option;

    for (size_t i = 0; (option = commands_option(l->command, i)); i++)
        if ((option->letter && !strcmp(typed, (char[]){'-', option->letter, 0})) ||
            (option->name && !strncmp(typed, "--", 2) && !strcmp(typed + 2, option->name)))
            break;
    return option;
}

static bool takes_value(const struct line *l, const char *typed)
{
    const struct command_option *option = find_option(l, typed);

    if (option)
        return option->value;
    return l->command->flags & COMMAND_SETTINGS && !strncmp(typed, "--", 2) &&
           opts_is_setting(typed + 2);
}

/* For the list of -o, of which `typed` is the beginning. */
static void suggest_mount_option(struct line *l, const char *typed)
{
    const char *comma = strrchr(typed, ','), *last = comma ? comma + 1 : typed;
    const int len = (int)strcspn(last, "=");

    l->prefix = client_format(l->c, "%s%.*s", l->prefix, (int)(last - typed), typed);
    if (last[len]) {
        l->prefix = client_format(l->c, "%s%.*s=", l->prefix, len, last);
        suggest_setting(l, client_format(l->c, "%.*s", len, last));
        return;
    }
    puts("words");
    member_options_print(l->prefix);
    offer_settings(l, "=", false);
}

static void suggest_value(struct line *l, const char *name, const char *typed)
{
    const struct command_option *option = find_option(l, name);

    if (!takes_value(l, name))
        puts("words");
    else if (!option)
        suggest_setting(l, name + 2);
    else if (option->id == CLIENT_MOUNT_OPTIONS)
        suggest_mount_option(l, typed);
    else
        suggest_kind(l, option->value);
}

/* The arguments from the index `at` on are those of the command, and `last` is being typed. */
static void suggest_argument(struct line *l, char *const *args, int at, int last)
{
    const char *typed = args[last], *equals = strchr(typed, '=');

    for (; at < last; at++) {
        if (!strcmp(args[at], "--") && l->command->flags & (COMMAND_RUNS | COMMAND_MAY_RUN)) {
            printf("command %d\n", at + 1);
            return;
        }
        if (takes_value(l, args[at]) && ++at == last) {
            suggest_value(l, args[last - 1], typed);
            return;
        }
        if (takes_value(l, args[at - 1]) || *args[at] == '-' || *args[at] == '/')
            continue;
        if (l->n_words < 2)
            l->words[l->n_words] = args[at];
        l->n_words++;
    }
    if (*typed == '-' && equals) {
        l->prefix = client_format(l->c, "%.*s=", (int)(equals - typed), typed);
        suggest_value(l, client_format(l->c, "%.*s", (int)(equals - typed), typed), equals + 1);
    } else if (*typed == '-') {
        suggest_options(l);
    } else {
        suggest_kind(l, l->command->completes ? l->command->completes : "FILE");
    }
}

int suggest_run(struct client *c)
{
    char *const *args = c->argv + 2;
    struct line l = {.c = c, .prefix = ""};
    int last = -1;

    while (args[last + 1])
        last++;
    if (last < 0)
        return client_missing(c, "BEGINNING");
    l.typed = args[last];
    if (last > 0)
        l.command = commands_find(args[0], last > 1 ? args[1] : NULL);
    if (l.command) {
        suggest_argument(&l, args, strchr(l.command->name, ' ') ? 2 : 1, last);
        return 0;
    }
    puts("words");
    if (last < 2)
        offer_commands(&l, last > 0 ? args[0] : NULL);
    return 0;
}
