/* The stream LeaseKeepAlive. Its renewals run side by side, and are answered in order. */
#include <stdlib.h>

#include "fs/etcd/keys/encode.h"
#include "fs/etcd/keys/keys_parts.h"
#include "store/base/units.h"

enum { RENEWALS_MAX = 1024 }; /* of a stream at once; further requests wait in its socket */

struct renewal {
    struct task task; /* without a call, which may end first */
    struct renewals *stream;
    int64_t number, ttl_s;
    bool done;
    struct renewal *next;
};

struct renewals {
    struct rpc_call *call; /* NULL: it has ended */
    struct renewal *first, *last;
    size_t n;
    bool input_ended;
};

static void end_call(struct renewals *s, int err)
{
    if (err)
        rpc_fail(s->call, err);
    else
        rpc_finish(s->call, RPC_OK, NULL);
    s->call = NULL;
}

/* A lease that is gone has the TTL 0. Without a quorum that is not known, and the stream fails. */
static void respond(struct renewals *s, const struct renewal *r)
{
    const bool gone = r->task.err == QE_NOENT || r->task.err == QE_NODATA;
    struct encoder e = {.err = gone ? 0 : r->task.err};

    encode_header(&e, r->task.server, keys_revision(r->task.server));
    encode_number(&e, 2, r->number);
    encode_number(&e, 3, gone ? 0 : r->ttl_s);
    if (e.err)
        end_call(s, e.err);
    else
        rpc_send_encoded(s->call, &e.bytes);
    buf_fini(&e.bytes);
}

/* It may free the stream. */
static void advance(struct renewals *s)
{
    while (s->first && s->first->done) {
        struct renewal *r = s->first;

        s->first = r->next;
        s->n--;
        if (s->call)
            respond(s, r);
        free(r);
    }
    if (s->call && s->input_ended && !s->first)
        end_call(s, 0);
    if (s->call)
        rpc_pause(s->call, s->n >= RENEWALS_MAX || rpc_unsent(s->call) >= SMALL_BYTES);
    else if (!s->first)
        free(s);
}

static void renewed(struct task *task)
{
    struct renewal *r = (struct renewal *)task;

    r->done = true;
    advance(r->stream);
}

/* QE_NODATA: this member does not know the lease. */
static int renew(struct renewal *r)
{
    struct task *task = &r->task;
    struct store_lease lease;
    int err = r->stream->call ? lease_find(task->server, r->number, &lease, &task->rev) : QE_INTR;

    if (err)
        return err;
    if (!lease_is_of(&lease, api_client(r->stream->call)))
        return QE_ACCES;
    r->ttl_s = lease.ttl_ns / SECOND;
    replica_lease_renew(task->server->replica, task_quick_request(task, renewed), lease.id);
    return 0;
}

static void renew_newest(struct task *task)
{
    const int err = task->err ? task->err : renew((struct renewal *)task);

    if (err)
        task_resume(task, err, renewed);
}

static void add_renewal(struct renewals *s, int64_t number)
{
    struct renewal *r = calloc(1, sizeof *r);
    int err;

    if (!r) {
        end_call(s, QE_NOMEM);
        return;
    }
    *r = (struct renewal){.task.server = rpc_server(s->call), .stream = s, .number = number};
    *(s->first ? &s->last->next : &s->first) = r;
    s->last = r;
    s->n++;
    err = renew(r);
    if (err == QE_NODATA) /* it may have been granted through another member a moment ago */
        task_await_newest(&r->task, renew_newest);
    else if (err)
        task_resume(&r->task, err, renewed);
}

static void on_message(struct rpc_call *call, const ProtobufCMessage *message)
{
    struct renewals *s = rpc_data(call);

    if (!s && !(s = calloc(1, sizeof *s))) {
        rpc_fail(call, QE_NOMEM);
        return;
    }
    s->call = call;
    rpc_set_data(call, s);
    add_renewal(s, ((const Etcdserverpb__LeaseKeepAliveRequest *)message)->id);
    advance(s);
}

static void on_input_ended(struct rpc_call *call)
{
    struct renewals *s = rpc_data(call);

    s->input_ended = true;
    advance(s);
}

static void on_drained(struct rpc_call *call)
{
    advance(rpc_data(call));
}

static void on_canceled(struct rpc_call *call)
{
    struct renewals *s = rpc_data(call);

    end_call(s, QE_INTR);
    advance(s);
}

const struct rpc_method keepalive_methods[] = {
    {"/etcdserverpb.Lease/LeaseKeepAlive",
     {"lease/keepalive"},
     MESSAGES(lease_keep_alive),
     RPC_STREAMS_IN | RPC_STREAMS_OUT | RPC_UNCOUNTED | RPC_URGENT,
     on_message,
     on_input_ended,
     on_drained,
     on_canceled},
    {0},
};
