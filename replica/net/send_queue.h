/* send_queue: the frames that wait for one connection.
 *
 * Bytes that the kernel has taken leave in their order, which can take a minute on a slow link. A
 * renewal of a lease must not wait that long. So frames wait here, and the kernel gets only a
 * little at a time. An urgent frame passes all that wait. It can also pass the rest of a large
 * frame, because that is sent in fragments (frame.h). Other frames keep their order.
 *
 * Greetings and what guests get are sent at once. Raft loop only. */
#ifndef QFS_REPLICA_SEND_QUEUE_H
#define QFS_REPLICA_SEND_QUEUE_H

#include "replica/net/frame.h"
#include "replica/net/peer.pb-c.h"
#include "replica/net/wire.h"

struct send_queue {
    struct wire *wire;
    bool uses_fragments;
    bool has_failed;              /* a frame could not be written */
    struct queued_frame *waiting; /* owned; the oldest comes first */
    size_t waiting_bytes;         /* of those, and not yet given to the wire */
};

struct send_request {
    enum frame_type type;
    const ProtobufCMessage *head;
    const uv_buf_t *payload;
    unsigned n_payload;
    bool is_lent; /* the payload stays where it is until `done`; else it is copied */
    bool is_urgent;
    void (*done)(void *data, int err); /* as the callback of wire_write; may be NULL */
    void *data;
};

/* The greeting is over. */
void send_queue_use_fragments(struct send_queue *q);
/* `done` is called exactly once, later, if and only if this returns 0. QE_2BIG, QE_NOMEM, QE_IO. */
int send_queue_add(struct send_queue *q, const struct send_request *request);
/* The wire has been closed: the frames that still wait end with QE_CANCELED. */
void send_queue_fini(struct send_queue *q);

#endif
