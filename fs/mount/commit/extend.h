/* The answer to a write that extends a locked and mapped file.
 *
 * The kernel raises its size of the file only when the writer runs again. Until then it zeroes the
 * new bytes whenever it writes their page back, which the holder of another range can cause at any
 * time. Afterwards these zeros could not be told from those that the writer stores itself.
 *
 * So the write is answered only when the kernel has the new size and has dropped these pages.
 * Until then no page can change the written bytes (file/mirror.h). FUSE loop only. */
#ifndef QFS_FS_EXTEND_H
#define QFS_FS_EXTEND_H

#include "fs/mount/file/handle.h"

/* A write that has been added to a draft. */
struct extension {
    fuse_req_t req;
    struct handle *used;   /* through which the program has written */
    struct handle *writer; /* whose draft has the write */
    off_t off;
    size_t size;
    uint8_t last_byte;
    bool sync; /* it has to be committed before the answer */
};

/* Whether a write through this node that extends the file has to be answered by extend_answer. */
bool extend_must_wait(const struct inode *in);
/* Answers the request, now or later. */
void extend_answer(const struct extension *write);

#endif
