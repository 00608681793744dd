#include "fs/cmd/cli/help.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "fs/cmd/base/terminal.h"
#include "fs/cmd/cli/commands.h"
#include "fs/cmd/cli/hints.h"
#include "fs/common/settings/opts_table.h"

enum { WIDTH = 80, MARGIN = 20 /* columns before what is said of a name */ };

static const char *const task_names[COMMAND_TASKS] = {
    [TASK_RUN] = "Run a machine:",          [TASK_CLUSTER] = "Look after the cluster:",
    [TASK_MEMBERS] = "Change its members:", [TASK_KEYS] = "Read and write keys:",
    [TASK_FILES] = "Change and undo:",      [TASK_FLEET] = "Roll out:",
    [TASK_JOBS] = "Run jobs and services:", [TASK_DATA] = "Back up, move from etcd:",
    [TASK_LEARN] = "Learn more:",
};

/* The store knows the values of these settings, and this says what they are for. */
static const struct {
    const char *name, *help;
} cluster_settings[] = {
    {"quota", "how large the current files may be together; beyond that, writes are refused"},
    {"max-value", "how large one file may be"},
    {"session-ttl", "how long a machine keeps its locks after it has gone offline"},
    {"retain", "how much history is kept for log, diff and rollback"},
    {"heartbeat", "how often the leader tells the other members that it is alive"},
    {"election-timeout", "how long the members wait for a silent leader before they elect another"},
};

static void put_paragraphs(struct buf *out, const char *text)
{
    terminal_fold(out, text, 0, WIDTH);
}

/* Appends a name, and beside it a text of one or more paragraphs. */
static void put_entry(struct buf *out, const char *name, const char *text)
{
    const bool fits = strlen(name) + 3 <= MARGIN;

    buf_printf(out, "  %-*s%s", MARGIN - 2, name, fits ? "" : "\n");
    buf_printf(out, "%*s", fits ? 0 : MARGIN, "");
    terminal_fold(out, text, MARGIN, WIDTH);
    buf_printf(out, "\n");
}

static void put_setting(struct buf *out, const char *name, const char *help, const char *allowed,
                        const char *initial)
{
    char text[512];

    snprintf(text, sizeof text, "%s\n%s%s%s", help, allowed, *initial ? "; default " : "", initial);
    put_entry(out, name, text);
}

void help_settings(struct buf *out)
{
    size_t n_rows, n_defs;
    const struct opts_row *rows = opts__rows(&n_rows);
    const struct store_setting_def *defs = store_setting_defs(&n_defs);

    put_paragraphs(
        out, "Settings of a machine. The first of these counts: --NAME VALUE or -o NAME=VALUE, the "
             "variable QUORUMFS_NAME, a line NAME = VALUE in DIR/quorumfs.conf.\n\n");
    for (size_t i = 0; i < n_rows; i++)
        put_setting(out, rows[i].name, rows[i].help, rows[i].allowed, rows[i].initial);
    put_paragraphs(out, "\nSettings of the cluster. Give them to init as --NAME VALUE, or change "
                        "them later with quorumfs config set NAME VALUE.\n\n");
    assert(n_defs == sizeof cluster_settings / sizeof *cluster_settings);
    for (size_t i = 0; i < n_defs; i++) {
        assert(!strcmp(defs[i].name, cluster_settings[i].name));
        put_setting(out, defs[i].name, cluster_settings[i].help, defs[i].allowed, defs[i].initial);
    }
    put_paragraphs(
        out, "\nquorumfs config set also changes these four. \"level N\" turns on the features of "
             "a newer release once all members run it. \"closed yes\" turns TLS on. Neither can be "
             "undone. \"etcd-keys on\" or \"off\" says whether the files are etcd's keys, too.\n"
             "\"name TEXT\" names the cluster.\n");
}

/* The length of the next argument of a usage, which may be in brackets and have spaces. */
static int argument_length(const char *form)
{
    int len = 0;

    for (int depth = 0; form[len] && form[len] != '\n' && (form[len] != ' ' || depth); len++)
        depth += (form[len] == '[') - (form[len] == ']');
    return len;
}

static void put_usage(struct buf *out, const struct command *command)
{
    const int indent = (int)(strlen("usage: quorumfs ") + strlen(command->name));
    const char *form = command->usage;

    do {
        buf_printf(out, "%-6s quorumfs %s", out->len ? "" : "usage:", command->name);
        for (int column = indent, len; (len = argument_length(form)) > 0;) {
            if (column + 1 + len > WIDTH) {
                buf_printf(out, "\n%*s", indent, "");
                column = indent;
            }
            buf_printf(out, " %.*s", len, form);
            column += 1 + len;
            form += len + (form[len] == ' ');
        }
        buf_printf(out, "\n");
    } while (*form++);
}

static void put_option(struct buf *out, const struct command_option *option)
{
    struct buf name = {0};

    if (option->letter)
        buf_printf(&name, "-%c%s", option->letter, option->name ? ", " : "");
    if (option->name)
        buf_printf(&name, "--%s", option->name);
    if (option->value)
        buf_printf(&name, " %s", option->value);
    put_entry(out, buf_cstr(&name), option->help);
    buf_fini(&name);
}

static void put_examples(struct buf *out, const char *lines)
{
    while (*lines) {
        const int len = (int)strcspn(lines, "\n");

        buf_printf(out, "  %.*s\n", len, lines);
        lines += len + (lines[len] != 0);
    }
}

static void put_page(struct buf *out, const char *page)
{
    buf_printf(out, "\nFor the manual, see \"man %d %s\".\n", page ? 7 : 8,
               page ? page : "quorumfs");
}

static void put_command(struct buf *out, const struct command *command)
{
    const struct command_option *option;

    put_usage(out, command);
    buf_printf(out, "\n%s\n", command->summary);
    put_paragraphs(out, command->text ? command->text : "");
    for (size_t i = 0; (option = commands_option(command, i)); i++) {
        buf_printf(out, "%s", i ? "" : "\n");
        put_option(out, option);
    }
    if (command->flags & COMMAND_SETTINGS)
        put_entry(out, "--NAME VALUE", "any setting that quorumfs help settings lists");
    if (command->notes) {
        buf_printf(out, "\n");
        put_paragraphs(out, command->notes);
    }
    put_page(out, command->page);
    if (command->example) {
        buf_printf(out, "\nExample:\n");
        put_examples(out, command->example);
    }
}

static void put_group(struct buf *out, const char *group)
{
    buf_printf(out, "usage: quorumfs %s SUBCOMMAND [ARGUMENT]...\n\n", group);
    for (const struct command *one = NULL; (one = commands_next(one));)
        if (commands_subcommand(one, group))
            put_entry(out, one->name, one->summary);
    buf_printf(out, "\n\"quorumfs help %s SUBCOMMAND\" describes one.\n", group);
    put_page(out, NULL);
    buf_printf(out, "\nExample:\n");
    for (const struct command *one = NULL; (one = commands_next(one));)
        if (commands_subcommand(one, group))
            put_examples(out, one->example);
}

/* The first step, and each command under its task. */
void help_overview(struct buf *out)
{
    buf_printf(out,
               "usage: quorumfs COMMAND [ARGUMENT]...\n\n"
               "quorumfs keeps a small tree of files the same on several machines.\n"
               "Closing a file is one atomic, durable commit. A first step, as root:\n\n"
               "  quorumfs mount /var/lib/quorumfs/q /mnt/q && echo hello > /mnt/q/greeting\n");
    for (size_t task = 0; task < COMMAND_TASKS; task++) {
        buf_printf(out, "\n%s\n", task_names[task]);
        for (const struct command *one = NULL; (one = commands_next(one));)
            if (one->task == task)
                put_entry(out, one->name, one->summary);
    }
    buf_printf(out,
               "\nIf there are several mounts, name one as the first argument, or with --mount.\n"
               "\"quorumfs help COMMAND\" describes a command, with an example.\n"
               "\"quorumfs help settings\" explains the settings.\n"
               "The exit status is 0 for done, 1 for failed, and 2 for wrong usage.\n"
               "Some commands have further ones, which their help lists.\n"
               "Leases, locks, watches and history are files too: cat /mnt/q/.quorum/README\n"
               "For the manual, see \"man 7 quorumfs\".\n");
}

int help_run(struct client *c)
{
    const char *name = c->words[0];
    const struct command *command = name ? commands_find(name, c->words[1]) : NULL;
    struct buf text = {0};

    if (command)
        put_command(&text, command);
    else if (name && commands_is_group(name))
        put_group(&text, name);
    else if (name && !strcmp(name, "settings"))
        help_settings(&text);
    else if (name && *name != '-')
        return hints_refuse_command(c, name, c->words[1]);
    else
        help_overview(&text);
    fputs(buf_cstr(&text), stdout);
    buf_fini(&text);
    return 0;
}
