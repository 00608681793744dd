#include "fs/mount/host/uring.h"

#include <stdlib.h>

#include "fs/common/hash.h"

/* The last short read of an open file. */
struct short_read {
    uint64_t fh; /* key */
    off_t off;
    size_t rest; /* what it did not get */
    bool is_polled;
    UT_hash_handle hh;
};

static struct short_read *find(const struct fs *fs, const struct fuse_file_info *fi)
{
    struct short_read *r;

    HASH_FIND(hh, fs->short_reads, &fi->fh, sizeof fi->fh, r);
    return r;
}

static void drop(struct fs *fs, struct short_read *r)
{
    HASH_DEL(fs->short_reads, r);
    free(r);
}

void uring_note_read(struct fs *fs, const struct fuse_file_info *fi, size_t size, off_t off,
                     size_t len)
{
    struct short_read *r;

    if (len == size)
        return;
    uring_forget(fs, fi);
    if (len == 0 || !(r = malloc(sizeof *r)))
        return;
    *r = (struct short_read){.fh = fi->fh, .off = off, .rest = size - len};
    HASH_ADD(hh, fs->short_reads, fh, sizeof r->fh, r);
    if (!r->hh.tbl)
        free(r);
}

void uring_note_poll(struct fs *fs, const struct fuse_file_info *fi)
{
    struct short_read *r = find(fs, fi);

    if (r)
        r->is_polled = true;
}

bool uring_repeats(struct fs *fs, const struct fuse_file_info *fi, size_t size, off_t off)
{
    struct short_read *r = find(fs, fi);

    if (!r || !r->is_polled || r->off != off || r->rest != size)
        return false;
    drop(fs, r);
    return true;
}

void uring_forget(struct fs *fs, const struct fuse_file_info *fi)
{
    struct short_read *r = find(fs, fi);

    if (r)
        drop(fs, r);
}

void uring_close(struct fs *fs)
{
    while (fs->short_reads)
        drop(fs, fs->short_reads);
}
