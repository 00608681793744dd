#include "tests/bench/etcd/grpc.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>

enum { PREFIX_BYTES = 5, WIRE_NUMBER = 0, WIRE_BYTES = 2, EVENTS_MAX = 256 };

struct connection {
    const char *address;
    int fd;
    nghttp2_session *session;
    bool is_dirty; /* it may have something to write */
    struct connection *next_dirty;
};

static int epoll = -1;
static struct connection *dirty;

void die(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    fputs("etcdload: ", stderr);
    vfprintf(stderr, format, arguments);
    fputc('\n', stderr);
    va_end(arguments);
    exit(1);
}

static void append(struct buf *to, const void *data, size_t len)
{
    if (buf_append(to, data, len))
        die("out of memory");
}

/* ---- Protocol buffers ---- */

static void put_varint(struct buf *to, uint64_t number)
{
    uint8_t bytes[10];
    size_t len = 0;

    for (; number >= 0x80; number >>= 7)
        bytes[len++] = (uint8_t)(number | 0x80);
    bytes[len++] = (uint8_t)number;
    append(to, bytes, len);
}

void put_number(struct buf *to, unsigned field, uint64_t number)
{
    put_varint(to, field << 3 | WIRE_NUMBER);
    put_varint(to, number);
}

void put_bytes(struct buf *to, unsigned field, const void *data, size_t len)
{
    put_varint(to, field << 3 | WIRE_BYTES);
    put_varint(to, len);
    append(to, data, len);
}

static uint64_t take_varint(struct message *m)
{
    uint64_t number = 0;

    for (unsigned shift = 0; m->len && shift < 64; shift += 7) {
        const uint8_t byte = *m->data++;

        m->len--;
        number |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return number;
    }
    die("an answer ends within a number");
}

/* Returns the number of the field. `value` gets its value, or its length. */
static uint64_t take_field(struct message *m, uint64_t *value)
{
    const uint64_t tag = take_varint(m);

    *value = take_varint(m);
    if ((tag & 7) == WIRE_BYTES && *value <= m->len) {
        m->data += *value;
        m->len -= *value;
    } else if ((tag & 7) != WIRE_NUMBER) {
        die("an answer is malformed");
    }
    return tag >> 3;
}

uint64_t get_number(struct message message, unsigned field)
{
    uint64_t value;

    while (message.len)
        if (take_field(&message, &value) == field)
            return value;
    return 0;
}

size_t count_fields(struct message message, unsigned field)
{
    uint64_t value;
    size_t n = 0;

    while (message.len)
        n += take_field(&message, &value) == field;
    return n;
}

/* ---- What libnghttp2 calls ---- */

static ssize_t give_request(nghttp2_session *session, int32_t id, uint8_t *to, size_t room,
                            uint32_t *flags, nghttp2_data_source *source, void *data)
{
    struct call *call = source->ptr;
    const size_t left = call->out.len - call->n_sent, len = left < room ? left : room;

    (void)session, (void)id, (void)data;
    if (left == 0)
        return NGHTTP2_ERR_DEFERRED;
    memcpy(to, call->out.data + call->n_sent, len);
    call->n_sent += len;
    if (len == left) {
        call->n_sent = call->out.len = 0;
        *flags |= call->is_stream ? 0 : NGHTTP2_DATA_FLAG_EOF;
    }
    return (ssize_t)len;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes,
                   size_t len, void *data)
{
    struct call *call = nghttp2_session_get_stream_user_data(session, id);
    struct buf *in = &call->in;

    (void)flags, (void)data;
    append(in, bytes, len);
    while (in->len >= PREFIX_BYTES) {
        uint32_t size;

        memcpy(&size, in->data + 1, sizeof size);
        size = ntohl(size);
        if (in->len - PREFIX_BYTES < size)
            break;
        if (call->received)
            call->received(call, (struct message){in->data + PREFIX_BYTES, size});
        in->len -= PREFIX_BYTES + size;
        memmove(in->data, in->data + PREFIX_BYTES + size, in->len);
    }
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t len, uint8_t flags, void *data)
{
    struct call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);

    (void)name_len, (void)flags, (void)data;
    if (!strcmp((const char *)name, "grpc-status"))
        call->succeeded = !strcmp((const char *)value, "0");
    else if (!strcmp((const char *)name, "grpc-message") && len)
        die("%s failed: %s", call->path, value);
    return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t code, void *data)
{
    struct call *call = nghttp2_session_get_stream_user_data(session, id);

    (void)data;
    if (!call->succeeded || call->is_stream)
        die("%s was broken off: %s", call->path, nghttp2_http2_strerror(code));
    call->id = 0;
    call->ended(call);
    return 0;
}

/* ---- Connections ---- */

static void mark_dirty(struct connection *c)
{
    if (c->is_dirty)
        return;
    c->is_dirty = true;
    c->next_dirty = dirty;
    dirty = c;
}

static int open_socket(const char *address)
{
    struct sockaddr_in to = {.sin_family = AF_INET};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
    char host[16];
    uint16_t port;

    if (sscanf(address, "%15[0-9.]:%hu", host, &port) != 2 || !inet_aton(host, &to.sin_addr))
        die("\"%s\" is not IPv4:PORT", address);
    to.sin_port = htons(port);
    if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof to) ||
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on))
        die("cannot connect to %s: %s", address, strerror(errno));
    return fd;
}

struct connection *grpc_connect(const char *address)
{
    const nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 16 << 20};
    struct connection *c = calloc(1, sizeof *c);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};
    nghttp2_session_callbacks *callbacks;

    if (!c || nghttp2_session_callbacks_new(&callbacks))
        die("out of memory");
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    c->address = address;
    c->fd = open_socket(address);
    if (epoll < 0)
        epoll = epoll_create1(EPOLL_CLOEXEC);
    if (epoll_ctl(epoll, EPOLL_CTL_ADD, c->fd, &event) ||
        nghttp2_session_client_new(&c->session, callbacks, NULL) ||
        nghttp2_submit_settings(c->session, 0, &window, 1) ||
        nghttp2_session_set_local_window_size(c->session, 0, 0, 64 << 20))
        die("cannot set up a connection");
    nghttp2_session_callbacks_del(callbacks);
    mark_dirty(c);
    return c;
}

static nghttp2_nv header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, strlen(name),
                        strlen(value),
                        NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE};
}

static void open_call(struct call *call)
{
    const nghttp2_nv headers[] = {header(":method", "POST"),
                                  header(":scheme", "http"),
                                  header(":path", call->path),
                                  header(":authority", call->connection->address),
                                  header("content-type", "application/grpc"),
                                  header("te", "trailers")};
    const nghttp2_data_provider body = {.source.ptr = call, .read_callback = give_request};

    call->succeeded = false;
    call->id = nghttp2_submit_request(call->connection->session, NULL, headers,
                                      sizeof headers / sizeof *headers, &body, call);
    if (call->id < 0)
        die("cannot call %s: %s", call->path, nghttp2_strerror(call->id));
}

void grpc_send(struct call *call, const struct buf *request)
{
    const uint32_t size = htonl((uint32_t)request->len);

    append(&call->out, "", 1); /* not compressed */
    append(&call->out, &size, sizeof size);
    append(&call->out, request->data, request->len);
    if (call->id)
        nghttp2_session_resume_data(call->connection->session, call->id);
    else
        open_call(call);
    mark_dirty(call->connection);
}

/* It blocks. A client has one request under way, so the server has no reason to stop reading. */
static void flush(struct connection *c)
{
    static struct buf out;
    const uint8_t *frame;
    ssize_t len;

    buf_clear(&out);
    while ((len = nghttp2_session_mem_send(c->session, &frame)) > 0)
        append(&out, frame, (size_t)len);
    if (len < 0 || (out.len && send(c->fd, out.data, out.len, MSG_NOSIGNAL) != (ssize_t)out.len))
        die("cannot write to %s", c->address);
}

void grpc_turn(int timeout_ms)
{
    static uint8_t in[256 << 10];
    struct epoll_event events[EVENTS_MAX];
    int n;

    for (; dirty; dirty = dirty->next_dirty) {
        dirty->is_dirty = false;
        flush(dirty);
    }
    n = epoll_wait(epoll, events, EVENTS_MAX, timeout_ms);
    for (int i = 0; i < n; i++) {
        struct connection *c = events[i].data.ptr;
        const ssize_t len = recv(c->fd, in, sizeof in, 0);

        if (len <= 0 || nghttp2_session_mem_recv(c->session, in, (size_t)len) < 0)
            die("the connection to %s is lost", c->address);
        mark_dirty(c);
    }
}
