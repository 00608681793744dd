/* Bytes that wait to be sent. Short pieces are copied together, and long buffers are taken over.
 * {0} is an empty queue. */
#ifndef QFS_FS_ETCD_WIRE_QUEUE_H
#define QFS_FS_ETCD_WIRE_QUEUE_H

#include <stdbool.h>

#include "store/base/buf.h"

struct queue {
    struct queue_piece *first, *last;
    size_t len;
};

/* Appends so many bytes, which the caller fills in. NULL: out of memory. */
uint8_t *queue_extend(struct queue *queue, size_t len);
/* These two return false if they are out of memory. `bytes` is empty afterwards in any case. */
bool queue_append(struct queue *queue, const void *data, size_t len);
bool queue_adopt(struct queue *queue, struct buf *bytes);
/* Moves all of `more` to the end. */
void queue_join(struct queue *queue, struct queue *more);
/* Takes so many bytes from the front. `to` gets them, or is NULL. */
void queue_take(struct queue *queue, size_t len, uint8_t *to);

#endif
