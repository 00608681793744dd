/* The command line. A person types `quorumfs COMMAND ...`. mount(8) calls `mount.fuse.quorumfs DIR
 * MNT -o ...`, or its helper mount.fuse calls `quorumfs DIR MNT -o ...`. opts_parse finds the
 * command, and take_all goes through the arguments. Settings are only noted here (opts_give). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/client/client.h"
#include "fs/settings/opts.h"
#include "store/base/err.h"
#include "store/store.h"

/* What the options of -o without a value do. Devices and set-user-id programs never work on this
 * mount, so dev and suid are ignored like nodev and nosuid. atime is not kept. */
enum generic {
    GENERIC_IGNORE,
    GENERIC_KERNEL, /* the kernel gets it */
    GENERIC_ROOTS,  /* the same, but only root may ask for it */
    GENERIC_RO, GENERIC_RW, GENERIC_ALLOW_OTHER, GENERIC_DEFAULT_PERMISSIONS,
    GENERIC_CREATE, GENERIC_NOCREATE, GENERIC_SHOW_CONTROL, GENERIC_PROTECT, GENERIC_NOPROTECT,
};

static const struct { const char *name; enum generic what; } generics[] = {
    {"rw", GENERIC_RW}, {"ro", GENERIC_RO},
    {"noexec", GENERIC_KERNEL}, {"noatime", GENERIC_KERNEL}, {"nodiratime", GENERIC_KERNEL},
    {"sync", GENERIC_ROOTS}, {"dirsync", GENERIC_ROOTS}, {"nosymfollow", GENERIC_ROOTS}, {"symfollow", GENERIC_IGNORE},
    {"exec", GENERIC_IGNORE}, {"atime", GENERIC_IGNORE}, {"diratime", GENERIC_IGNORE}, {"relatime", GENERIC_IGNORE},
    {"norelatime", GENERIC_IGNORE}, {"strictatime", GENERIC_IGNORE}, {"nostrictatime", GENERIC_IGNORE}, {"lazytime", GENERIC_IGNORE},
    {"nolazytime", GENERIC_IGNORE}, {"dev", GENERIC_IGNORE}, {"nodev", GENERIC_IGNORE}, {"suid", GENERIC_IGNORE},
    {"nosuid", GENERIC_IGNORE}, {"async", GENERIC_IGNORE}, {"defaults", GENERIC_IGNORE}, {"auto", GENERIC_IGNORE},
    {"noauto", GENERIC_IGNORE}, {"user", GENERIC_IGNORE}, {"nouser", GENERIC_IGNORE}, {"users", GENERIC_IGNORE},
    {"nousers", GENERIC_IGNORE}, {"owner", GENERIC_IGNORE}, {"noowner", GENERIC_IGNORE}, {"group", GENERIC_IGNORE},
    {"nogroup", GENERIC_IGNORE}, {"_netdev", GENERIC_IGNORE}, {"nofail", GENERIC_IGNORE}, {"silent", GENERIC_IGNORE},
    {"loud", GENERIC_IGNORE},
    {"allow_other", GENERIC_ALLOW_OTHER}, {"default_permissions", GENERIC_DEFAULT_PERMISSIONS},
    {"create", GENERIC_CREATE}, {"nocreate", GENERIC_NOCREATE}, {"show-control", GENERIC_SHOW_CONTROL},
    {"protect", GENERIC_PROTECT}, {"noprotect", GENERIC_NOPROTECT},
};
/* Words that other programs keep in fstab for themselves. */
static const char *const foreign_prefixes[] = {"x-", "X-", "comment=", "user=", "uhelper="};

struct cmdline {
    struct fs_options *o;
    struct buf *why;
    enum opts_command command;
    int argc;
    char *const *argv;
    int i;          /* the argument being looked at */
    int n_words;    /* DIR, MOUNTPOINT so far */
    bool words_only; /* after -- */
};

#define usage(c, ...) (buf_printf((c)->why, __VA_ARGS__), (int)OPTS_EXIT_USAGE)

static int out_of_memory(struct cmdline *c)
{
    buf_printf(c->why, "out of memory");
    return OPTS_EXIT_FAILED;
}

static int set_string(struct cmdline *c, char **to, const char *text)
{
    char *copy = strdup(text);

    if (!copy)
        return out_of_memory(c);
    free(*to);
    *to = copy;
    return 0;
}

/* ---- Settings and mount options ---- */

static int take_setting(struct cmdline *c, const char *name, const char *value, const char *where)
{
    int err = opts_give(c->o, name, value, where);

    if (err == QE_NOMEM)
        return out_of_memory(c);
    if (!err)
        return 0;
    buf_printf(c->why, "unknown setting \"%s\" = \"%s\" (%s): allowed are ", name, value, where);
    opts_list_names(c->why);
    return OPTS_EXIT_USAGE;
}

static int hand_on(struct cmdline *c, const char *name)
{
    struct buf all = {0};
    int err;

    buf_printf(&all, "%s%s%s", c->o->kernel_opts, *c->o->kernel_opts ? "," : "", name);
    err = set_string(c, &c->o->kernel_opts, buf_cstr(&all));
    buf_fini(&all);
    return err;
}

static int take_generic(struct cmdline *c, const char *name, enum generic what)
{
    struct fs_options *o = c->o;

    switch (what) {
    case GENERIC_IGNORE: break;
    case GENERIC_ROOTS:
        if (geteuid() != 0)
            return usage(c, "mount option \"%s\" is root's", name);
        return hand_on(c, name);
    case GENERIC_KERNEL: return hand_on(c, name);
    case GENERIC_RO: o->read_only = true; break;
    case GENERIC_RW: o->read_only = false; break;
    case GENERIC_ALLOW_OTHER: o->allow_other = o->default_permissions = true; break;
    case GENERIC_DEFAULT_PERMISSIONS: o->default_permissions = true; break;
    case GENERIC_CREATE: o->create = true; break;
    case GENERIC_NOCREATE: o->create = false; break;
    case GENERIC_SHOW_CONTROL: o->show_control = true; break;
    case GENERIC_PROTECT: o->protect = OPTS_PROTECT_YES; break;
    case GENERIC_NOPROTECT: o->protect = OPTS_PROTECT_NO; break;
    }
    return 0;
}

static int take_option(struct cmdline *c, char *opt)
{
    char where[64], *eq = strchr(opt, '=');

    if (!*opt)
        return 0;
    for (size_t i = 0; i < sizeof generics / sizeof *generics; i++)
        if (!strcmp(generics[i].name, opt))
            return take_generic(c, opt, generics[i].what);
    for (size_t i = 0; i < sizeof foreign_prefixes / sizeof *foreign_prefixes; i++)
        if (!strncmp(opt, foreign_prefixes[i], strlen(foreign_prefixes[i])))
            return 0;
    if (!strcmp(opt, "remount"))
        return usage(c, "%s is not supported: umount and mount again", "remount");
    if (eq) {
        *eq = 0;
        snprintf(where, sizeof where, "-o %s", opt);
        return take_setting(c, opt, eq + 1, where);
    }
    buf_printf(c->why, "unknown mount option \"%s\": allowed are create, nocreate, protect, noprotect, show-control, ro, allow_other, default_permissions, "
                       "the generic ones of mount(8), and with =VALUE ", opt);
    opts_list_names(c->why);
    return OPTS_EXIT_USAGE;
}

static int take_options(struct cmdline *c, const char *list)
{
    char *copy = strdup(list), *rest = copy, *opt;
    int err = 0;

    if (!copy)
        return out_of_memory(c);
    while (!err && (opt = strsep(&rest, ",")))
        err = take_option(c, opt);
    free(copy);
    return err;
}

/* ---- Arguments ---- */

/* The value of an option: the text behind it, or the next argument. */
static const char *option_value(struct cmdline *c, const char *attached)
{
    if (attached && *attached)
        return attached;
    return c->i + 1 < c->argc ? c->argv[++c->i] : NULL;
}

/* Options of a command that are no settings. -1: it is none of these. Else as take_long. */
static int take_own_option(struct cmdline *c, const char *name, const char *value)
{
    const struct { enum opts_command command; const char *name; char **to; } options[] = {
        {OPTS_INIT, "cluster", &c->o->cluster_list}, {OPTS_INIT, "token", &c->o->token}, {OPTS_INIT, "from", &c->o->from},
        {OPTS_INIT, "join", &c->o->join}, {OPTS_INIT, "closed", &c->o->closed}, {OPTS_INIT, "key", &c->o->key}, {OPTS_INVITE, "for", &c->o->invite_for},
        {OPTS_INVITE, "uses", &c->o->invite_uses}, {OPTS_INIT, "bump-revision", &c->o->bump}, {OPTS_INIT, "join-file", &c->o->join_file},
        {OPTS_INVITE, "reads", &c->o->invite_reads}, {OPTS_INVITE, "forget-after", &c->o->invite_forget}};

    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (options[i].command != c->command || strcmp(name, options[i].name) != 0)
            continue;
        return value && *value ? set_string(c, options[i].to, value) : usage(c, "option \"--%s\" needs a value; see quorumfs --help", name);
    }
    return -1;
}

/* The options of invite that have no value. 0: it is none of these. */
static unsigned kind_of_option(const char *name)
{
    if (!strcmp(name, "reader"))
        return STORE_INVITE_READER;
    return !strcmp(name, "leaf") ? STORE_INVITE_LEAF : !strcmp(name, "read-only") ? STORE_INVITE_READ_ONLY : 0;
}

static int take_long(struct cmdline *c, const char *arg)
{
    const char *eq = strchr(arg, '='), *value;
    char name[64], where[72];
    size_t len = eq ? (size_t)(eq - arg) : strlen(arg);
    int status;

    if (len == 2) {
        c->words_only = true;
        return 0;
    }
    if (len - 2 >= sizeof name)
        return usage(c, "unknown option \"%s\"; see quorumfs --help", arg);
    snprintf(name, sizeof name, "%.*s", (int)(len - 2), arg + 2);
    snprintf(where, sizeof where, "--%s", name);
    if ((c->command == OPTS_INVITE && kind_of_option(name)) || (c->command == OPTS_INIT && !strcmp(name, "replace"))) {
        c->o->invite_kind |= kind_of_option(name);
        c->o->replace = c->command == OPTS_INIT;
        return eq ? usage(c, "option \"%s\" takes no value; see quorumfs --help", where) : 0;
    }
    value = eq ? eq + 1 : option_value(c, NULL);
    status = take_own_option(c, name, value);
    if (status >= 0)
        return status;
    if (c->command == OPTS_CHECK || c->command == OPTS_INVITE)
        return usage(c, "%s takes no option \"%s\"; see quorumfs --help", c->argv[1], arg);
    if (!value)
        return usage(c, "option \"%s\" needs a value; see quorumfs --help", where);
    return take_setting(c, name, value, where);
}

/* `quorumfs mount` has -f and -o. mount(8) calls its helpers with -s -f -n -v -o -t -N, where -f
 * means something else. */
static int take_short(struct cmdline *c, const char *arg)
{
    bool m8 = c->o->from_mount8;
    const char *value;

    for (const char *p = arg + 1; *p; p++) {
        if ((c->command == OPTS_MOUNT || c->command == OPTS_SERVE) && (*p == 'o' || (m8 && strchr("tN", *p)))) {
            value = option_value(c, p + 1);
            if (!value)
                return usage(c, "option \"%s\" needs a value; see quorumfs --help", arg);
            if (*p == 'N')
                return set_string(c, &c->o->namespace, value);
            return *p == 'o' ? take_options(c, value) : 0;
        }
        if (c->command == OPTS_MOUNT && *p == 'f' && !m8)
            c->o->foreground = true;
        else if (m8 && *p == 'f')
            c->o->fake = true;
        else if (!(m8 && strchr("snv", *p)))
            return usage(c, "unknown option \"%s\"; see quorumfs --help", arg);
    }
    return 0;
}

static bool is_about_mount(enum opts_command command)
{
    return command == OPTS_INVITE;
}

static int take_word(struct cmdline *c, const char *word)
{
    int n = c->n_words++;

    if (n == 0 && !is_about_mount(c->command))
        return set_string(c, &c->o->dir, word);
    if (n == (c->command == OPTS_MOUNT) && (c->command == OPTS_MOUNT || is_about_mount(c->command)))
        return set_string(c, &c->o->mountpoint, word);
    return usage(c, "one argument too many: \"%s\"; see quorumfs --help", word);
}

static int take_all(struct cmdline *c)
{
    int err = 0;

    for (; !err && c->i < c->argc; c->i++) {
        const char *arg = c->argv[c->i];

        if (c->words_only || arg[0] != '-' || !arg[1])
            err = take_word(c, arg);
        else if (arg[1] == '-')
            err = take_long(c, arg);
        else
            err = take_short(c, arg);
    }
    if (err || is_about_mount(c->command))
        return err;
    if (!c->o->dir || !*c->o->dir)
        return usage(c, "%s is missing; see quorumfs --help", c->command == OPTS_CHECK ? "DIR or FILE" : "DIR");
    if (c->command == OPTS_MOUNT && (!c->o->mountpoint || !*c->o->mountpoint))
        return usage(c, "%s is missing; see quorumfs --help", "MOUNTPOINT");
    return 0;
}

static const struct { const char *name; enum opts_command command; } commands[] = {
    {"mount", OPTS_MOUNT}, {"serve", OPTS_SERVE}, {"init", OPTS_INIT}, {"invite", OPTS_INVITE},
    {"check", OPTS_CHECK}, {"help", OPTS_HELP}, {"version", OPTS_VERSION}};
enum { N_COMMANDS = sizeof commands / sizeof *commands };

/* Ends a sentence with the names of all commands. */
static int list_commands(struct cmdline *c)
{
    for (size_t i = 0; i < N_COMMANDS; i++)
        if (commands[i].command != OPTS_HELP && commands[i].command != OPTS_VERSION)
            buf_printf(c->why, "%s, ", commands[i].name);
    for (const struct client_command *other = client_commands(); other->name; other++)
        buf_printf(c->why, "%s, ", other->name);
    return usage(c, "help and version; see quorumfs --help");
}

static int refuse_command(struct cmdline *c, const char *word)
{
    if (word)
        buf_printf(c->why, "unknown command \"%s\": allowed are ", word);
    else
        buf_printf(c->why, "a command is missing: allowed are ");
    return list_commands(c);
}

static bool find_command(const char *word, enum opts_command *out)
{
    for (size_t i = 0; i < N_COMMANDS; i++)
        if (!strcmp(word, commands[i].name)) {
            *out = commands[i].command;
            return true;
        }
    return false;
}

static bool asks(const char *arg, const char *name, const char *letter)
{
    return !strcmp(arg, name) || !strcmp(arg, letter);
}

/* Whether help or the version is asked for. That counts wherever it stands, before anything is
 * refused. With a command, as in `mount --help` or `help mount`, help is about that one. */
static bool asks_for_help(struct cmdline *c)
{
    enum opts_command first = OPTS_HELP;
    bool named = !c->o->from_mount8 && c->argc > 1 && find_command(c->argv[1], &first);

    c->o->about = first;
    if (named && first == OPTS_HELP && c->argc > 2)
        find_command(c->argv[2], &c->o->about);
    c->command = first;
    if (named && (first == OPTS_HELP || first == OPTS_VERSION))
        return true;
    for (int i = 1; i < c->argc && strcmp(c->argv[i], "--"); i++) {
        if (asks(c->argv[i], "--help", "-h"))
            c->command = OPTS_HELP;
        else if (asks(c->argv[i], "--version", "-V"))
            c->command = OPTS_VERSION;
        else
            continue;
        return true;
    }
    c->command = OPTS_MOUNT;
    return false;
}

/* Whether mount(8) has called us: by the name of its helper, or with a path in the place of the
 * command. */
static bool is_from_mount8(int argc, char *const argv[])
{
    const char *slash = argc > 0 ? strrchr(argv[0], '/') : NULL;
    const char *called = slash ? slash + 1 : argc > 0 ? argv[0] : "";

    return !strncmp(called, "mount.", 6) || (argc > 1 && *argv[1] != '-' && strchr(argv[1], '/'));
}

int opts_parse(int argc, char *const argv[], struct fs_options *o, enum opts_command *command, struct buf *why)
{
    struct cmdline c = {.o = o, .why = why, .argc = argc, .argv = argv, .i = 1, .command = OPTS_MOUNT};
    int err;

    *o = (struct fs_options){.from_mount8 = is_from_mount8(argc, argv)};
    o->create = !o->from_mount8; /* an unmounted data disk must not become an empty cluster at boot */
    o->allow_other = o->default_permissions = geteuid() == 0;
    if (set_string(&c, &o->kernel_opts, "") || set_string(&c, &o->namespace, "") || set_string(&c, &o->listen, "") || set_string(&c, &o->advertise, "") ||
        set_string(&c, &o->tls_ca, "") || set_string(&c, &o->tls_cert, "") || set_string(&c, &o->tls_key, "") ||
        set_string(&c, &o->cluster_list, "") || set_string(&c, &o->token, "") || set_string(&c, &o->from, "") || set_string(&c, &o->join, "") || set_string(&c, &o->closed, "") || set_string(&c, &o->key, "") ||
        set_string(&c, &o->invite_for, "") || set_string(&c, &o->invite_uses, "") || set_string(&c, &o->bump, ""))
        return OPTS_EXIT_FAILED;
    if (!o->from_mount8 && argc > 1 && client_find(argv[argc > 2 && !strcmp(argv[1], "help") ? 2 : 1])) {
        *command = OPTS_CLIENT; /* it takes its arguments apart itself */
        return 0;
    }
    if (argc > 2 && !strcmp(argv[1], "help") && *argv[2] != '-' && !find_command(argv[2], &c.command))
        return refuse_command(&c, argv[2]);
    if (asks_for_help(&c)) {
        *command = c.command;
        return 0;
    }
    if (!o->from_mount8) {
        if (argc < 2 || !find_command(argv[1], &c.command))
            return refuse_command(&c, argc < 2 ? NULL : argv[1]);
        c.i = 2;
    }
    err = take_all(&c);
    *command = c.command;
    return err;
}
