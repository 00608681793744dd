#include "fs/cmd/cli/suggest.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "fs/cmd/cli/commands.h"
#include "fs/cmd/cli/member_options.h"
#include "fs/common/mounts.h"
#include "fs/common/settings/opts_table.h"

#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"

struct line {
    struct client *c;
    const struct command *command;
    const char *words[2]; /* the first arguments that are no options, values or absolute paths */
    int n_words;
    const char *prefix; /* what the last argument has before the word that is completed */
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

static bool offer_mount(void *l, const struct mount_line *m)
{
    if (!strcmp(m->type, MOUNTS_OUR_TYPE) && !strpbrk(m->point, "\t\n"))
        offer(l, m->point, strlen(m->point), NULL);
    return false;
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
        offer_list(l, "level|closed|etcd-keys");
    }
}

/* ---- Words, options and their values ---- */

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
