/* Long messages of a stream, which a worker makes and frames. What is sent meanwhile waits behind
 * them. If the call ends first, all of that is dropped, so its client sees no gap. */
#include <assert.h>
#include <stdlib.h>

#include "fs/etcd/wire/wire_parts.h"

struct call_backlog {
    struct api_job job;
    struct api_wire *wire;
    struct rpc_call *call;   /* NULL: it has ended */
    struct byte_queue later; /* what was sent after the series */
    size_t bytes;            /* of both; they count as unsent */
    /* The rest is the worker's, until it is done. */
    struct framing framing;
    struct rpc_series *series; /* owned */
    struct byte_queue made;
    bool is_whole;
};

size_t backlog_bytes(const struct call_backlog *backlog)
{
    return backlog ? backlog->bytes : 0;
}

static void make(struct api_job *job, struct store_reader *reader)
{
    struct call_backlog *b = API_OWNER(job, struct call_backlog, job);
    struct buf message = {0};

    (void)reader;
    do
        b->is_whole = b->series->next(b->series, &message) == 0;
    while (b->is_whole && message.len &&
           (b->is_whole = frame_message(&b->framing, &message, &b->made)));
    buf_fini(&message);
    b->series->free(b->series);
}

static void made(struct api_job *job)
{
    struct call_backlog *b = API_OWNER(job, struct call_backlog, job);
    struct rpc_call *call = b->call;

    b->wire->unsent -= b->bytes;
    byte_queue_join(&b->made, &b->later);
    if (call) {
        call->backlog = NULL;
        call_add_output(call, &b->made, b->is_whole);
    }
    byte_queue_take(&b->made, b->made.len, NULL);
    free(b);
}

void rpc_send_series(struct rpc_call *call, struct rpc_series *series)
{
    struct call_backlog *b = call_may_send(call) ? malloc(sizeof *b) : NULL;

    assert(!call->backlog && call->method->flags & RPC_STREAMS_OUT);
    if (!b) {
        series->free(series);
        if (!call->ended)
            conn_kill(call->conn);
        return;
    }
    *b = (struct call_backlog){.job = {.run = make, .done = made},
                               .wire = call->wire,
                               .call = call,
                               .bytes = series->bytes,
                               .framing = framing_of(call),
                               .series = series};
    call->backlog = b;
    call->wire->unsent += b->bytes;
    api_work(call->wire->server, &b->job);
}

void backlog_add(struct rpc_call *call, struct buf *message)
{
    const struct framing framing = framing_of(call);
    struct call_backlog *b = call->backlog;

    b->bytes += message->len;
    b->wire->unsent += message->len;
    if (!frame_message(&framing, message, &b->later))
        conn_kill(call->conn);
}

void backlog_drop(struct rpc_call *call)
{
    if (call->backlog)
        call->backlog->call = NULL;
    call->backlog = NULL;
}
