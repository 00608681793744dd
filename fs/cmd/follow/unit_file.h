/* The file of `follow --file`: /etc/quorumfs/follow/NAME.conf. */
#ifndef QFS_FS_CMD_FOLLOW_UNIT_FILE_H
#define QFS_FS_CMD_FOLLOW_UNIT_FILE_H

#include "fs/cmd/base/client.h"

/* Fills in the words and options that the command line lacks. Other variables go into the
 * environment. `names` gets those of all variables, with a space after each. 0 or an exit status.
 */
int unit_file_take(struct client *c, const char **names);

#endif
