#include "fs/mount/host/kernel.h"

#include <assert.h>

static thread_local bool is_loop;

void kernel_loop_begins(void)
{
    is_loop = true;
}

bool kernel_is_loop(void)
{
    return is_loop;
}

void kernel_drop_attributes(struct fs *fs, fuse_ino_t node)
{
    fuse_lowlevel_notify_inval_inode(fs->se, node, -1, 0); /* an offset below 0: no pages */
}

bool kernel_knows(struct fs *fs, fuse_ino_t node)
{
    return fuse_lowlevel_notify_inval_inode(fs->se, node, -1, 0) == 0;
}

bool kernel_let_go(struct fs *fs)
{
    return atomic_compare_exchange_strong(&fs->n_telling, &(int){0}, -1);
}

static bool begin_telling(struct fs *fs)
{
    int n = atomic_load(&fs->n_telling);

    while (n >= 0 && !atomic_compare_exchange_weak(&fs->n_telling, &n, n + 1))
        ;
    return n >= 0;
}

bool kernel_drop_file(struct fs *fs, fuse_ino_t node)
{
    assert(!kernel_is_loop());
    if (!begin_telling(fs))
        return false;
    fuse_lowlevel_notify_inval_inode(fs->se, node, 0, 0);
    atomic_fetch_sub(&fs->n_telling, 1);
    return true;
}

void kernel_raise_size(struct fs *fs, fuse_ino_t node, int64_t size, uint8_t byte)
{
    struct fuse_bufvec last = FUSE_BUFVEC_INIT(1);

    last.buf[0].mem = &byte;
    if (size <= 0 || !begin_telling(fs))
        return;
    fuse_lowlevel_notify_store(fs->se, node, size - 1, &last, 0);
    atomic_fetch_sub(&fs->n_telling, 1);
}

void kernel_drop_name(struct fs *fs, fuse_ino_t dir, const char *name, size_t len)
{
    assert(!kernel_is_loop());
    if (!begin_telling(fs))
        return;
    fuse_lowlevel_notify_inval_entry(fs->se, dir, name, len);
    atomic_fetch_sub(&fs->n_telling, 1);
}
