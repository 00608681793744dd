/* Names today's command for a spelling that release 0.10.0 still took. */
#ifndef QFS_FS_CMD_OLD_NAMES_H
#define QFS_FS_CMD_OLD_NAMES_H

#include "fs/cmd/base/client.h"

/* For a command line that was refused: if it has an old name, that becomes the reason. `args` begin
 * with the command, and end with NULL. They may be secret, so none of them is shown.
 * The DIR of an old `init --join` is marked as after any join that has failed. */
void old_names_explain(struct client *c, char *const *args);

#endif
