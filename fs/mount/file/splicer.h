/* What is known of an open file through which a program has called sendfile(2), splice(2) or
 * copy_file_range(2), and so has asked for the kernel's pages: see tree/splice.h. FUSE loop only.
 */
#ifndef QFS_FS_SPLICER_H
#define QFS_FS_SPLICER_H

#include "fs/mount/fs.h"

struct splicer {
    bool has_spliced;    /* so a read may bring more than its pipe or socket takes */
    bool is_direct;      /* it has read with O_DIRECT, so it finds no more pages */
    bool needs_pages;    /* it has got pages, and could not be given O_DIRECT */
    int64_t kernel_size; /* when it got O_DIRECT; 0: not seen, since no page is read of that size */
    pid_t served;        /* the thread that has got a page since the last plain read; or 0 */
    off_t page_off;      /* where that page begins */
    pid_t refused;       /* the process that has got an error since the last success; or 0 */
    char refused_name[16];
};

/* A READ that is not for a splice's pages has succeeded. */
void splicer_has_read(struct splicer *s, const struct fuse_file_info *fi);
/* Whether the kernel was seen with another size. */
static inline bool splicer_misfits(const struct splicer *s, int64_t size)
{
    return s->kernel_size && s->kernel_size != size;
}
/* Whether a read at `off` follows a page in which the kernel may have put zeros behind the `size`
 * bytes of the file. It does so if it learns of a longer version while the call takes that page. */
bool splicer_may_be_padded(const struct splicer *s, int64_t size, off_t off);

void splicer_refuse(struct splicer *s, pid_t tid); /* the thread's call gets an error */
/* The open file ends. Logs a program that has read nothing after an error. */
void splicer_close(struct fs *fs, const struct splicer *s, uint64_t ino);

#endif
