/* Leader and Observe: who leads an election (queue.h), once or from now on. */
#include "fs/etcd/keys/encode.h"
#include "fs/etcd/keys/queue.h"

struct observer {
    struct queue_call q;
    bool follows;
    int64_t told_create, told_rev; /* the revisions of the key that was sent last */
    bool stalled;                  /* it goes on when its client has read that */
};

static void look(struct task *task);

static void look_soon(struct task *task)
{
    task_read_short(task, look);
}

/* The leader as of task->rev, or as of the newest revision, which task->rev becomes. `out` stays
 * empty if there is none, or if the client knows it. QE_AGAIN: it will look again. */
static int read_leader(struct observer *o, struct encoder *out)
{
    struct task *task = &o->q.task;
    struct store_reader *reader = task->server->reader;
    struct store_kv_span span;
    struct store_kv leader;
    int err = keys_read_begin(reader, &span);

    if (err)
        return err;
    if (task->rev < span.kept)
        task->rev = span.rev;
    err = queue_find(&o->q, &span, &task->rev, 0, &leader, look);
    if (!err && leader.seq &&
        (leader.create_rev != o->told_create || leader.mod_rev != o->told_rev)) {
        o->told_create = leader.create_rev;
        o->told_rev = leader.mod_rev;
        encode_header(out, task->server, task->rev);
        encode_kv(out, 2, &leader, reader);
    }
    store_read_end(reader);
    return err ? err : out->err;
}

static void await_next(struct observer *o)
{
    struct queue_call *q = &o->q;

    o->stalled = !stream_has_room(q->task.call);
    if (!o->stalled)
        queue_await(q, queue_range(q), q->task.rev, look_soon);
}

static void look(struct task *task)
{
    struct observer *o = (struct observer *)task;
    struct encoder e = {0};
    int err = rpc_is_canceled(task->call) ? QE_INTR : task->err;

    if (!err)
        err = read_leader(o, &e);
    if (err == QE_AGAIN)
        return;
    keys_spend(task->server, 1 + (int64_t)(e.bytes.len / BYTES_A_ROW));
    if (!err && !o->follows && e.bytes.len == 0)
        err = KEYS_NOBODY_LEADS;
    if (err || !o->follows) {
        queue_finish(&o->q, err, &e.bytes);
    } else {
        if (e.bytes.len)
            rpc_send_encoded(task->call, &e.bytes);
        await_next(o);
    }
    buf_fini(&e.bytes);
}

static void look_newest(struct task *task)
{
    task->rev = 0;
    look_soon(task);
}

static void begin(struct rpc_call *call, const ProtobufCMessage *message, bool follows)
{
    struct observer *o =
        queue_for_call(call, sizeof *o, ((const Etcdserverpb__LeaderRequest *)message)->name);

    if (!o)
        return;
    o->follows = follows;
    task_await_newest(&o->q.task, look_newest);
}

static void call_leader(struct rpc_call *call, const ProtobufCMessage *message)
{
    begin(call, message, false);
}

static void call_observe(struct rpc_call *call, const ProtobufCMessage *message)
{
    begin(call, message, true);
}

static void on_drained(struct rpc_call *call)
{
    struct observer *o = rpc_data(call);

    if (o->stalled)
        await_next(o);
}

static void on_canceled(struct rpc_call *call)
{
    struct observer *o = rpc_data(call);

    if (o->stalled)
        queue_finish(&o->q, QE_INTR, NULL);
    else
        queue_on_canceled(call);
}

const struct rpc_method observe_methods[] = {
    {"/v3electionpb.Election/Leader",
     {"election/leader"},
     MESSAGES(leader),
     .message = call_leader},
    {"/v3electionpb.Election/Observe",
     {"election/observe"},
     MESSAGES(leader),
     RPC_STREAMS_OUT | RPC_UNCOUNTED,
     call_observe,
     .drained = on_drained,
     .canceled = on_canceled},
    {0},
};
