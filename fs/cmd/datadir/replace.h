/* `quorumfs join DIR JOIN-TOKEN --replace`, where DIR has a cluster already. */
#ifndef QFS_FS_REPLACE_H
#define QFS_FS_REPLACE_H

#include "fs/common/settings/opts.h"

/* Returns an exit status. If that is not 0, `why` has a sentence, and the old reader is intact. */
int replace_run(struct fs_options *o, struct buf *why);

#endif
