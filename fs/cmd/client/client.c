/* Takes the arguments of a command apart, runs it, and keeps its memory and its error. */
#include "fs/cmd/client/client.h"

#include <assert.h>
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/client/cleanup.h"
#include "fs/cmd/client/show.h"
#include "fs/settings/value.h"

/* What getopt_long returns for an option that has no letter: above all characters. */
#define CODE(option) (256 + CLIENT_##option)

static const struct option options[] = {
    [CLIENT_MOUNT] = {"mount", required_argument, NULL, CODE(MOUNT)},
    [CLIENT_DRY_RUN] = {"dry-run", no_argument, NULL, 'n'},
    [CLIENT_JSON] = {"json", no_argument, NULL, CODE(JSON)},
    [CLIENT_FOLLOW] = {"follow", no_argument, NULL, 'f'},
    [CLIENT_PATCH] = {"patch", no_argument, NULL, 'p'},
    [CLIENT_LAST] = {"last", required_argument, NULL, CODE(LAST)},
    [CLIENT_SINCE] = {"since", required_argument, NULL, CODE(SINCE)},
    [CLIENT_LIMIT] = {"limit", required_argument, NULL, CODE(LIMIT)},
    [CLIENT_VALUE] = {"value", required_argument, NULL, CODE(VALUE)},
    [CLIENT_TTL] = {"ttl", required_argument, NULL, CODE(TTL)},
    [CLIENT_WAIT] = {"wait", no_argument, NULL, CODE(WAIT)},
    [CLIENT_TIMEOUT] = {"timeout", required_argument, NULL, CODE(TIMEOUT)},
    [CLIENT_READERS] = {"readers", no_argument, NULL, CODE(READERS)},
    [CLIENT_READER] = {"reader", required_argument, NULL, CODE(READER)},
    [CLIENT_AWAY_FOR] = {"away-for", required_argument, NULL, CODE(AWAY_FOR)},
    [CLIENT_MESSAGE] = {"message", required_argument, NULL, 'm'},
    [CLIENT_CACERT] = {"cacert", required_argument, NULL, CODE(CACERT)},
    [CLIENT_CERT] = {"cert", required_argument, NULL, CODE(CERT)},
    [CLIENT_KEY] = {"key", required_argument, NULL, CODE(KEY)},
    [CLIENT_USER] = {"user", required_argument, NULL, CODE(USER)},
    [CLIENT_TO_CACERT] = {"to-cacert", required_argument, NULL, CODE(TO_CACERT)},
    [CLIENT_TO_CERT] = {"to-cert", required_argument, NULL, CODE(TO_CERT)},
    [CLIENT_TO_KEY] = {"to-key", required_argument, NULL, CODE(TO_KEY)},
    [CLIENT_TO_USER] = {"to-user", required_argument, NULL, CODE(TO_USER)},
    [CLIENT_ONCE] = {"once", no_argument, NULL, CODE(ONCE)},
    [CLIENT_REPLACE] = {"replace", no_argument, NULL, CODE(REPLACE)},
    [CLIENT_EXCLUDE] = {"exclude", required_argument, NULL, CODE(EXCLUDE)},
    [CLIENT_MAX_DELETE] = {"max-delete", required_argument, NULL, CODE(MAX_DELETE)},
    [CLIENT_LEASED] = {"leased", no_argument, NULL, CODE(LEASED)},
    [CLIENT_CHECK] = {"check", required_argument, NULL, CODE(CHECK)},
    [CLIENT_RELOAD] = {"reload", required_argument, NULL, CODE(RELOAD)},
    [CLIENT_DELAY] = {"delay", required_argument, NULL, CODE(DELAY)},
    [CLIENT_UNDO] = {"undo", no_argument, NULL, CODE(UNDO)},
    [CLIENT_KEEP_MOUNT] = {"keep-mount", no_argument, NULL, CODE(KEEP_MOUNT)},
    [CLIENT_OPTIONS] = {"help", no_argument, NULL, 'h'},
    {"version", no_argument, NULL, 'V'},
    {0},
};

enum { ANSWERED = -1 }; /* in the place of an exit status: --help or --version was printed */

/* ---- Memory and errors ---- */

void *client_memory(void *memory)
{
    if (memory)
        return memory;
    cleanup_all();
    fputs("quorumfs: out of memory\n", stderr);
    _Exit(OPTS_EXIT_FAILED);
}

void *client_keep(struct client *c, void *memory)
{
    client_memory(memory);
    client_memory(buf_append(&c->kept, &memory, sizeof memory) ? NULL : memory);
    return memory;
}

size_t client_mark(const struct client *c)
{
    return c->kept.len / sizeof(void *);
}

void client_release(struct client *c, size_t mark)
{
    void **kept = (void **)c->kept.data;

    for (size_t i = mark; i < client_mark(c); i++)
        free(kept[i]);
    c->kept.len = mark * sizeof *kept;
}

void client_end(struct client *c)
{
    client_release(c, 0);
    buf_fini(&c->kept);
}

__attribute__((format(printf, 1, 0))) static char *format_list(const char *format, va_list list)
{
    char *text;

    return client_memory(vasprintf(&text, format, list) < 0 ? NULL : text);
}

char *client_format(struct client *c, const char *format, ...)
{
    va_list list;
    char *text;

    va_start(list, format);
    text = format_list(format, list);
    va_end(list);
    return client_keep(c, text);
}

void client_explain(struct client *c, const char *format, ...)
{
    va_list list;
    char *text;

    va_start(list, format);
    text = format_list(format, list);
    va_end(list);
    if (!c->why->len)
        buf_printf(c->why, "%s", text);
    free(text);
}

void client_warn(const char *format, ...)
{
    va_list list;
    char *text;

    va_start(list, format);
    text = format_list(format, list);
    va_end(list);
    show_error(text);
    free(text);
}

const char *client_strerror(int error)
{
    switch (error) {
    case ETIMEDOUT:
        return "no majority of the members answers (see quorumfs status)";
    case ENOTCONN:
    case ECONNABORTED:
    case ESHUTDOWN:
        return "the member has ended";
    case ESRCH:
        return "no quorumfs serve runs on this data directory; name a mounted member by its mount "
               "point";
    default:
        return strerror(error);
    }
}

/* ---- Values ---- */

int client_number(struct client *c, enum client_option option, int64_t max, int64_t *out)
{
    const char *text = c->option[option];
    const int min = option == CLIENT_MAX_DELETE ? 0 : 1;
    int64_t n;

    if (!text)
        return 0;
    n = strtoll(text, NULL, 10);
    if (!*text || text[strspn(text, "0123456789")] || n < min || n > max)
        return client_usage(c, "bad value \"%s\" for --%s: allowed is a number from %d to %" PRId64,
                            text, options[option].name, min, max);
    *out = n;
    return 0;
}

int client_time(struct client *c, enum client_option option, int64_t *out_ns)
{
    const char *text = c->option[option];

    if (!text || (value_time(text, out_ns) && *out_ns < INT64_MAX / 2))
        return 0;
    return client_usage(c, "bad value \"%s\" for --%s: allowed is a time, like 30s or 5m", text,
                        options[option].name);
}

/* ---- Arguments ---- */

static int print_help(const struct client_command *command)
{
    printf("usage: quorumfs %s %s\n\n%s\n%s", command->name, command->usage, command->summary,
           command->text);
    return ANSWERED;
}

/* `typed` is the argument in which getopt_long has found `code`. */
static int take_option(struct client *c, int code, const char *typed)
{
    const char *name = c->command->name;

    if (code == 'h')
        return print_help(c->command);
    if (code == 'V') {
        printf("quorumfs %s\n", QFS_VERSION);
        return ANSWERED;
    }
    for (int i = 0; i < CLIENT_OPTIONS; i++) {
        if (options[i].val != (code == ':' ? optopt : code) ||
            !(c->command->options & UINT64_C(1) << i))
            continue;
        if (code == ':')
            return client_usage(c, "option \"%s\" needs a value; see quorumfs help %s", typed,
                                name);
        c->option[i] = options[i].has_arg ? optarg : "";
        if (i == CLIENT_EXCLUDE)
            c->excludes[c->n_excludes++] = optarg;
        return 0;
    }
    return client_usage(c, "%s takes no option \"%s\"; see quorumfs help %s", name, typed, name);
}

/* Takes the word at argv[0]. The first one that is too many begins the COMMAND, if there is one. */
static int take_word(struct client *c, char *const argv[])
{
    if (c->n_words < c->command->max_words)
        c->words[c->n_words++] = argv[0];
    else if (c->command->runs)
        c->run = strcmp(argv[0], "--") ? argv : argv + 1;
    else
        return client_usage(c, "one argument too many: \"%s\"; see quorumfs help %s", argv[0],
                            c->command->name);
    return 0;
}

/* Behind a `--` there are arguments, and then the COMMAND. With `announce PATH -- true`, the VALUE
 * would be "true": so such a command needs a second `--` if it has arguments there. */
static int take_rest(struct client *c, char *const argv[])
{
    const int missing = c->command->max_words - c->n_words;
    int status = 0, n = 0;

    while (argv[n])
        n++;
    if (c->command->runs && missing > 0 && (n <= missing || strcmp(argv[missing], "--") != 0))
        return 0;
    for (int i = 0; !status && !c->run && i < n; i++)
        status = take_word(c, argv + i);
    return status;
}

/* argv[0] is the name of the command. */
static int take_arguments(struct client *c, int argc, char *const argv[])
{
    const struct client_command *command = c->command;
    int status = 0;

    c->excludes = client_keep(c, calloc((size_t)argc + 1, sizeof *c->excludes));
    opterr = 0;
    while (!status && !c->run) {
        const int at = optind;
        const int code = getopt_long(argc, argv, "-:nfphVm:", options, NULL);

        if (code == -1) {
            status = take_rest(c, argv + optind);
            break;
        }
        status = code == 1 ? take_word(c, argv + at) : take_option(c, code, argv[at]);
    }
    if (status)
        return status;
    if (c->n_words < CLIENT_WORDS_MAX && command->needed[c->n_words])
        return client_usage(c, "%s is missing; usage: quorumfs %s %s", command->needed[c->n_words],
                            command->name, command->usage);
    if (command->runs && (!c->run || !c->run[0]))
        return client_usage(c, "COMMAND is missing; usage: quorumfs %s %s", command->name,
                            command->usage);
    return 0;
}

static char *const *copy_arguments(struct client *c, int argc, char *const argv[])
{
    char **copy = client_keep(c, calloc((size_t)argc + 1, sizeof *copy));

    for (int i = 0; i < argc; i++)
        copy[i] = client_keep(c, strdup(argv[i]));
    return copy;
}

int client_main(int argc, char *const argv[], struct buf *why)
{
    const bool help = !strcmp(argv[1], "help");
    struct client c = {.command = client_find(argv[help ? 2 : 1]), .argv = argv, .why = why};
    int status;

    assert(c.command);
    signal(SIGCHLD, SIG_DFL); /* if it is ignored, the exit status of a child is lost */
    status = help ? print_help(c.command)
                  : take_arguments(&c, argc - 1, copy_arguments(&c, argc, argv) + 1);
    if (!status)
        status = c.command->run(&c);
    if (fflush(stdout) || ferror(stdout))
        status = client_fail(&c, "cannot write the output: %s", strerror(errno));
    cleanup_all();
    client_end(&c);
    return status == ANSWERED ? 0 : status;
}
