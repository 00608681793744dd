/* Answers a mistyped command, option or setting, or another program's name for it, with the right
 * one. hints_table.c has those names. */
#ifndef QFS_FS_CMD_HINTS_H
#define QFS_FS_CMD_HINTS_H

#include "fs/cmd/cli/commands.h"

/* Says that `word` is no command, or with NULL that one is missing. `next_word` may be NULL.
 * Returns the exit status. */
int hints_refuse_command(struct client *c, const char *word, const char *next_word);
/* Advice for an option, with its dashes, that the command does not take. NULL: there is none. */
const char *hints_for_option(struct client *c, const struct command *command, const char *option);
/* Refuses another program's subcommand or format where it would be taken for a mount or a new
 * file, as in `backup verify`, unless that file exists. Returns 0 or the exit status. */
int hints_refuse_words(struct client *c, const struct command *command);
/* Adds advice to the sentence of a command that has failed, if its words look like another
 * program's, as in `rollout undo conf`. */
void hints_add_for_words(struct client *c, bool is_count_wrong);

/* ---- hints_table.c. Names are separated by "|", and each table ends with a row without names.
 * ---- */

struct hint {
    const char *names;
    const char *advice;
};

struct option_hint {
    const char *commands; /* NULL: all */
    const char *names;
    const char *advice;
};

/* A name is one word or two. That of a command of ours is for a wrong number of words. As the
 * second word, REV stands for any number, and PATH for any word with a slash. */
extern const struct hint hints_of_commands[];
/* The advice is a list of our options, of which the first that the command takes is meant. */
extern const struct hint hints_of_same_options[];
/* The advice is the name of our setting. */
extern const struct hint hints_of_settings[];
/* The first row that fits counts. */
extern const struct option_hint hints_of_options[];

#endif
