/* `quorumfs invite`: a line with which another machine joins. */
#ifndef QFS_FS_INVITE_H
#define QFS_FS_INVITE_H

#include "fs/settings/opts.h"

int invite_run(struct fs_options *o, struct buf *why); /* an exit status */

#endif
