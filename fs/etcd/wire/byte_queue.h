/* Bytes that wait to be sent. Short pieces are copied together, and long buffers are taken over.
 * {0} is an empty queue. */
#ifndef QFS_FS_ETCD_WIRE_BYTE_QUEUE_H
#define QFS_FS_ETCD_WIRE_BYTE_QUEUE_H

#include "store/base/buf.h"

struct byte_queue {
    struct byte_queue_piece *first, *last;
    size_t len;
};

/* Appends so many bytes, which the caller fills in. NULL: out of memory. */
uint8_t *byte_queue_extend(struct byte_queue *queue, size_t len);
/* These two return false if they are out of memory. `bytes` is empty afterwards in any case. */
bool byte_queue_append(struct byte_queue *queue, const void *data, size_t len);
bool byte_queue_adopt(struct byte_queue *queue, struct buf *bytes);
/* Moves all of `more` to the end. */
void byte_queue_join(struct byte_queue *queue, struct byte_queue *more);
/* Takes so many bytes from the front. `to` gets them, or is NULL. */
void byte_queue_take(struct byte_queue *queue, size_t len, uint8_t *to);

#endif
