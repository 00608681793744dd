/* Whether the kernel has shortened a request of copy_file_range(2).
 *
 * The kernel copies no further than the size that it has for the file, and answers the next call
 * with 0 by itself. If the source shows a longer version, cp would take a part for the whole.
 * The kernel's size cannot be known, since it drops answers without notice. So the request is
 * compared with the length in the caller's system call. FUSE loop only. */
#ifndef QFS_FS_CLAMP_H
#define QFS_FS_CLAMP_H

#include "fs/mount/file/inode.h"

struct clamp {
    bool met_shorter; /* the kernel may have had less than the open file showed at the time */
    bool has_copied;
    int64_t opened_size;
};

void clamp_opened(struct handle *h); /* after its version is loaded */
/* The kernel gets this size for the node, by an answer or a truncation. */
void clamp_note(const struct inode *in, int64_t size);
/* The thread copies `size` bytes at `off`, where `h` shows `left` more. True: the copy has to be
 * refused, because it may end too early. */
bool clamp_check(struct handle *h, pid_t tid, off_t off, size_t size, size_t left);
/* Whether clamp_check would need the system call of a thread that does not sleep yet. */
bool clamp_awaits_caller(const struct handle *h, pid_t tid, off_t off, size_t size);

/* A copy into a control file or another FUSE mount reaches us as plain reads, on old kernels or
 * with O_DIRECT. Their sizes do not show where it will end. So its first read is refused if the
 * kernel may have had a smaller size. */
bool clamp_doubts_read(const struct handle *h); /* whether the next read needs its system call */
bool clamp_refuses_read(const struct handle *h, pid_t tid);

#endif
