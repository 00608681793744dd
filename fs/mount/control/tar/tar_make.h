/* Makes the archive of a part of the tree as of a revision. Private to fs/mount/control/tar. */
#ifndef QFS_FS_CONTROL_TAR_MAKE_H
#define QFS_FS_CONTROL_TAR_MAKE_H

#include "fs/mount/fs.h"
#include "fs/mount/host/perm.h"

struct tar_order {
    int64_t rev;
    const char *path;  /* from the root, like "a/b"; "": the whole tree */
    struct perm who;   /* has to be allowed to read all of it */
    pid_t pid;         /* who waits; 0: it cannot be seen */
};

/* Writes the archive to an empty file; if `fd` is -1, only counts its bytes. 0 or QE_*; `why` gets a
 * sentence for QE_ACCES. On a worker's thread. */
int tar_make(struct fs *fs, struct store_reader *reader, const struct tar_order *o, int fd, int64_t *bytes, struct buf *why);

#endif
