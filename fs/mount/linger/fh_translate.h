/* Each request passes here before libfuse sees it. The number of an open file becomes the object
 * that the handlers know. So no handler meets an open file that this daemon has not made. Only for
 * a mount with a notebook. FUSE loop only. */
#ifndef QFS_FS_FH_TRANSLATE_H
#define QFS_FS_FH_TRANSLATE_H

#include "fs/mount/linger/raw.h"

/* Changes the request in place. False: it has been answered. */
bool fh_translate_request(struct fs *fs, struct fuse_in_header *h);

#endif
