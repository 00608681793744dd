/* The queue of a lock or an election, as clientv3's recipes keep it.
 *
 * Each contender has the key NAME/LEASE. The one whose key was created first holds the lock, or
 * leads. So the services Lock and Election and clients that run those recipes exclude each other.
 */
#ifndef QFS_FS_ETCD_KEYS_QUEUE_H
#define QFS_FS_ETCD_KEYS_QUEUE_H

#include "fs/etcd/keys/roster.h"
#include "fs/etcd/keys/watchers.h"

struct queue_call {
    struct task task;
    struct buf prefix, end; /* the range of the queue */
    struct buf key;         /* the caller's own */
    struct buf found;       /* the key that queue_find has found */
    struct roster *roster;  /* counted */
    struct roster_search search;
    int64_t asked_rev; /* the newest revision when queue_find was first asked; 0: it has answered */
    struct watcher watcher;
    task_cb woken;
};

/* As task_for_call, for a struct that begins with a queue_call. */
void *queue_for_call(struct rpc_call *call, size_t size, ProtobufCBinaryData name);
/* Ends the call with an error, or with `answer`, which may be NULL for a header alone. Frees `q`.
 */
void queue_finish(struct queue_call *q, int err, struct buf *answer);

struct store_range queue_range(const struct queue_call *q);

/* Within a transaction: the first key of the queue, or, with `before`, a key that was created
 * before that revision; as a rule the last such one. Its key is q->found. out->seq 0: there is
 * none.
 *
 * The answer is as of `*rev`, which a long queue moves on. QE_AGAIN: the queue is long, and the
 * task will go on with `again`, which has to ask once more. */
int queue_find(struct queue_call *q, const struct store_kv_span *span, int64_t *rev, int64_t before,
               struct store_kv *out, task_cb again);
/* Within a transaction: a key of the queue that was created shortly before `create_rev`, and is
 * still there. It reads few rows, so out->seq 0 does not mean that there is none. */
int queue_find_recent(struct queue_call *q, const struct store_kv_span *span, int64_t create_rev,
                      struct store_kv *out);
/* Goes on at the first event of the range after `rev`, whose revision is task.rev then. That is 0
 * if the events are not known any more, or if the call was canceled. */
void queue_await(struct queue_call *q, struct store_range range, int64_t rev, task_cb woken);
void queue_on_canceled(struct rpc_call *call);

/* Submits a transaction: if `key` was created at `create_rev` (0: it is not there), `then_step`.
 * `else_steps` may be NULL; else it is one encoded step or transaction. */
void queue_submit_if(struct queue_call *q, struct store_bytes key, int64_t create_rev,
                     const struct store_step *then_step, const struct buf *else_steps,
                     task_cb then);

#endif
