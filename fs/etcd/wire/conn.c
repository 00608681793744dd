/* Connections: each is read once and written once in a turn, through buffers that all share. Only
 * what a socket does not take is kept with its connection. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

#include "fs/etcd/wire/wire_parts.h"

enum {
    PENDING_MAX = 4 * WIRE_WRITE_SIZE
}; /* only TLS adds to what is pending, if it is asked to */

static struct api_loop *loop_of(const struct wire_conn *conn)
{
    return conn->wire->server->loop;
}

void conn_touch(struct wire_conn *conn)
{
    if (conn->dirty)
        return;
    conn->dirty = true;
    conn->next_dirty = conn->wire->dirty;
    conn->wire->dirty = conn;
}

void conn_kill(struct wire_conn *conn)
{
    conn->dead = true;
    conn_touch(conn);
}

static void timed_out(struct api_timer *timer)
{
    struct wire_conn *conn = API_OWNER(timer, struct wire_conn, timer);

    if (!conn->awaits_head && limits_allow_pause(conn)) {
        api_timer_start(conn->wire->server->loop, timer, conn->wire->limits.stall_ms);
        return;
    }
    conn->wire->stats.refused_total++;
    conn_kill(conn);
}

void conn_await_head(struct wire_conn *conn, bool on)
{
    if (on == conn->awaits_head)
        return;
    conn->awaits_head = on;
    if (on)
        api_timer_start(loop_of(conn), &conn->timer, conn->wire->limits.handshake_ms);
    else if (conn->pending.len)
        api_timer_start(loop_of(conn), &conn->timer, conn->wire->limits.stall_ms);
    else
        api_timer_stop(loop_of(conn), &conn->timer);
}

bool conn_admit(struct wire_conn *conn)
{
    struct api_wire *wire = conn->wire;

    if (conn->admitted || wire->n_admitted >= wire->limits.connections)
        return conn->admitted;
    DL_DELETE(wire->strangers, conn);
    DL_APPEND(wire->admitted, conn);
    wire->n_admitted++;
    conn->admitted = true;
    return true;
}

/* ---- Reading ---- */

void conn_received(struct wire_conn *conn, const uint8_t *data, size_t len)
{
    if (!conn->protocol) {
        for (; len && conn->n_first < sizeof conn->first; len--)
            conn->first[conn->n_first++] = *data++;
        if (conn->n_first < sizeof conn->first)
            return;
        conn->protocol = memcmp(conn->first, "PRI ", 4) ? &http1_protocol : &http2_protocol;
        if (conn->protocol->open(conn))
            conn->protocol->received(conn, conn->first, conn->n_first);
        else
            conn_kill(conn);
    }
    if (len && !conn->dead && !conn->ending)
        conn->protocol->received(conn, data, len);
}

static void conn_ready(struct api_socket *socket, uint32_t events)
{
    struct wire_conn *conn = API_OWNER(socket, struct wire_conn, socket);
    struct api_wire *wire = conn->wire;
    ssize_t n;

    if (events & EPOLLOUT)
        conn_touch(conn);
    if (conn->dead || events == EPOLLOUT)
        return;
    /* A deaf connection has an event only if its client is gone. */
    n = events & EPOLLIN ? recv(socket->fd, wire->in, sizeof wire->in, 0) : 0;
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (n <= 0) {
        conn_kill(conn);
        return;
    }
    wire->stats.received_bytes_total += n;
    if (conn->ending)
        return;
    if (conn->tls)
        tls_received(conn, wire->in, (size_t)n);
    else
        conn_received(conn, wire->in, (size_t)n);
    if (conn->pending.len > PENDING_MAX)
        conn_kill(conn);
}

/* ---- Writing ---- */

/* Returns how much the socket took. */
static size_t send_some(struct wire_conn *conn, const struct buf *bytes)
{
    const ssize_t n = bytes->len ? send(conn->socket.fd, bytes->data, bytes->len, MSG_NOSIGNAL) : 0;

    if (n < 0 && errno != EAGAIN && errno != EINTR)
        conn->dead = true;
    conn->wire->stats.sent_bytes_total += n > 0 ? n : 0;
    return n > 0 ? (size_t)n : 0;
}

static size_t send_pending(struct wire_conn *conn)
{
    struct buf *pending = &conn->pending;
    const size_t n = send_some(conn, pending);

    pending->len -= n;
    if (pending->len)
        memmove(pending->data, pending->data + n, pending->len);
    else
        buf_fini(pending);
    return n;
}

/* `more`: the protocol may have more to send. */
static size_t send_new(struct wire_conn *conn, bool *more)
{
    struct buf *out = &conn->wire->out;
    size_t n;

    buf_clear(out);
    if (conn->protocol && !conn->ending)
        conn->protocol->produce(conn, out);
    *more = out->len >= WIRE_WRITE_SIZE;
    if (conn->tls && !conn->dead) {
        buf_clear(&conn->wire->sealed);
        conn->dead = !tls_seal(conn, out, conn->ending, &conn->wire->sealed);
        out = &conn->wire->sealed;
    }
    n = conn->dead ? 0 : send_some(conn, out);
    if (n < out->len && !conn->dead && buf_append(&conn->pending, out->data + n, out->len - n))
        conn->dead = true;
    return n;
}

/* Closing a socket with unread input would reset it, and the client could miss the last answer. So
 * an ending connection only ends its own side, and reads until the client closes. */
static void conn_write(struct wire_conn *conn)
{
    bool more = true;
    const size_t sent = conn->pending.len ? send_pending(conn) : send_new(conn, &more);
    const bool blocked = conn->pending.len;

    limits_count_unsent(conn, conn->pending.len, conn->pending_counted);
    conn->pending_counted = conn->pending.len;
    if (!conn->awaits_head && !blocked)
        api_timer_stop(loop_of(conn), &conn->timer);
    else if (!conn->awaits_head && (sent || !api_timer_runs(&conn->timer)))
        api_timer_start(loop_of(conn), &conn->timer, conn->wire->limits.stall_ms);
    if (conn->ending && !blocked && !more) {
        shutdown(conn->socket.fd, SHUT_WR);
        conn_await_head(conn, true);
    }
    if (api_loop_watch(loop_of(conn), &conn->socket,
                       (conn->deaf && !conn->ending ? EPOLLRDHUP : EPOLLIN) |
                           (blocked ? EPOLLOUT : 0)))
        conn->dead = true;
    if (conn->dead || (more && !blocked))
        conn_touch(conn);
}

/* ---- Life ---- */

static void conn_close(struct wire_conn *conn)
{
    struct api_wire *wire = conn->wire;

    conn->dirty = true; /* it must not come into the list again */
    conn->holds_calls = false;
    for (struct rpc_call *call = conn->calls, *next; call; call = next) {
        next = call->next;
        call_detach(call);
    }
    if (conn->protocol)
        conn->protocol->close(conn);
    tls_end(conn);
    limits_count_unsent(conn, 0, conn->pending_counted);
    assert(!conn->unsent && !conn->request_bytes);
    buf_fini(&conn->pending);
    who_leaves(&conn->caller);
    api_timer_stop(loop_of(conn), &conn->timer);
    /* A child that is between fork and exec would keep it in the set. */
    api_loop_watch(loop_of(conn), &conn->socket, 0);
    close(conn->socket.fd);
    if (conn->admitted)
        DL_DELETE(wire->admitted, conn);
    else
        DL_DELETE(wire->strangers, conn);
    wire->n_admitted -= conn->admitted;
    wire->stats.connections--;
    free(conn);
}

void wire_flush(struct api_wire *wire)
{
    struct wire_conn *conn = wire->dirty, *next;

    wire->dirty = NULL;
    for (; conn; conn = next) {
        next = conn->next_dirty;
        conn->dirty = false;
        if (conn->dead)
            conn_close(conn);
        else
            conn_write(conn);
    }
}

/* The oldest connection that has had no call of a known client makes room for a new one. */
static void make_room(struct api_wire *wire)
{
    struct wire_conn *conn;

    DL_FOREACH(wire->strangers, conn)
        if (!conn->dead) {
            wire->stats.refused_total++;
            conn_kill(conn);
            return;
        }
}

void conn_accept(struct api_wire *wire, int fd, bool tls, bool only_pages)
{
    struct wire_conn *conn = calloc(1, sizeof *conn);

    if (!conn) {
        close(fd);
        return;
    }
    if ((size_t)wire->stats.connections >= wire->limits.sockets)
        make_room(wire);
    conn->wire = wire;
    conn->only_pages = only_pages;
    conn->socket = (struct api_socket){.ready = conn_ready, .fd = fd};
    conn->timer.fire = timed_out;
    DL_APPEND(wire->strangers, conn);
    wire->stats.connections++;
    wire->stats.connections_total++;
    who_connects(wire->server, fd, &conn->caller);
    conn_await_head(conn, true);
    limits_begin_ticks(wire);
    if ((tls && !tls_begin(conn)) || api_loop_watch(wire->server->loop, &conn->socket, EPOLLIN))
        conn_kill(conn);
}
