#include "fs/mount/file/dropped.h"

#include "fs/mount/host/proc.h"

enum { GONE_DEPTH_MAX = 64, POSITION_LAST = (1 << 20) - 1 /* behind all changes of a revision */ };

/* Appends the path of a directory, without a slash at its end. History has the name of one that
 * was removed. 0 or QE_*. */
static int directory_path(struct fs *fs, uint64_t dir, int depth, struct buf *out)
{
    struct store_dir_at at;
    int64_t rev;
    int err = dir == STORE_ROOT_INO ? 0 : store_path(fs->reader, dir, out);

    if (err != QE_NOENT || depth == GONE_DEPTH_MAX)
        return err;
    err = store_last_seen(fs->reader, dir, &rev);
    if (!err)
        err = store_dir_at(fs->reader, rev, POSITION_LAST, dir, &at);
    if (!err)
        err = directory_path(fs, at.parent, depth + 1, out);
    return err ? err : buf_printf(out, "/%.*s", (int)at.name_len, at.name);
}

void dropped_path(struct fs *fs, const struct inode *in, struct buf *out)
{
    const struct creation *c = in->creation;
    int err = QE_SHUTDOWN;

    if (fs->stage != FS_STOPPED)
        err = c ? directory_path(fs, c->parent, 0, out) : store_path(fs->reader, in->ino, out);
    if (err)
        buf_printf(out, "(inode %llu)", (unsigned long long)(c ? c->parent : in->ino));
    if (c)
        buf_printf(out, "/%s", c->name);
}

void dropped_note(const struct handle *h, const char *why)
{
    struct buf path = {0};
    char comm[16];

    atomic_fetch_add(&h->fs->dropped_writes, 1);
    dropped_path(h->fs, h->in, &path);
    proc_comm(h->tgid, comm);
    log_warn("commit", "writes to \"%s\" by uid %u pid %d (%s) are dropped: %s", buf_cstr(&path),
             h->uid, (int)h->tgid, comm, why);
    buf_fini(&path);
}
