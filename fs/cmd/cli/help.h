/* The commands that describe the program, from the tables of commands and of settings. Each returns
 * its exit status. */
#ifndef QFS_FS_HELP_H
#define QFS_FS_HELP_H

#include "fs/cmd/base/client.h"

int help_run(struct client *c);
int help_version(struct client *c);

/* These append what `quorumfs help` and `quorumfs help settings` print. */
void help_overview(struct buf *out);
void help_settings(struct buf *out);

#endif
