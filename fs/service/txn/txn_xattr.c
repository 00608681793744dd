/* Extended attributes in tree/ of a transaction: those of the picture, and over them the changed
 * ones, which stand in the node of the inode. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "fs/service/txn/txn.h"
#include "store/base/clock.h"

/* NULL: the transaction has neither set nor removed it. */
static struct txn_xattr *xattr_changed(const struct txn_node *n, const char *name)
{
    struct txn_xattr *x = NULL;

    if (n)
        HASH_FIND_STR(n->xattrs_by_name, name, x);
    return x;
}

/* Appends the value. Does not record. */
static int xattr_now(struct txn *t, uint64_t ino, const char *name, struct buf *out)
{
    const struct txn_node *n = txn_node_find(t, ino);
    const struct txn_xattr *x = xattr_changed(n, name);

    if (x)
        return x->removed ? QE_NODATA : buf_append(out, x->value.data, x->value.len);
    return n && n->fresh ? QE_NODATA : store_getxattr(t->reader, t->rev, ino, name, strlen(name), out);
}

int txn_getxattr(struct txn *t, uint64_t ino, const char *name, struct buf *out)
{
    const struct txn_node *n = txn_node_find(t, ino);
    int err = n && n->fresh ? 0 : txn_read_inode(t, ino);

    return err ? err : xattr_now(t, ino, name, out);
}

int txn_listxattr(struct txn *t, uint64_t ino, struct buf *out)
{
    struct txn_node *n = txn_node_find(t, ino);
    struct buf base = {0};
    int err = n && n->fresh ? 0 : txn_read_inode(t, ino);

    if (!err && (!n || !n->fresh))
        err = store_listxattr(t->reader, t->rev, ino, &base);
    for (size_t at = 0; !err && at < base.len;) {
        const char *name = (const char *)base.data + at;

        if (!xattr_changed(n, name))
            err = buf_append(out, name, strlen(name) + 1);
        at += strlen(name) + 1;
    }
    for (const struct txn_xattr *x = n ? n->xattrs : NULL; !err && x; x = x->next)
        if (!x->removed)
            err = buf_append(out, x->name, strlen(x->name) + 1);
    buf_fini(&base);
    return err;
}

static bool count_xattrs(void *data, const struct store_whole *e)
{
    struct txn_node *n = data;
    struct store_xattr x;

    for (size_t pos = 0; store_xattr_next(e->xattrs, &pos, &x);)
        n->xattr_bytes += x.name.len + x.value.len;
    return false;
}

/* Sets n->xattr_bytes, unless an earlier change has. */
static int know_size(struct txn *t, struct txn_node *n)
{
    if (n->xattrs || n->fresh)
        return 0;
    n->xattr_bytes = 0;
    return store_whole(t->reader, t->rev, n->ino, count_xattrs, n);
}

/* `value` NULL: removes the xattr. `old`: its value before; NULL: it was not set. */
static int xattr_put(struct txn *t, struct txn_node *n, const char *name, const struct store_bytes *value, const struct buf *old)
{
    struct txn_xattr *x = xattr_changed(n, name);

    if (!x) {
        x = calloc(1, sizeof *x + strlen(name) + 1);
        if (!x)
            return QE_NOMEM;
        strcpy(x->name, name);
        HASH_ADD_STR(n->xattrs_by_name, name, x);
        if (!x->hh.tbl) {
            free(x);
            return QE_NOMEM;
        }
        x->there = old != NULL;
        x->old_len = old ? old->len : 0;
        x->next = n->xattrs;
        n->xattrs = x;
        t->n_counted++;
        t->bytes += TXN_OP_COST + strlen(name);
    }
    x->removed = !value;
    assert(t->bytes >= x->value.len);
    t->bytes -= x->value.len;
    buf_clear(&x->value);
    if (!value)
        return 0;
    t->bytes += value->len;
    return buf_append(&x->value, value->data, value->len);
}

int txn_setxattr(struct txn *t, uint64_t ino, const char *name, const struct store_bytes *value, uint32_t flags)
{
    struct buf old = {0};
    struct txn_node *n;
    size_t after = 0;
    int err = txn_admit(t, TXN_OP_COST + STORE_NAME_MAX + (value ? value->len : 0), 1), there;

    if (!err) {
        err = txn_node_get(t, ino, &n);
        if (err == QE_STALE && n)
            err = 0; /* removed but still open: the commit leaves the xattr out */
    }
    if (!err && store_ino_kind(ino) == STORE_SYMLINK)
        err = QE_PERM;
    if (!err && value && value->len > STORE_XATTR_VALUE_MAX)
        err = QE_NOSPC;
    if (err)
        return err;
    there = txn_getxattr(t, ino, name, &old);
    if (there && there != QE_NODATA)
        err = there;
    else if (value && !there && flags == STORE_XATTR_CREATE)
        err = QE_EXIST;
    else if (there && (!value || flags == STORE_XATTR_REPLACE))
        err = QE_NODATA;
    else
        err = know_size(t, n);
    if (!err)
        after = n->xattr_bytes - (there ? 0 : strlen(name) + old.len) + (value ? strlen(name) + value->len : 0);
    if (!err && value && after > STORE_XATTR_TOTAL_MAX)
        err = QE_NOSPC;
    if (!err) {
        n->xattr_bytes = after;
        n->attr.ctime_ns = clock_realtime_ns();
        err = xattr_put(t, n, name, value, there ? NULL : &old);
    }
    buf_fini(&old);
    return err;
}
