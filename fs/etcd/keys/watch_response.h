/* The responses of a watch stream. */
#ifndef QFS_FS_ETCD_KEYS_WATCH_RESPONSE_H
#define QFS_FS_ETCD_KEYS_WATCH_RESPONSE_H

#include "fs/etcd/keys/keys_parts.h"

struct watch_response {
    int64_t rev, id;
    bool created, canceled;
    int64_t compact_revision;
    const char *reason;
    bool in_fragments;         /* it is cut into messages of about LOOP_BYTES */
    struct store_bytes events; /* as encode_event writes them */
};

/* After an error the stream has a gap, and has to end. */
int watch_response_send(struct rpc_call *call, const struct watch_response *response);
/* The same by a worker. It takes `events`, which stand for those of `response`. */
int watch_response_send_long(struct rpc_call *call, const struct watch_response *response,
                             struct buf *events);

#endif
