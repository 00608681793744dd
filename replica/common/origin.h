/* What an unfinished file was before its writer began, as far as that is known without the history.
 * It tells a reader nothing that the file does not show now. */
#ifndef QFS_REPLICA_COMMON_ORIGIN_H
#define QFS_REPLICA_COMMON_ORIGIN_H

#include <stdint.h>

/* These numbers are sent and stored. */
enum origin_kind {
    ORIGIN_UNKNOWN = 0,
    ORIGIN_NONE = 1,   /* the writer has created the file */
    ORIGIN_PREFIX = 2, /* it has only appended */
};

struct origin {
    uint32_t kind; /* enum origin_kind */
    uint64_t size; /* of the prefix */
};

#endif
