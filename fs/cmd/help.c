#include "fs/cmd/help.h"

#include <stdio.h>
#include <string.h>

#include "fs/cmd/commands.h"
#include "fs/cmd/member_options.h"
#include "fs/common/settings/opts_table.h"

enum { WIDTH = 100, MARGIN = 20 /* columns before what is said of an option or a setting */ };

static const char *const task_names[COMMAND_TASKS] = {
    [TASK_RUN] = "Run a machine:",
    [TASK_CLUSTER] = "Look after the cluster:",
    [TASK_KEYS] = "Read and write keys:",
    [TASK_FILES] = "Change and undo:",
    [TASK_FLEET] = "Roll out:",
    [TASK_JOBS] = "Run jobs and services:",
    [TASK_DATA] = "Back up, move from etcd:",
    [TASK_LEARN] = "Learn more:",
};

/* Appends a text to a line that has MARGIN columns already. Further lines begin there, too. */
static void put_folded(struct buf *out, const char *text)
{
    size_t at = MARGIN;

    while (*text) {
        size_t len = strcspn(text, " \n");

        if (at > MARGIN && at + 1 + len > WIDTH) {
            buf_printf(out, "\n%*s", MARGIN, "");
            at = MARGIN;
        } else if (at > MARGIN) {
            buf_printf(out, " ");
            at++;
        }
        buf_printf(out, "%.*s", (int)len, text);
        at = text[len] == '\n' ? WIDTH : at + len;
        text += len + (text[len] != 0);
    }
    buf_printf(out, "\n");
}

void help_settings(struct buf *out)
{
    size_t n_rows, n_defs;
    const struct opts_row *rows = opts__rows(&n_rows);
    const struct store_setting_def *defs = store_setting_defs(&n_defs);
    char text[512];

    buf_printf(out, "Settings of a machine (command line or -o, else environment QUORUMFS_NAME, "
                    "else DIR/quorumfs.conf, else default):\n");
    for (size_t i = 0; i < n_rows; i++) {
        buf_printf(out, "  %-17s %s\n%*s", rows[i].name, rows[i].help, MARGIN, "");
        snprintf(text, sizeof text, "%s%s%s", rows[i].allowed, *rows[i].initial ? "; default " : "",
                 rows[i].initial);
        put_folded(out, text);
    }
    buf_printf(out, "\nSettings of the cluster (given when it is made; later written to "
                    "MOUNTPOINT/.quorum/config/NAME):\n");
    for (size_t i = 0; i < n_defs; i++) {
        buf_printf(out, "  %-17s ", defs[i].name);
        snprintf(text, sizeof text, "%s; default %s", defs[i].allowed, defs[i].initial);
        put_folded(out, text);
    }
}

static void put_usage(struct buf *out, const struct command *command)
{
    const char *form = command->usage;

    do {
        const int len = (int)strcspn(form, "\n");

        buf_printf(out, "%-6s quorumfs %s%s%.*s\n", out->len ? "" : "usage:", command->name,
                   len ? " " : "", len, form);
        form += len;
    } while (*form++);
}

static void put_option(struct buf *out, const struct command_option *option)
{
    const size_t start = out->len;

    buf_printf(out, "  ");
    if (option->letter)
        buf_printf(out, "-%c%s", option->letter, option->name ? ", " : "");
    if (option->name)
        buf_printf(out, "--%s", option->name);
    if (option->value)
        buf_printf(out, " %s", option->value);
    if (out->len - start + 2 > MARGIN)
        buf_printf(out, "\n%*s", MARGIN, "");
    else
        buf_printf(out, "%*s", MARGIN - (int)(out->len - start), "");
    put_folded(out, option->help);
}

static void put_command(struct buf *out, const struct command *command)
{
    const struct command_option *option;

    put_usage(out, command);
    buf_printf(out, "\n%s\n%s", command->summary, command->text ? command->text : "");
    for (size_t i = 0; (option = commands_option(command, i)); i++)
        put_option(out, option);
    if (command->notes)
        buf_printf(out, "\n%s", command->notes);
    if (command->flags & COMMAND_SETTINGS) {
        buf_printf(out, "\n");
        help_settings(out);
    }
}

/* The first step, and each command under its task. It fits a screen of 24 lines and 80 columns. */
void help_overview(struct buf *out)
{
    buf_printf(out,
               "usage: quorumfs COMMAND [ARGUMENT]...\n\n"
               "quorumfs keeps a small tree of files the same on several machines.\n"
               "Closing a file is one atomic, durable commit. A first step, as root:\n\n"
               "  quorumfs mount /var/lib/quorumfs/q /mnt/q && echo hello > /mnt/q/greeting\n\n");
    for (size_t task = 0; task < COMMAND_TASKS; task++) {
        buf_printf(out, "%-26s", task_names[task]);
        for (const struct command *one = NULL; (one = commands_next(one));)
            if (one->task == task)
                buf_printf(out, " %s", one->name);
        buf_printf(out, "\n");
    }
    buf_printf(out, "\n\"quorumfs help COMMAND\" describes a command.\n"
                    "\"quorumfs help settings\" lists the settings.\n"
                    "The exit status is 0 for done, 1 for failed, and 2 for wrong usage.\n"
                    "For recipes, see \"man 7 quorumfs\".\n");
}

int help_run(struct client *c)
{
    const char *name = c->words[0];
    const struct command *command = name ? commands_find(name) : NULL;
    struct buf text = {0};

    if (command)
        put_command(&text, command);
    else if (name && !strcmp(name, "settings"))
        help_settings(&text);
    else if (name && *name != '-')
        return commands_refuse(c, name);
    else
        help_overview(&text);
    fputs(buf_cstr(&text), stdout);
    buf_fini(&text);
    return 0;
}

int help_version(struct client *c)
{
    (void)c;
    printf("quorumfs %s\n", QFS_VERSION);
    return 0;
}

/* ---- Completion ---- */

static void list_settings(const char *before, const char *after)
{
    size_t n_rows, n_defs;
    const struct opts_row *rows = opts__rows(&n_rows);
    const struct store_setting_def *defs = store_setting_defs(&n_defs);

    for (size_t i = 0; i < n_rows + n_defs; i++)
        printf("%s%s%s\n", before, i < n_rows ? rows[i].name : defs[i - n_rows].name, after);
}

static void list_arguments(const struct command *command)
{
    const struct command_option *option;

    printf("word %s\n", command->completes ? command->completes : "FILE");
    if (command->flags & COMMAND_RUNS)
        puts("runs COMMAND");
    for (size_t i = 0; (option = commands_option(command, i)); i++) {
        const char *kind = option->value ? option->value : "";

        if (option->letter)
            printf("option -%c %s\n", option->letter, kind);
        if (option->name)
            printf("option --%s %s\n", option->name, kind);
        if (option->id == CLIENT_MOUNT_OPTIONS) {
            member_options_print("-o ");
            list_settings("-o ", "=");
        }
    }
    if (command->flags & COMMAND_SETTINGS)
        list_settings("option --", " VALUE");
}

int help_complete(struct client *c)
{
    const struct command *command = NULL;

    if (!c->words[0]) {
        while ((command = commands_next(command)))
            puts(command->name);
        return 0;
    }
    command = commands_find(c->words[0]);
    if (!command)
        return commands_refuse(c, c->words[0]);
    list_arguments(command);
    return 0;
}
