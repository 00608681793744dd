/* Finds commands by the words of their help, for a guess that no row of hints_table.c knows. */
#ifndef QFS_FS_CMD_HINTS_SEARCH_H
#define QFS_FS_CMD_HINTS_SEARCH_H

#include "fs/cmd/cli/commands.h"

/* The command and its summary, as a clause. */
const char *hints_describe(struct client *c, const struct command *command);
/* Describes the command whose help has the word in the most telling place. NULL: there is none. */
const char *hints_search(struct client *c, const char *word);

#endif
