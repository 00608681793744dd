/* A task is work of a service that waits for the member, and then goes on in the server's loop. */
#ifndef QFS_FS_ETCD_TASK_H
#define QFS_FS_ETCD_TASK_H

#include "fs/etcd/base/server_internal.h"

struct task;
typedef void (*task_cb)(struct task *task);
typedef int (*task_read_cb)(struct task *task, struct store_reader *reader);

/* It stays at its address while it waits. `then` always runs, on the loop. */
struct task {
    struct api_server *server;
    struct rpc_call *call; /* whose work it is; NULL: the server's own */
    int err;               /* the result, with the next two as in replica_cb */
    int64_t rev;
    uint64_t ino;
    task_cb then;
    bool writes;   /* it waits for a command of its client */
    size_t weight; /* of that command: struct replica_share */
    int64_t keeps; /* a revision; 0: none */
    struct task *prev, *next;
    struct replica_request request;
    struct api_mail mail;
    struct api_timer pause;
    /* The rest is for its reads. */
    task_read_cb read;
    struct api_job job;
    struct task *prev_read, *next_read;
};
/* Allocates a struct of `size` zeros that begins with a task, as the data of the call. NULL: the
 * call has failed. */
void *task_for_call(struct rpc_call *call, size_t size);
/* Goes on with that result, in a later step of the loop. */
void task_resume(struct task *task, int err, task_cb then);
void task_pause(struct task *task, int64_t ms, task_cb then);
/* The request for a function of replica.h. */
struct replica_request *task_request(struct task *task, task_cb then);
/* The same for one that the member answers at once as a rule, many in a row (api_loop_expect). */
struct replica_request *task_quick_request(struct task *task, task_cb then);
/* A command of the call's client, without operations. */
struct store_command api_command(const struct rpc_call *call);
/* The same with one operation. task_submit submits such a command. */
struct store_command task_command(const struct task *task, const struct store_op *op);
void task_submit(struct task *task, const struct store_op *op, task_cb then);
void task_submit_command(struct task *task, const struct store_command *cmd, task_cb then);
/* Goes on when the store has all that was committed before now; perhaps before this returns. */
void task_await_newest(struct task *task, task_cb then);

/* ---- For a call without a task of its own ---- */

/* On the loop. `err` is the member's answer. It has to finish the call, now or later. */
typedef void (*task_call_cb)(struct rpc_call *call, const ProtobufCMessage *request, int err);

/* Returns the request to hand to the member. NULL: out of memory, and `then` has had that. */
struct replica_request *task_ask(struct rpc_call *call, const ProtobufCMessage *request,
                                 task_call_cb then);
/* Calls back, perhaps at once, when the store has all that was committed before. */
void task_ask_newest(struct rpc_call *call, const ProtobufCMessage *request, task_call_cb then);

#endif
