/* An invitation is a password. It can come from a file or from standard input, so that it is not in
 * the list of processes or in the history of a shell. */
#ifndef QFS_FS_SECRET_H
#define QFS_FS_SECRET_H

#include "fs/common/settings/opts.h"

/* For `join DIR -` and --join-file: reads the invitation into o->join. Returns 0, or an exit status
 * with a sentence that shows nothing of what was read. */
int secret_read_invitation(struct fs_options *o, struct buf *why);

#endif
