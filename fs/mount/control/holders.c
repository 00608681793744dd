/* The files that show locks. A worker makes the text of .quorum/holders, since there may be
 * 200,000. Only the loop knows the numbers in locked-inodes, which root reads at a stop. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "fs/mount/control/tree.h"
#include "fs/mount/file/inode.h"
#include "fs/mount/wait/work.h"

static int make_text(struct fs *fs, struct store_reader *reader, void *data)
{
    struct control_opening *o = data;

    return control__read_holders(fs->replica, reader, &o->who, control__until_stop(fs), &o->shown);
}

void control__open_holders(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    control__reply_for_caller(req, node, fi, make_text, &(struct buf){0});
}

struct inode_listing {
    struct fs *fs;
    struct buf *out;
    int err;
};

static void append_number(struct inode_listing *listing, uint64_t number)
{
    if (!listing->err)
        listing->err = buf_printf(listing->out, "%" PRIu64 "\n", number);
}

/* A descriptor that was opened by an alias of the file (file/inode.h) shows another number. */
static void append_file(struct inode_listing *listing, uint64_t ino)
{
    const struct inode *real = inode_find(listing->fs, ino);

    append_number(listing, ino);
    for (const struct inode *in = real ? real->next_alias : NULL; in; in = in->next_alias)
        append_number(listing, in->node);
}

static bool append_lock(void *data, const struct store_lock *lock)
{
    struct inode_listing *listing = data;
    char name[STORE_LOCK_NAME_MAX + 1];

    if (lock->member != listing->fs->member)
        return true;
    if (lock->class == STORE_LOCK_NAMED) {
        store_lock_name(lock, name);
        append_number(listing, control__lock_node(name));
    } else {
        append_file(listing, lock->ino);
    }
    return !listing->err;
}

int control__read_locked_inodes(struct fs *fs, uid_t uid, struct buf *out)
{
    struct inode_listing listing = {.fs = fs, .out = out};
    const int err = store_locks(fs->reader, 0, append_lock, &listing);

    (void)uid;
    return err ? err : listing.err;
}
