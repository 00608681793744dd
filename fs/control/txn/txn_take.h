/* Takes what the unpacker tells of an archive into a transaction. Private to fs/control/txn. */
#ifndef QFS_FS_CONTROL_TXN_TAKE_H
#define QFS_FS_CONTROL_TXN_TAKE_H

#include "fs/control/tar/unpack.h"
#include "fs/control/txn/txn.h"

struct txn_take { /* an archive under way; zeros at first, but for `who` */
    const struct perm *who;
    /* A file whose content is coming: its record, with what follows it, and the content so far. */
    struct buf header, content;
    /* The directory of the entry before, which has been checked. */
    struct buf dir_path;
    uint64_t dir; /* 0: none */
    struct buf dirs;
};

enum { TAKE_WAIT = -1 }; /* no QE_* */
/* Takes a record. `bytes` are the r->len bytes that follow it. 0; TAKE_WAIT: there is no inode
 * number now, and the record is to be taken again; QE_* with a sentence, or nothing, in `why`: the
 * transaction shows a part of the archive only. */
int txn_take(struct txn_take *k, struct txn *t, const struct unpack_record *r, const uint8_t *bytes, struct buf *why);
void txn_take_fini(struct txn_take *k);

#endif
