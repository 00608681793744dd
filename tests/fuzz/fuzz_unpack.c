/* What the unpacker answers, as if it had been taken over: records are taken into a transaction, or refused, and nothing is read or
 * written beside them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/mount/control/state.h"
#include "fs/mount/control/tar/unpack.h"
#include "fs/mount/control/txn/txn.h"
#include "fs/service/txn/txn_take.h"
#include "tests/fuzz/fuzz.h"

enum { MAX_VALUE = 1 << 20 };

static size_t put(uint8_t *out, size_t at, size_t max, struct unpack_record r, const char *path, const char *rest, size_t rest_len)
{
    const size_t path_len = strlen(path);

    r.path_len = (uint32_t)path_len;
    r.len = r.path_len + (uint32_t)rest_len;
    if (r.kind != UNPACK_ENTRY)
        r.path_len = 0;
    if (at + sizeof r + r.len >= max) /* there is a NUL for a moment */
        return at;
    memcpy(out + at, &r, sizeof r);
    snprintf((char *)out + at + sizeof r, path_len + 1, "%s", path);
    if (rest_len)
        memcpy(out + at + sizeof r + path_len, rest, rest_len);
    return at + sizeof r + r.len;
}

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    static const char xattr[] = {6, 0, 0, 0, 1, 0, 0, 0, 'u', 's', 'e', 'r', '.', 'a', 'v'};
    size_t n = 0;

    if (i > 2)
        return 0;
    n = put(out, n, max, (struct unpack_record){.kind = UNPACK_ENTRY, .mode = S_IFDIR | 0755}, "./d/", NULL, 0);
    n = put(out, n, max, (struct unpack_record){.kind = UNPACK_ENTRY, .mode = S_IFREG | 0644, .size = 10}, "d/f", xattr, i == 1 ? sizeof xattr : 0);
    n = put(out, n, max, (struct unpack_record){.kind = UNPACK_DATA, .size = 2}, "12345", NULL, 0);
    n = put(out, n, max, (struct unpack_record){.kind = UNPACK_DONE}, "", NULL, 0);
    n = put(out, n, max, (struct unpack_record){.kind = UNPACK_ENTRY, .mode = S_IFLNK | 0777, .target_len = 1}, "d/l", "f", 1);
    return i == 2 ? put(out, n, max, (struct unpack_record){.kind = UNPACK_END}, "", NULL, 0) : n;
}

/* ---- A store in which there is only the root, and a member that has inode numbers ---- */

int __wrap_store_getattr(struct store_reader *r, int64_t at, uint64_t ino, struct store_attr *out);
int __wrap_store_getattr(struct store_reader *r, int64_t at, uint64_t ino, struct store_attr *out)
{
    (void)r, (void)at;
    *out = (struct store_attr){.ino = ino, .mode = S_IFDIR | 0755, .nlink = 2};
    return ino == STORE_ROOT_INO ? 0 : QE_NOENT;
}

int __wrap_store_lookup(struct store_reader *r, int64_t at, uint64_t parent, const void *name, size_t len, struct store_attr *out);
int __wrap_store_lookup(struct store_reader *r, int64_t at, uint64_t parent, const void *name, size_t len, struct store_attr *out)
{
    (void)r, (void)at, (void)parent, (void)out;
    if (len == 0 || len > STORE_NAME_MAX || memchr(name, '/', len))
        abort();
    return QE_NOENT;
}

void __wrap_replica_glance(struct replica *r, struct store_glance *out);
void __wrap_replica_glance(struct replica *r, struct store_glance *out)
{
    (void)r;
    *out = (struct store_glance){.rev = 1, .max_value = MAX_VALUE};
}

bool __wrap_replica_has_ino(struct replica *r);
bool __wrap_replica_has_ino(struct replica *r)
{
    (void)r;
    return true;
}

uint64_t __wrap_replica_new_ino(struct replica *r, enum store_kind kind);
uint64_t __wrap_replica_new_ino(struct replica *r, enum store_kind kind)
{
    static uint64_t n = 1;

    (void)r;
    return ++n * 4 + kind;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct fs_options opt = {.mountpoint = "/mnt/q"};
    static struct control control;
    static struct fs fs = {.opt = &opt, .control = &control};
    struct txn t = {.fs = &fs, .rev = 1, .serial = 1};
    const struct perm who = {.uid = size % 2 ? 1000 : 0, .gid = 1000};
    struct txn_take take = {.w.who = &who};
    struct buf why = {0};
    struct unpack_record r;
    int err = 0;

    control.txns.all = &t;
    for (size_t at = 0; !err && size - at >= sizeof r; at += sizeof r + r.len) {
        memcpy(&r, data + at, sizeof r);
        if (r.len > size - at - sizeof r)
            break;
        err = txn_take(&take, &t, &r, data + at + sizeof r, &why);
        if (err == TAKE_WAIT || err == TAKE_PAUSE || t.bytes > TXN_BYTES_MAX)
            abort();
    }
    txn_take_fini(&take);
    txn_tree_free(&t);
    buf_fini(&why);
    return 0;
}
