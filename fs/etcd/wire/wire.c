/* The transport as a whole: its life, and what concerns all of its calls. */
#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#include "fs/etcd/wire/wire_parts.h"

int wire_make(struct api_server *server, struct buf *why)
{
    struct api_wire *wire = server->wire = calloc(1, sizeof *wire);
    int err;

    if (!wire)
        return QE_NOMEM;
    wire->server = server;
    wire->ready_end = &wire->ready;
    limits_init(wire);
    err = listeners_resolve(wire, why);
    return err ? err : http2_setup(wire);
}

void wire_destroy(struct api_wire *wire)
{
    if (!wire)
        return;
    assert(!wire->stats.connections && !wire->stats.calls && !wire->request_bytes);
    free(wire->listeners);
    tls_server_close(wire->tls);
    http2_setup_free(wire);
    routes_free(wire);
    buf_fini(&wire->out);
    buf_fini(&wire->sealed);
    buf_fini(&wire->message);
    free(wire);
}

bool wire_has_work(const struct api_wire *wire)
{
    return wire->ready || wire->dirty;
}

bool wire_idle(const struct api_wire *wire)
{
    return !wire->n_served && !wire->n_at_gate;
}

void wire_stats(const struct api_wire *wire, struct api_stats *out)
{
    *out = wire->stats;
    out->request_bytes = (int64_t)wire->request_bytes;
    out->unsent_bytes = (int64_t)wire->unsent;
}

static void each_conn(struct api_wire *wire, void (*visit)(struct wire_conn *conn))
{
    struct wire_conn *conn;

    DL_FOREACH(wire->admitted, conn)
        visit(conn);
    DL_FOREACH(wire->strangers, conn)
        visit(conn);
}

static void review(struct wire_conn *conn)
{
    struct rpc_call *call;

    DL_FOREACH(conn->calls, call) {
        if (!call->ended)
            gate_review(call);
        if (!call->ended && call->held)
            call_wake(call);
    }
}

void wire_review(struct api_wire *wire)
{
    each_conn(wire, review);
}

static void abort_for_stop(struct rpc_call *call)
{
    call_abort(call, RPC_UNAVAILABLE, call_may_have_written(call) ? TEXT_TIMED_OUT : TEXT_STOPPED);
}

static void abort_calls(struct wire_conn *conn)
{
    struct rpc_call *call;

    DL_FOREACH(conn->calls, call)
        abort_for_stop(call);
}

/* A queue of long reads or of logins must not prolong the stop. */
static void stop_deadline_passed(struct api_timer *timer)
{
    each_conn(API_OWNER(timer, struct api_wire, stop_deadline), abort_calls);
}

/* Only methods that may wait for ever, as for a lock, need the callback `canceled`. */
static bool ends_by_itself(const struct rpc_call *call)
{
    return call_may_have_written(call) && !call->method->canceled;
}

static void end_calls(struct wire_conn *conn)
{
    struct rpc_call *call;

    DL_FOREACH(conn->calls, call)
        if (!ends_by_itself(call))
            abort_for_stop(call);
    if (conn->protocol && conn->protocol->goodbye && !conn->dead)
        conn->protocol->goodbye(conn);
}

void wire_end_calls(struct api_wire *wire)
{
    wire_stop_listening(wire);
    wire->closing = true;
    each_conn(wire, end_calls);
    wire->stop_deadline.fire = stop_deadline_passed;
    api_timer_start(wire->server->loop, &wire->stop_deadline, wire->server->opt->timeout_ms);
    wire_attend(wire);
}

void wire_hang_up(struct api_wire *wire)
{
    assert(wire->closing && wire_idle(wire));
    api_timer_stop(wire->server->loop, &wire->stop_deadline);
    while (wire_has_work(wire)) { /* nothing is read any more, so this ends */
        wire_attend(wire);
        wire_flush(wire);
    }
    each_conn(wire, conn_kill);
    wire_flush(wire);
    wire_attend(wire);
}
