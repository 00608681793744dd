/* What may stand at the end of a command line, for the completion of a shell. It comes from the
 * tables of commands and of settings. Names of locks, members and so on come from the mounts of
 * this machine, for which TAB waits two seconds at most. */
#ifndef QFS_FS_CMD_CLI_SUGGEST_H
#define QFS_FS_CMD_CLI_SUGGEST_H

#include "fs/cmd/base/client.h"

/* `quorumfs __suggest ARGUMENT... BEGINNING` prints one of these lines:
 *
 *   files, directories   the shell knows these
 *   command N            another command begins behind so many arguments
 *   words                each further line has one, perhaps with a tab and a description
 *
 * A word has no control character, and the shell quotes it.
 * The shell leaves out the words that do not have the BEGINNING. Returns the exit status. */
int suggest_run(struct client *c);

#endif
