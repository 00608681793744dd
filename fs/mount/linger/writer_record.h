/* The record of a writer (writers.h), which other releases read.
 *
 * It is a sequence of 64-bit numbers and of byte strings, each string behind its length. A change
 * of that sequence, or of the values of an enum in it, needs a new WRITER_RECORD_VERSION. But
 * numbers may be added at the end, where older releases do not look. */
#ifndef QFS_FS_WRITER_RECORD_H
#define QFS_FS_WRITER_RECORD_H

#include "fs/mount/file/key_name.h"

enum { WRITER_RECORD_VERSION = 2 };

struct writer_record {
    uint64_t fh;
    uint64_t holder_fh; /* of the open file under whose lock it writes; or 0 */
    bool needs_locks;   /* it has uncommitted writes, and its job holds a lock on any file */
    uint64_t ino, lease;

    /* As in struct handle. */
    int64_t opened_ns, told_end;
    bool own_trunc, apart, makes, flushed, left;
    struct draft draft;          /* only what concerns the next commit, and its gap */
    struct section_part section; /* only begun_ns and the lineage */

    struct creation creation; /* of a new file; else its parent is 0 */
    struct key_name key;      /* with `lease` */
};

/* Appends it to `out`. It may borrow its lists, and stays as it is. 0 or QE_NOMEM. */
int writer_record_encode(struct writer_record *r, struct buf *out);
/* 0, QE_NOMEM or QE_CORRUPT. In each case `out` owns its lists, until writer_record_fini. */
int writer_record_decode(const struct buf *bytes, struct writer_record *out);
void writer_record_fini(struct writer_record *r);

#endif
