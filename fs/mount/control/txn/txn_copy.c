/* link(2) in tree/ of a transaction, with the setting hard-links = copy (fs/mount/tree/link.h). */
#include <string.h>
#include <sys/stat.h>

#include "fs/mount/control/txn/txn.h"

/* `names` as txn_listxattr gives them. */
static int copy_xattrs(struct txn *t, uint64_t source, uint64_t ino, const struct buf *names)
{
    struct buf value = {0};
    int err = 0;

    for (size_t at = 0; !err && at < names->len;) {
        const char *name = (const char *)names->data + at;

        buf_clear(&value);
        err = txn_getxattr(t, source, name, &value);
        if (!err)
            err = txn_setxattr(t, ino, name, &(struct store_bytes){value.data, value.len}, 0);
        at += strlen(name) + 1;
    }
    buf_fini(&value);
    return err;
}

/* Gives a new inode all that the source has. */
static int fill(struct txn *t, const struct store_attr *from, const struct buf *content,
                uint64_t ino)
{
    const struct store_op set = {.ino = ino,
                                 .valid = STORE_ATTR_GID | STORE_ATTR_MTIME,
                                 .gid = from->gid,
                                 .mtime_ns = from->mtime_ns};
    struct buf names = {0};
    int err = txn_listxattr(t, from->ino, &names);

    if (!err && S_ISREG(from->mode) && content->len)
        err = txn_write(t, ino, content->data, content->len, 0, false, false);
    if (!err)
        err = copy_xattrs(t, from->ino, ino, &names);
    buf_fini(&names);
    return err ? err : txn_setattr(t, &set);
}

int txn_copy(struct txn *t, uint64_t source, uint64_t parent, const char *name, uint64_t *ino)
{
    struct txn_make m = {.kind = STORE_OP_CREATE};
    struct buf content = {0};
    struct store_attr from;
    int err = txn_attr(t, source, &from);

    if (err)
        return err;
    err = txn_content(t, source, &content);
    if (S_ISLNK(from.mode))
        m = (struct txn_make){.kind = STORE_OP_SYMLINK, .target = buf_cstr(&content)};
    m.mode = from.mode;
    m.uid = from.uid;
    m.gid = from.gid;
    if (!err)
        err = txn_admit(t, content.len, 1);
    if (!err)
        err = txn_make(t, parent, name, &m, ino);
    if (!err && (err = fill(t, &from, &content, *ino)))
        t->spoiled = err; /* a part of a copy must not be committed */
    buf_fini(&content);
    return err;
}
