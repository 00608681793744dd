#include "fs/host/kernel.h"

#include <assert.h>

static _Thread_local bool is_loop;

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

void kernel_drop_file(struct fs *fs, fuse_ino_t node)
{
    assert(!kernel_is_loop());
    fuse_lowlevel_notify_inval_inode(fs->se, node, 0, 0);
}

void kernel_raise_size(struct fs *fs, fuse_ino_t node, int64_t size, uint8_t byte)
{
    struct fuse_bufvec last = FUSE_BUFVEC_INIT(1);

    last.buf[0].mem = &byte;
    if (size > 0)
        fuse_lowlevel_notify_store(fs->se, node, size - 1, &last, 0);
}

void kernel_drop_name(struct fs *fs, fuse_ino_t dir, const char *name, size_t len)
{
    assert(!kernel_is_loop());
    fuse_lowlevel_notify_inval_entry(fs->se, dir, name, len);
}
