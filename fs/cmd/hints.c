#include "fs/cmd/hints.h"

#include <ctype.h>
#include <string.h>

#include "fs/common/settings/opts_table.h"

enum { NAME_MAX_LEN = 40, PREFIX_MIN_LEN = 3 };
#define GENERAL_VERBS "add|create|delete|describe|list|set|show"

/* ---- Lists of names ---- */

/* Returns the next name of a list, and moves `list` past it. NULL: there are no more. */
static const char *next_name(struct client *c, const char **list)
{
    const char *name = *list;
    const size_t len = strcspn(name, "|");

    *list += len + (name[len] != 0);
    return len ? client_format(c, "%.*s", (int)len, name) : NULL;
}

static bool is_listed(const char *list, const char *name)
{
    for (size_t len; (len = strcspn(list, "|")) > 0; list += len + (list[len] != 0))
        if (len == strlen(name) && !strncmp(list, name, len))
            return true;
    return false;
}

static const char *look_up(const struct hint *table, const char *name)
{
    while (table->names && !is_listed(table->names, name))
        table++;
    return table->advice;
}

/* ---- Typing errors ---- */

struct guess {
    const char *typed;
    const char *best; /* NULL: no name is near enough */
    size_t distance;
};

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* How many letters have to be added, removed, replaced, or swapped with a neighbour. */
static size_t edit_distance(const char *a, size_t a_len, const char *b, size_t b_len)
{
    size_t d[NAME_MAX_LEN + 1][NAME_MAX_LEN + 1] = {{0}};

    for (size_t i = 0; i <= a_len; i++)
        for (size_t j = 0; j <= b_len; j++) {
            if (i == 0 || j == 0) {
                d[i][j] = i + j;
                continue;
            }
            d[i][j] = smaller(smaller(d[i - 1][j], d[i][j - 1]) + 1,
                              d[i - 1][j - 1] + (tolower((unsigned char)a[i - 1]) != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                d[i][j] = smaller(d[i][j], d[i - 2][j - 2] + 1);
        }
    return d[a_len][b_len];
}

/* Short words are all alike, so they may differ less. The beginning of a name is nearest. */
static void consider(struct guess *g, const char *name)
{
    const size_t len = strlen(g->typed), name_len = strlen(name);
    const size_t allowed = len < PREFIX_MIN_LEN ? 0 : len < 7 ? 1 : 2;
    const bool is_prefix = len >= PREFIX_MIN_LEN && !strncmp(name, g->typed, len);
    size_t distance;

    if (len > NAME_MAX_LEN || name_len > NAME_MAX_LEN)
        return;
    distance = edit_distance(g->typed, len, name, name_len);
    if (distance > allowed && !is_prefix)
        return;
    distance = is_prefix ? smaller(distance, 1) : distance + 1;
    if (!g->best || distance < g->distance)
        *g = (struct guess){g->typed, name, distance};
}

static const char *did_you_mean(struct client *c, const char *dashes, const char *name)
{
    return name ? client_format(c, "did you mean \"%s%s\"?", dashes, name) : NULL;
}

/* ---- Options and settings ---- */

static const char *guess_setting(struct guess *g)
{
    const char *same = look_up(hints_of_settings, g->typed);
    size_t n_defs;
    const struct store_setting_def *defs = store_setting_defs(&n_defs);

    for (const char *const *name = fs_options_names(); *name; name++)
        consider(g, *name);
    for (size_t i = 0; i < n_defs; i++)
        consider(g, defs[i].name);
    return same ? same : g->best;
}

static bool takes_option(const struct command *command, const char *name)
{
    const struct command_option *option;

    for (size_t i = 0; (option = commands_option(command, i)); i++)
        if (name[1] == '-' ? option->name && !strcmp(option->name, name + 2)
                           : option->letter == name[1])
            return true;
    return command->flags & COMMAND_SETTINGS && name[1] == '-' && opts_is_setting(name + 2);
}

/* `command` may be NULL. */
static const char *advice_for_option(const struct command *command, const char *option,
                                     bool is_general)
{
    for (const struct option_hint *row = hints_of_options; row->names; row++)
        if (is_listed(row->names, option) &&
            (is_general ? !row->commands
                        : row->commands && is_listed(row->commands, command->name)))
            return row->advice;
    return NULL;
}

static const char *same_option(struct client *c, const struct command *command, const char *option)
{
    for (const struct hint *row = hints_of_same_options; row->names; row++) {
        const char *ours = is_listed(row->names, option) ? row->advice : "";

        for (const char *name; (name = next_name(c, &ours));)
            if (takes_option(command, name))
                return name;
    }
    return NULL;
}

const char *hints_for_option(struct client *c, const struct command *command, const char *option)
{
    struct guess g = {.typed = option + 2};
    const struct command_option *ours;
    const char *advice = advice_for_option(command, option, false);

    if (!advice)
        advice = did_you_mean(c, "", same_option(c, command, option));
    if (!advice)
        advice = advice_for_option(command, option, true);
    if (advice || option[1] != '-')
        return advice;
    for (size_t i = 0; (ours = commands_option(command, i)); i++)
        if (ours->name)
            consider(&g, ours->name);
    return did_you_mean(c, "--", command->flags & COMMAND_SETTINGS ? guess_setting(&g) : g.best);
}

/* ---- Commands ---- */

static const char *advice_for_pair(struct client *c, const char *word, const char *next_word)
{
    return next_word ? look_up(hints_of_commands, client_format(c, "%s %s", word, next_word))
                     : NULL;
}

static int refuse_subcommand(struct client *c, const char *group, const char *word)
{
    const char *advice = advice_for_pair(c, group, word), *all = "";
    struct guess g = {.typed = word ? word : ""};

    for (const struct command *one = NULL; (one = commands_next(one));) {
        const char *subcommand = commands_subcommand(one, group);

        if (subcommand) {
            consider(&g, subcommand);
            all = client_format(c, "%s%s%s", all, *all ? ", " : "", subcommand);
        }
    }
    if (!word || *word == '-')
        return client_usage(c, "%s needs a subcommand: %s; see quorumfs help %s", group, all,
                            group);
    if (!advice)
        advice = did_you_mean(c, client_format(c, "%s ", group), g.best);
    return client_usage(c, "unknown command \"%s %s\": %s", group, word,
                        advice ? advice : client_format(c, "its subcommands are %s", all));
}

/* One of our commands counts more than an equally near name of another program's. */
static const char *guess_command(struct client *c, const char *word)
{
    struct guess ours = {.typed = word}, theirs = ours;

    for (const struct command *one = NULL; (one = commands_next(one));) {
        consider(&ours, client_format(c, "%.*s", (int)strcspn(one->name, " "), one->name));
        consider(&ours, one->name);
    }
    for (const struct hint *row = hints_of_commands; row->names; row++)
        for (const char *list = row->names, *name; (name = next_name(c, &list));)
            if (!strchr(name, ' '))
                consider(&theirs, name);
    if (theirs.best && (!ours.best || theirs.distance < ours.distance))
        return look_up(hints_of_commands, theirs.best);
    return did_you_mean(c, "", ours.best);
}

/* In `create token` and `set-leader`, the noun says more than the verb. `noun` may be NULL. */
static const char *advice_for_noun(struct client *c, const char *noun)
{
    if (!noun)
        return NULL;
    if (commands_find(noun, NULL) || commands_is_group(noun))
        return client_format(c, "see quorumfs help %s", noun);
    return look_up(hints_of_commands, noun);
}

int hints_refuse_command(struct client *c, const char *word, const char *next_word)
{
    const char *advice;

    if (!word)
        return client_usage(c, "a command is missing: quorumfs help lists them");
    if (*word == '-') {
        advice =
            advice_for_option(NULL, client_format(c, "%.*s", (int)strcspn(word, "="), word), true);
        return client_usage(
            c, "unknown option \"%.*s\": %s", (int)strcspn(word, "="), word,
            advice ? advice : "options follow the command, and quorumfs help lists the commands");
    }
    if (commands_is_group(word))
        return refuse_subcommand(c, word, next_word);
    advice = advice_for_pair(c, word, next_word);
    if (advice)
        return client_usage(c, "unknown command \"%s %s\": %s", word, next_word, advice);
    if (is_listed(GENERAL_VERBS, word))
        advice = advice_for_noun(c, next_word);
    if (!advice)
        advice = look_up(hints_of_commands, word);
    if (!advice)
        advice = guess_command(c, word);
    if (!advice && strchr(word, '-'))
        advice = advice_for_noun(c, strrchr(word, '-') + 1);
    return client_usage(c, "unknown command \"%s\": %s", word,
                        advice ? advice : "quorumfs help lists the commands");
}

/* The words of `config` are a verb, which may be left out, and the name of a setting. */
static const char *advice_for_config(struct client *c)
{
    const char *name = c->words[0] && is_listed("get|set", c->words[0]) ? c->words[1] : c->words[0];
    struct guess g = {.typed = name};

    if (!name || opts_is_setting(name) || is_listed("list|level|closed|etcd-keys", name))
        return NULL;
    return did_you_mean(c, "", guess_setting(&g));
}

void hints_add_for_words(struct client *c, bool is_count_wrong)
{
    const char *advice;

    if (!c->name || !c->why->len)
        return;
    advice = advice_for_pair(c, c->name, c->words[0]);
    if (!advice && c->option[CLIENT_MOUNT]) /* `status health` takes that word for the mount */
        advice = advice_for_pair(c, c->name, c->option[CLIENT_MOUNT]);
    if (!advice && !strcmp(c->name, "config"))
        advice = advice_for_config(c);
    if (!advice && is_count_wrong)
        advice = look_up(hints_of_commands, c->name);
    if (advice)
        buf_printf(c->why, "; %s", advice);
}
