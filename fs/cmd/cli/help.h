/* The commands that describe the program, from the tables of commands and of settings. Each returns
 * its exit status. */
#ifndef QFS_FS_HELP_H
#define QFS_FS_HELP_H

#include "fs/cmd/base/client.h"

int help_run(struct client *c);
int help_version(struct client *c);
/* For fs/quorumfs.bash. Without a word it lists the commands. For a command it prints these lines:
 *
 *   word KIND            what its words are
 *   runs COMMAND         if a COMMAND follows them
 *   option NAME [KIND]   for each spelling of each option; KIND if it takes a value
 *   -o WORD              for each word that -o takes
 */
int help_complete(struct client *c);

/* These append what `quorumfs help` and `quorumfs help settings` print. */
void help_overview(struct buf *out);
void help_settings(struct buf *out);

#endif
