/* Corrects the notebook for what a daemon has left unfinished, and for requests that no daemon may
 * ever serve. The keeper calls these. All but the first two need the daemon to be gone. */
#ifndef QFS_FS_UNFINISHED_H
#define QFS_FS_UNFINISHED_H

#include "fs/mount/host/notebook.h"

/* A RELEASE was read. The locks of its file end, even if the request is lost in a crash. */
void unfinished_release(struct notebook *book, uint64_t unique, uint64_t fh);
/* Whether that RELEASE is still to be served. Otherwise `fh` may stand for another file by now. */
bool unfinished_has_release(struct notebook *book, uint64_t unique, uint64_t fh);
void unfinished_begin(struct notebook *book);  /* once, before the next two */
void unfinished_answer(struct notebook *book); /* the kernel has not got book->answer */
/* A FLUSH has failed. It ends the fcntl locks of its process all the same. */
void unfinished_flush(struct notebook *book, const struct fuse_in_header *h);

#endif
