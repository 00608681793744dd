/* Reads protobuf's wire format. protobuf-c recurses without a limit, and takes many times the size
 * of a message in memory. So a request is scanned first, and unpacked into an arena with a limit.
 */
#ifndef QFS_FS_ETCD_WIRE_UNPACK_H
#define QFS_FS_ETCD_WIRE_UNPACK_H

#include "fs/etcd/etcd.pb-c.h"

enum {
    UNPACK_TXN_DEPTH = 16,
    UNPACK_OVERHEAD_MAX = 8 << 20, /* the memory of a request, beyond its size on the wire */
};

/* Memory that is freed all at once. {0} is an empty arena. */
struct request_arena {
    struct arena_block *blocks;
    size_t bytes, limit;
    bool full;
};
void arena_clear(struct request_arena *arena);

/* The message lives in `arena`, which must be empty. QE_INVAL: it is malformed; QE_LOOP: Txns are
 * nested too deeply; QE_2BIG: it needs too much memory; QE_RANGE: a string has a NUL. */
int unpack_request(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t len,
                   struct request_arena *arena, ProtobufCMessage **out);

/* One field, as the wire has it. */
struct wire_field {
    uint32_t number;
    ProtobufCWireType type;
    uint64_t value;      /* of a varint; else the length of `data` */
    const uint8_t *data; /* NULL for a varint */
};
/* Moves `*at` on. False: what stands there is malformed, or cut off by `end`. */
bool unpack_field(const uint8_t **at, const uint8_t *end, struct wire_field *out);

#endif
