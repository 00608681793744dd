/* Shows a long output in the user's pager, as git does. */
#ifndef QFS_FS_CMD_BASE_PAGER_H
#define QFS_FS_CMD_BASE_PAGER_H

#include "fs/cmd/base/client.h"

/* From now on the output goes to the pager, if stdout is a terminal. The caller must have no other
 * threads, since it goes on in a child process. 0 or an exit status. */
int pager_begin(struct client *c);

#endif
