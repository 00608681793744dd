/* The records in which txn_take.h gets the entries of an archive or of a request. */
#ifndef QFS_FS_SERVICE_TXN_RECORD_H
#define QFS_FS_SERVICE_TXN_RECORD_H

#include <stdint.h>

enum { UNPACK_OWNER_SIZE = 64 };
#define UNPACK_NO_ID UINT32_MAX /* as for chown(2): the owner, or the group, stays */

enum unpack_kind {
    UNPACK_ENTRY = 1, /* the next entry; the path, the target of a link, and xattrs follow.
                       * Each xattr: two uint32_t with the lengths of name and value, then these */
    UNPACK_DATA,      /* bytes of its content */
    UNPACK_DONE,      /* the content is complete */
    UNPACK_MORE,      /* the next bytes of the archive are wanted */
    UNPACK_END,       /* the archive is complete; `size` of its bytes were part of it */
    UNPACK_FAILED,    /* a sentence follows */
};

struct unpack_record {
    uint32_t kind; /* enum unpack_kind */
    uint32_t mode; /* with the S_IFMT bits; 0: a hard link */
    uint32_t uid, gid;
    int64_t mtime_ns;
    int64_t size; /* of the content; DATA: where the bytes belong */
    uint32_t path_len, target_len;
    uint32_t len;                                           /* of all that follows */
    char user[UNPACK_OWNER_SIZE], group[UNPACK_OWNER_SIZE]; /* names for uid and gid; "": none */
};

#endif
