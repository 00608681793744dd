/* HTTP/2, by libnghttp2. Each stream is a call. */
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fs/etcd/wire/wire_parts.h"

enum {
    STREAM_WINDOW = 1 << 20,
    CONNECTION_WINDOW = 4 << 20,
    STREAMS_MAX = 20000,
    FRAME_HEAD = 9,
    FRAME_SIZE = 16 << 10,
    REFUSED_BODY_MAX = 16 << 20, /* so much of it is read before the refusal is sent */
};

struct http2_setup {
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *options;
};

struct http2 {
    nghttp2_session *session;
    struct buf *out;          /* while it produces */
    struct request_head head; /* the headers of two streams never mix */
};

static nghttp2_session *session_of(const struct wire_conn *conn)
{
    return ((struct http2 *)conn->state)->session;
}

/* ---- Receiving ---- */

static bool is_request(const nghttp2_frame *frame)
{
    return frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
}

static int on_headers_begin(nghttp2_session *session, const nghttp2_frame *frame, void *data)
{
    struct wire_conn *conn = data;

    (void)session;
    if (is_request(frame))
        head_begin(&((struct http2 *)conn->state)->head);
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t len, uint8_t flags, void *data)
{
    struct wire_conn *conn = data;

    (void)session, (void)flags;
    if (is_request(frame))
        head_add(&((struct http2 *)conn->state)->head, (const char *)name, name_len,
                 (const char *)value, len);
    return 0;
}

static void http2_has_output(struct rpc_call *call);

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *data)
{
    struct wire_conn *conn = data;
    struct rpc_call *call;

    if (frame->hd.type == NGHTTP2_SETTINGS)
        conn_await_head(conn, false);
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)
        return 0;
    if (is_request(frame) &&
        !limits_allow_call(conn)) { /* a refusal with a text would take memory */
        conn->wire->stats.refused_total++;
        return nghttp2_submit_rst_stream(session, 0, frame->hd.stream_id, NGHTTP2_REFUSED_STREAM)
                   ? NGHTTP2_ERR_CALLBACK_FAILURE
                   : 0;
    }
    if (is_request(frame)) {
        call = call_new(conn);
        if (!call || nghttp2_session_set_stream_user_data(session, frame->hd.stream_id, call))
            return NGHTTP2_ERR_CALLBACK_FAILURE;
        call->stream = frame->hd.stream_id;
        route_call(call, &((struct http2 *)conn->state)->head);
    } else {
        call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    }
    if (call && frame->hd.flags & NGHTTP2_FLAG_END_STREAM)
        call_input_ends(call);
    if (call && call->ended && !call->responded)
        http2_has_output(call);
    return 0;
}

/* A stream that is held back must not stop the others, so only its own window stays closed. */
static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *bytes,
                   size_t len, void *data)
{
    struct rpc_call *call = nghttp2_session_get_stream_user_data(session, stream);

    (void)flags, (void)data;
    if (call) {
        call->unconsumed += len;
        call->body_bytes += len;
        call_received(call, bytes, len);
    }
    return nghttp2_session_consume_connection(session, len) ? NGHTTP2_ERR_CALLBACK_FAILURE : 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream, uint32_t error, void *data)
{
    struct rpc_call *call = nghttp2_session_get_stream_user_data(session, stream);

    (void)error, (void)data;
    if (call)
        call_detach(call);
    return 0;
}

static void http2_received(struct wire_conn *conn, const uint8_t *data, size_t len)
{
    const ssize_t n = nghttp2_session_mem_recv(session_of(conn), data, len);

    if (n < 0) {
        api_complain(conn->wire->server, "dropped %s: %s", conn->caller.from,
                     nghttp2_strerror((int)n));
        conn->wire->stats.refused_total++;
        conn_kill(conn);
    } else if (nghttp2_session_want_write(session_of(conn)) ||
               !nghttp2_session_want_read(session_of(conn))) {
        conn_touch(conn);
    }
}

static void http2_wants_input(struct rpc_call *call)
{
    if (!call->unconsumed)
        return;
    if (nghttp2_session_consume_stream(session_of(call->conn), call->stream, call->unconsumed))
        conn_kill(call->conn);
    call->unconsumed = 0;
    if (nghttp2_session_want_write(session_of(call->conn)))
        conn_touch(call->conn);
}

/* ---- Sending ---- */

/* `lasts`: the value is a constant. */
static nghttp2_nv header(const char *name, const char *value, bool lasts)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NO_COPY_NAME | (lasts ? NGHTTP2_NV_FLAG_NO_COPY_VALUE : 0)};
}

/* Returns how many of the two headers there are. */
static size_t outcome(const struct rpc_call *call, nghttp2_nv out[2])
{
    static const char codes[][3] = {"0", "1",  "2",  "3",  "4",  "5",  "6",  "7", "8",
                                    "9", "10", "11", "12", "13", "14", "15", "16"};

    out[0] = header("grpc-status", codes[call->code], true);
    if (call->text)
        out[1] = header("grpc-message", call->text, false);
    return call->text ? 2 : 1;
}

/* Says how long the next frame of a stream is. send_frame copies its bytes. */
static ssize_t plan_frame(nghttp2_session *session, int32_t stream, uint8_t *unused, size_t max,
                          uint32_t *flags, nghttp2_data_source *source, void *data)
{
    const struct rpc_call *call = source->ptr;
    const size_t len = call->out.len < max ? call->out.len : max;
    nghttp2_nv trailers[2];

    (void)unused, (void)data;
    if (!len && !call->ended)
        return NGHTTP2_ERR_DEFERRED;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (!call->ended || len < call->out.len)
        return (ssize_t)len;
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (call->body == BODY_GRPC) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        if (nghttp2_submit_trailer(session, stream, trailers, outcome(call, trailers)))
            return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    return (ssize_t)len;
}

static int send_frame(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *head,
                      size_t len, nghttp2_data_source *source, void *data)
{
    struct buf *out = ((struct http2 *)((struct wire_conn *)data)->state)->out;

    (void)session, (void)frame;
    if (buf_append(out, head, FRAME_HEAD) || !call_take_output(source->ptr, len, out))
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    return out->len >= WIRE_WRITE_SIZE ? NGHTTP2_ERR_PAUSE : 0;
}

/* A reset tells the client to send no more, if the response is complete before its request. */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *data)
{
    (void)data;
    if ((frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) ||
        !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM) ||
        nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) != 0)
        return 0;
    return nghttp2_submit_rst_stream(session, 0, frame->hd.stream_id, NGHTTP2_NO_ERROR)
               ? NGHTTP2_ERR_CALLBACK_FAILURE
               : 0;
}

static int respond(struct rpc_call *call)
{
    static const nghttp2_extpri by_turns = {NGHTTP2_EXTPRI_DEFAULT_URGENCY, .inc = 1};
    const nghttp2_data_provider body = {.source.ptr = call, .read_callback = plan_frame};
    const bool only_head = call->ended && !call->out.len;
    char status[12] = "200";
    nghttp2_nv headers[4];
    size_t n = 2;

    if (call->http_status != 200)
        snprintf(status, sizeof status, "%d", call->http_status);
    headers[0] = header(":status", status, false);
    headers[1] = header("content-type", call_content_type(call), true);
    if (only_head && call->body == BODY_GRPC)
        n += outcome(call, headers + n);
    /* By default a stream is sent to its end before a later one gets a frame. */
    if (!call->ended || call->out.len > FRAME_SIZE)
        nghttp2_session_change_extpri_stream_priority(session_of(call->conn), call->stream,
                                                      &by_turns, 1);
    call->responded = true;
    return nghttp2_submit_response(session_of(call->conn), call->stream, headers, n,
                                   only_head ? NULL : &body);
}

/* When curl 7.88 gets an error before it has sent its body, it stops sending. It then hangs, or
 * shows the reset in place of the response. The body of a stream may never end. */
static bool awaits_body(const struct rpc_call *call)
{
    const bool is_stream = call->method && call->method->flags & RPC_STREAMS_IN;

    return call->body == BODY_JSON && call->ended && call->state == CALL_UNSEEN &&
           call->input == INPUT_OPEN && call->body_bytes < (is_stream ? 1 : REFUSED_BODY_MAX);
}

static void http2_has_output(struct rpc_call *call)
{
    int err = 0;

    if (call->responded)
        err = nghttp2_session_resume_data(session_of(call->conn), call->stream);
    else if (!awaits_body(call))
        err = respond(call);
    if (nghttp2_is_fatal(err))
        conn_kill(call->conn);
    conn_touch(call->conn);
}

/* etcd's client opens a watch again after this error, and not after CANCEL. */
static void http2_reset(struct rpc_call *call)
{
    struct wire_conn *conn = call->conn;

    if (conn->pending.len ||
        nghttp2_submit_rst_stream(session_of(conn), 0, call->stream, NGHTTP2_INTERNAL_ERROR))
        conn_kill(conn);
    conn_touch(conn);
}

static void http2_produce(struct wire_conn *conn, struct buf *out)
{
    struct http2 *h2 = conn->state;
    const uint8_t *bytes;
    ssize_t n = 0;

    h2->out = out;
    while (out->len < WIRE_WRITE_SIZE && (n = nghttp2_session_mem_send(h2->session, &bytes)) > 0)
        if (buf_append(out, bytes, (size_t)n)) {
            n = -1;
            break;
        }
    if (n < 0)
        conn_kill(conn);
    else if (!nghttp2_session_want_read(h2->session) && !nghttp2_session_want_write(h2->session))
        conn->ending = true;
}

/* ---- Life ---- */

static void http2_goodbye(struct wire_conn *conn)
{
    nghttp2_session *session = session_of(conn);

    nghttp2_submit_goaway(session, 0, nghttp2_session_get_last_proc_stream_id(session),
                          NGHTTP2_NO_ERROR, NULL, 0);
    conn_touch(conn);
}

static bool http2_open(struct wire_conn *conn)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, STREAMS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, STREAM_WINDOW},
        {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1}, /* their tree would cost time and memory */
    };
    const struct http2_setup *setup = conn->wire->http2;
    struct http2 *h2 = conn->state = calloc(1, sizeof *h2);

    return h2 &&
           !nghttp2_session_server_new2(&h2->session, setup->callbacks, conn, setup->options) &&
           !nghttp2_submit_settings(h2->session, 0, settings, sizeof settings / sizeof *settings) &&
           !nghttp2_session_set_local_window_size(h2->session, 0, 0, CONNECTION_WINDOW);
}

static void http2_close(struct wire_conn *conn)
{
    if (conn->state)
        nghttp2_session_del(session_of(conn));
    free(conn->state);
}

const struct protocol http2_protocol = {
    .open = http2_open,
    .received = http2_received,
    .produce = http2_produce,
    .goodbye = http2_goodbye,
    .close = http2_close,
    .has_output = http2_has_output,
    .wants_input = http2_wants_input,
    .reset = http2_reset,
};

int http2_setup(struct api_wire *wire)
{
    struct http2_setup *setup = wire->http2 = calloc(1, sizeof *setup);
    nghttp2_session_callbacks *callbacks;

    if (!setup || nghttp2_session_callbacks_new(&setup->callbacks) ||
        nghttp2_option_new(&setup->options))
        return QE_NOMEM;
    callbacks = setup->callbacks;
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_headers_begin);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, send_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_option_set_no_auto_window_update(setup->options, 1);
    nghttp2_option_set_no_closed_streams(setup->options, 1);
    /* Older Go clients send an :authority that HTTP does not allow. */
    nghttp2_option_set_no_http_messaging(setup->options, 1);
    /* Each watch that is canceled resets a stream. Its work counts as waiting until it is done. */
    nghttp2_option_set_stream_reset_rate_limit(setup->options, UINT32_MAX, UINT32_MAX);
    return 0;
}

void http2_setup_free(struct api_wire *wire)
{
    if (!wire->http2)
        return;
    nghttp2_session_callbacks_del(wire->http2->callbacks);
    nghttp2_option_del(wire->http2->options);
    free(wire->http2);
}
