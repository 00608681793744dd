#include "fs/cmd/cli/hints.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/cmd/base/nudge.h"
#include "fs/cmd/cli/hints_search.h"
#include "fs/common/settings/opts_table.h"

enum { NAME_MAX_LEN = 40, PREFIX_MIN_LEN = 3 };
/* These say less about the job than the word that follows them. */
#define GENERAL_VERBS "add|create|delete|describe|list|set|show"
/* After these commands of ours, a word that they fail on may be what the user asks about. */
#define ASKING_COMMANDS "status|check"
/* After those that read the tree, that is only likely of these. */
#define READING_COMMANDS "get|ls|watch|log"
#define PLURALS \
    "members|nodes|peers|readers|followers|locks|leases|tokens|users|backups|snapshots|" \
    "revisions|settings|metrics"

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

static const char *advice_for_pair(struct client *c, const char *word, const char *next_word)
{
    return next_word ? look_up(hints_of_commands, client_format(c, "%s %s", word, next_word))
                     : NULL;
}

/* For the rows like "show REV" and "lock PATH". */
static const char *advice_for_form(struct client *c, const char *word, const char *argument)
{
    if (!argument || !*argument)
        return NULL;
    if (!argument[strspn(argument, "0123456789.")] || is_listed("head|HEAD", argument))
        return advice_for_pair(c, word, "REV");
    return strchr(argument, '/') ? advice_for_pair(c, word, "PATH") : NULL;
}

/* What a word stands for by itself, in the singular or the plural. `noun` may be NULL. */
static const char *advice_for_noun(struct client *c, const char *noun)
{
    const size_t len = noun ? strlen(noun) : 0;
    const char *advice, *setting;

    if (!len)
        return NULL;
    if (commands_is_group(noun))
        return client_format(c, "see quorumfs help %s", noun);
    if (commands_find(noun, NULL))
        return hints_describe(c, commands_find(noun, NULL));
    advice = look_up(hints_of_commands, noun);
    setting = opts_is_setting(noun) ? noun : look_up(hints_of_settings, noun);
    if (!advice && setting)
        return client_format(c,
                             "quorumfs config get %s shows that setting, and quorumfs help "
                             "settings says how to change it",
                             setting);
    if (!advice && len > PREFIX_MIN_LEN && noun[len - 1] == 's' && noun[len - 2] != 's')
        return advice_for_noun(c, client_format(c, "%.*s", (int)len - 1, noun));
    return advice;
}

/* The command that an advice names, as in `quorumfs get PATH` or `did you mean "get"?`, or NULL. */
static const struct command *named_command(struct client *c, const char *advice)
{
    for (const struct command *one = NULL; (one = commands_next(one));) {
        const char *call = client_format(c, "quorumfs %s", one->name), *at = strstr(advice, call);

        if ((at && !islower((unsigned char)at[strlen(call)])) ||
            strstr(advice, client_format(c, "\"%s\"?", one->name)))
            return one;
    }
    return NULL;
}

/* Ends an advice with its topic of the help: the command that it names, or else `topic`, or else
 * the overview. Both may be NULL. */
static const char *with_topic(struct client *c, const char *advice, const char *topic)
{
    const struct command *named;

    if (!advice || strstr(advice, "quorumfs help"))
        return advice;
    named = named_command(c, advice);
    topic = named ? named->name : topic;
    return client_format(c, "%s%s quorumfs help%s%s", advice,
                         advice[strlen(advice) - 1] == '?' ? " See" : "; see", topic ? " " : "",
                         topic ? topic : "");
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

static const char *guess_option(struct client *c, const struct command *command, const char *option)
{
    struct guess g = {.typed = option + 2};
    const struct command_option *ours;
    const char *advice = advice_for_option(command, option, false);

    if (!advice)
        advice = did_you_mean(c, "", same_option(c, command, option));
    if (!advice && option[1] == '-') /* `backup --verify` means what `backup verify` does */
        advice = advice_for_pair(c, command->name, option + 2);
    if (!advice)
        advice = advice_for_option(command, option, true);
    if (advice || option[1] != '-')
        return advice;
    for (size_t i = 0; (ours = commands_option(command, i)); i++)
        if (ours->name)
            consider(&g, ours->name);
    if (command->flags & COMMAND_SETTINGS)
        return did_you_mean(c, "--", guess_setting(&g));
    return g.best ? did_you_mean(c, "--", g.best) : advice_for_noun(c, option + 2);
}

const char *hints_for_option(struct client *c, const struct command *command, const char *option)
{
    return with_topic(c, guess_option(c, command, option), command->name);
}

/* ---- Commands ---- */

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
    if (!advice)
        advice = client_format(c, "its subcommands are %s", all);
    return client_usage(c, "unknown command \"%s %s\": %s", group, word,
                        with_topic(c, advice, group));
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
        return client_format(c, "if you mean \"%s\": %s", theirs.best,
                             look_up(hints_of_commands, theirs.best));
    return did_you_mean(c, "", ours.best);
}

/* Whether a form of the usage begins with that word, as "create NAME" does for `token`. */
static bool has_verb(struct client *c, const struct command *command, const char *verb)
{
    return islower((unsigned char)*verb) &&
           strstr(client_format(c, "\n%s", command->usage), client_format(c, "\n%s ", verb));
}

/* For `noun verb`, as a command of ours or as a row. */
static const char *advice_for_phrase(struct client *c, const char *noun, const char *verb)
{
    const struct command *command = commands_find(noun, verb);

    if (command && (commands_is_group(noun) || has_verb(c, command, verb)))
        return client_format(c, "did you mean \"%s %s\"? See quorumfs help %s", noun, verb, noun);
    return advice_for_pair(c, noun, verb);
}

/* For two words in either order, as in `create token` and `lock-list`. The first one tells the
 * job, unless it is a general verb. */
static const char *advice_for_words(struct client *c, const char *first, const char *second)
{
    const char *advice = advice_for_phrase(c, first, second);

    if (!advice)
        advice = advice_for_phrase(c, second, first);
    if (!advice)
        advice = advice_for_form(c, first, second);
    if (advice)
        return advice;
    advice = advice_for_noun(c, first);
    if ((!advice || is_listed(GENERAL_VERBS, first)) && advice_for_noun(c, second))
        return advice_for_noun(c, second);
    return advice;
}

/* For a word that is no command. `next_word` may be NULL. */
static const char *advice_for_command(struct client *c, const char *word, const char *next_word)
{
    const char *dash = strrchr(word, '-');
    const char *advice = advice_for_noun(c, word);

    if (advice)
        return next_word ? advice_for_words(c, word, next_word) : advice;
    advice = guess_command(c, word);
    if (!advice && dash)
        advice =
            advice_for_words(c, client_format(c, "%.*s", (int)strcspn(word, "-"), word), dash + 1);
    if (!advice)
        advice = hints_search(c, word);
    return advice ? advice : advice_for_noun(c, next_word);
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
            advice ? with_topic(c, advice, NULL)
                   : "options follow the command, and quorumfs help lists the commands");
    }
    if (commands_is_group(word))
        return refuse_subcommand(c, word, next_word);
    advice = advice_for_pair(c, word, next_word);
    if (advice)
        return client_usage(c, "unknown command \"%s %s\": %s", word, next_word,
                            with_topic(c, advice, NULL));
    advice = with_topic(c, advice_for_command(c, word, next_word), NULL);
    return client_usage(c, "unknown command \"%s\": %s", word,
                        advice ? advice : "quorumfs help lists the commands");
}

/* ---- The words of our own commands ---- */

static bool exists(const char *path)
{
    struct stat st;

    return nudge_stat(path, &st, AT_SYMLINK_NOFOLLOW) == 0;
}

static bool may_be_program(struct client *c, const char *name)
{
    const char *path = getenv("PATH");
    char *rest = path && !strchr(name, '/') ? client_format(c, "%s", path) : NULL;
    bool found = !rest;

    for (const char *dir; !found && (dir = strsep(&rest, ":"));)
        found = exists(client_format(c, "%s/%s", *dir ? dir : ".", name));
    return found;
}

/* `lock release db` would take the lock "release", and then fail to run "db". */
static int refuse_before_program(struct client *c)
{
    const char *advice = c->run && c->run[0] ? advice_for_pair(c, c->name, c->words[0]) : NULL;

    return advice && !may_be_program(c, c->run[0])
               ? client_usage(c, "there is no program \"%s\" to run under the lock \"%s\"; %s",
                              c->run[0], c->words[0], with_topic(c, advice, c->name))
               : 0;
}

int hints_refuse_words(struct client *c, const struct command *command)
{
    const char *output = c->option[CLIENT_OUTPUT];
    const int n_local = command->flags & COMMAND_MOUNT_WORD ? c->n_words
                        : command->flags & COMMAND_SETTINGS ? c->n_words > 0
                                                            : 0;

    for (int i = 0; i < n_local; i++) {
        const char *word = c->words[i], *advice = advice_for_pair(c, command->name, word);

        if (advice && !exists(word))
            return client_usage(c, "unknown command \"%s %s\": %s. If you mean a path, write ./%s",
                                command->name, word, with_topic(c, advice, command->name), word);
    }
    if (output && is_listed("json|yaml", output) && !exists(output))
        return client_usage(c, "-o takes a file, not a format: %sfor a file, write ./%s",
                            takes_option(command, "--json") ? "--json prints JSON; " : "", output);
    return refuse_before_program(c);
}

/* The words of `config` are a verb, which may be left out, and the name of a setting. */
static const char *advice_for_config(struct client *c)
{
    const char *word = c->words[0] && is_listed("get|set", c->words[0]) ? c->words[1] : c->words[0];
    const char *value = word ? strchr(word, '=') : NULL;
    const char *name = value ? client_format(c, "%.*s", (int)(value - word), word) : word;
    struct guess g = {.typed = name};
    const char *ours;

    if (!name)
        return NULL;
    if (opts_is_setting(name) || is_listed("list|level|closed|etcd-keys|name", name))
        ours = name;
    else if (!look_up(hints_of_settings, name) && look_up(hints_of_commands, name))
        return advice_for_noun(c, name);
    else
        ours = guess_setting(&g);
    if (ours && value)
        return did_you_mean(c, "", client_format(c, "config set %s %s", ours, value + 1));
    if (!ours || ours == name)
        return NULL;
    if (!strcmp(ours, "retain")) /* nobody guesses the form of its value */
        return client_format(c, "%s %s", did_you_mean(c, "", ours), advice_for_noun(c, ours));
    return did_you_mean(c, "", ours);
}

/* For a word on which the command has failed. It may be NULL. */
static const char *advice_for_argument(struct client *c, const char *word)
{
    const char *advice = advice_for_pair(c, c->name, word);

    if (!advice && word && !exists(word) &&
        (is_listed(ASKING_COMMANDS, c->name) ||
         (is_listed(READING_COMMANDS, c->name) && is_listed(PLURALS, word))))
        advice = advice_for_noun(c, word);
    return advice;
}

void hints_add_for_words(struct client *c, bool is_count_wrong)
{
    const char *advice;

    if (!c->name || !c->why->len || c->outage)
        return;
    advice = advice_for_argument(c, c->words[0]);
    if (!advice) /* `status health` takes that word for the mount */
        advice = advice_for_argument(c, c->option[CLIENT_MOUNT]);
    for (int i = 0; !advice && i < c->n_words; i++)
        advice = advice_for_form(c, c->name, c->words[i]);
    if (!advice && !strcmp(c->name, "config"))
        advice = with_topic(c, advice_for_config(c), "settings");
    if (!advice && is_count_wrong)
        advice = look_up(hints_of_commands, c->name);
    if (advice)
        buf_printf(c->why, "; %s", with_topic(c, advice, c->name));
}
