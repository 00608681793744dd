#include "fs/cmd/cli/hints_search.h"

#include <ctype.h>
#include <string.h>

enum { WORD_MIN_LEN = 4 };
enum place { IN_SUMMARY, IN_TEXT, IN_OPTIONS, IN_EXAMPLE, NOWHERE }; /* most telling first */

const char *hints_describe(struct client *c, const struct command *command)
{
    const char *summary = command->summary;

    return client_format(c, "quorumfs %s %c%.*s", command->name, tolower((unsigned char)*summary),
                         (int)strlen(summary) - 2, summary + 1);
}

/* Whether a word of the text begins with `stem`. The text may be NULL. */
static bool mentions(const char *text, const char *stem)
{
    for (const char *at = text; at && (at = strcasestr(at, stem)); at++)
        if (at == text || !isalpha((unsigned char)at[-1]))
            return true;
    return false;
}

static enum place place_in_help(const struct command *command, const char *stem)
{
    if (mentions(command->summary, stem))
        return IN_SUMMARY;
    if (mentions(command->text, stem))
        return IN_TEXT;
    for (size_t i = 0; i < COMMAND_OPTIONS_MAX; i++)
        if (mentions(command->options[i].name, stem) || mentions(command->options[i].help, stem))
            return IN_OPTIONS;
    return mentions(command->example, stem) ? IN_EXAMPLE : NOWHERE;
}

static const char *stem_of(struct client *c, const char *word)
{
    static const char *const endings[] = {"ing", "ed", "s"};
    const size_t len = strlen(word);

    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        const size_t cut = strlen(endings[i]);

        if (len >= WORD_MIN_LEN + cut && !strcmp(word + len - cut, endings[i]))
            return client_format(c, "%.*s", (int)(len - cut), word);
    }
    return word;
}

const char *hints_search(struct client *c, const char *word)
{
    const char *stem = stem_of(c, word);

    if (strlen(stem) < WORD_MIN_LEN)
        return NULL;
    for (enum place place = IN_SUMMARY; place < NOWHERE; place++)
        for (const struct command *one = NULL; (one = commands_next(one));)
            if (place_in_help(one, stem) == place)
                return hints_describe(c, one);
    return NULL;
}
