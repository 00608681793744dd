/* What clients may take of the member: descriptors, memory and time. When a limit is reached, a
 * connection that has taken little still gets a little. So one client cannot lock the others out.
 */
#include <sys/resource.h>
#include <utlist.h>

#include "fs/etcd/wire/wire_parts.h"
#include "store/base/failpoint.h"
#include "store/base/units.h"

enum {
    CONNECTIONS_MAX = 10000,
    STRANGERS_MIN = 256,  /* connections beyond these: they are told why they are refused */
    FILES_LEFT_MIN = 512, /* descriptors for the mount and the member */
    WAITING_MAX = 10000,  /* calls that a service has, and that count */
    CALLS_MAX = 120000,   /* all calls; each of 100,000 watchers may have a stream of its own */
    CALLS_SURE = 4,       /* so many a connection always gets */
    MESSAGE_EXTRA = 512 << 10, /* a request has `max-value` and so much more */
    REQUESTS_MAX = 64 << 20,
    REQUESTS_SURE = 8 << 10,
    UNSENT_OF_STREAM = 4 << 20, /* beyond these two, further requests wait */
    UNSENT_OF_CONNECTION = 16 << 20,
    UNSENT_MAX = 256 << 20, /* beyond it they wait if anything of their connection is unsent */
    UNSENT_HARD = 2 * UNSENT_MAX, /* beyond it they are refused */
    HANDSHAKE_MS = 10000,
    STALL_MS = 60000,
    STALL_PRESSED_MS = 5000, /* while a limit is near */
    TICK_MS = 100,
    SWEEP_MS = 500,
};

bool limits_allow_message(const struct api_wire *wire, size_t len)
{
    struct store_glance glance;

    if (len <= MESSAGE_EXTRA)
        return true;
    replica_glance(wire->server->replica, &glance);
    return len - MESSAGE_EXTRA <= (size_t)glance.max_value;
}

bool limits_allow_call(const struct wire_conn *conn)
{
    if (conn->n_calls < CALLS_SURE)
        return true;
    /* Clients without a name get a small part, so they cannot use up what the others need. */
    return conn->wire->stats.calls < (conn->admitted ? CALLS_MAX : CALLS_MAX / 8);
}

bool limits_count_request(struct rpc_call *call, size_t bytes)
{
    struct api_wire *wire = call->wire;
    struct wire_conn *conn = call->conn;
    const size_t more = bytes - call->request_bytes; /* modulo, if it is less */

    if (bytes > call->request_bytes && conn && conn->request_bytes + more > REQUESTS_SURE) {
        /* There is a reserve for keepalives, and for clients that make one call at a time. */
        const bool modest =
            call->method->flags & RPC_UNCOUNTED || conn->request_bytes == call->request_bytes;
        const size_t max = modest ? REQUESTS_MAX + REQUESTS_MAX / 2 : REQUESTS_MAX;

        if (wire->request_bytes + more > (conn->admitted ? max : REQUESTS_MAX / 8))
            return false;
    }
    call->request_bytes = bytes;
    wire->request_bytes += more;
    if (conn)
        conn->request_bytes += more;
    return true;
}

bool limits_allow_start(const struct rpc_call *call)
{
    const struct api_wire *wire = call->wire;

    if (call->method->flags & RPC_UNCOUNTED)
        return true;
    return wire->n_waiting < (call->conn->admitted ? WAITING_MAX : WAITING_MAX / 2) &&
           wire->unsent <= UNSENT_HARD;
}

bool limits_hold_back(const struct rpc_call *call)
{
    const struct wire_conn *conn = call->conn;

    if (call->method->flags & RPC_UNCOUNTED && !call->out.len)
        return false;
    return call->out.len > UNSENT_OF_STREAM || conn->unsent > UNSENT_OF_CONNECTION ||
           (conn->unsent && call->wire->unsent > UNSENT_MAX);
}

bool limits_allow_answer(const struct rpc_call *call)
{
    return call->wire->unsent <= UNSENT_HARD || call->conn->unsent <= UNSENT_OF_CONNECTION;
}

static void wake_held(struct wire_conn *conn)
{
    struct rpc_call *call;

    conn->holds_calls = false;
    DL_FOREACH(conn->calls, call)
        if (call->held)
            call_wake(call);
}

void limits_count_unsent(struct wire_conn *conn, size_t more, size_t less)
{
    const size_t before = conn->unsent, half = UNSENT_OF_CONNECTION / 2;

    conn->unsent += more - less;
    conn->wire->unsent += more - less;
    if (conn->holds_calls && less && (!conn->unsent || (before > half && conn->unsent <= half)))
        wake_held(conn);
}

/* ---- What time brings ---- */

static bool is_pressed(const struct api_wire *wire)
{
    return wire->request_bytes > REQUESTS_MAX / 4 * 3 || wire->unsent > UNSENT_MAX ||
           wire->stats.calls >= CALLS_MAX;
}

/* A watcher whose client is paused costs little, and many clients never watch again after an error.
 * So such a stream stays while there is memory. */
static bool may_pause(const struct rpc_call *call)
{
    const unsigned lasting = RPC_STREAMS_OUT | RPC_UNCOUNTED;

    return !call->ended && call->client && (call->method->flags & lasting) == lasting &&
           !is_pressed(call->wire);
}

bool limits_allow_pause(const struct wire_conn *conn)
{
    const struct rpc_call *call;

    DL_FOREACH(conn->calls, call)
        if (may_pause(call))
            return true;
    return false;
}

static void sweep_call(struct rpc_call *call, int64_t stalled_before_ns, bool leaderless)
{
    const bool stream = !call->ended && !call->refusal && call->method->flags & RPC_STREAMS_IN;

    if ((call->out.len || call->ended) && call->out_since_ns < stalled_before_ns &&
        !may_pause(call)) {
        api_complain(call->wire->server,
                     "dropped a call of %s: the client does not read its answer",
                     call->conn->caller.from);
        call->wire->stats.refused_total++;
        call->conn->protocol->reset(call);
    } else if (call->ended) {
        return;
    } else if (leaderless && call->needs_leader && call->method->flags & RPC_STREAMS_OUT) {
        call_abort(call, RPC_UNAVAILABLE, TEXT_NO_LEADER);
    } else if (!call->held && (stream ? call->in.len > call->in_pos : call->state == CALL_UNSEEN) &&
               call->in_since_ns < stalled_before_ns) {
        call->wire->stats.refused_total++;
        call_abort(call, RPC_DEADLINE_EXCEEDED, "quorumfs: the request was not sent in time");
    }
}

static void sweep(struct api_wire *wire, int64_t now_ns)
{
    const int64_t stall_ms =
        is_pressed(wire) ? wire->limits.stall_pressed_ms : wire->limits.stall_ms;
    const bool leaderless = api_is_leaderless(wire->server);
    struct wire_conn *const lists[] = {wire->admitted, wire->strangers}, *conn;
    struct rpc_call *call;

    for (size_t i = 0; i < 2; i++)
        DL_FOREACH(lists[i], conn) {
            DL_FOREACH(conn->calls, call)
                sweep_call(call, now_ns - stall_ms * MS, leaderless);
            if (conn->holds_calls)
                wake_held(conn);
        }
}

static void tick(struct api_timer *timer)
{
    struct api_wire *wire = API_OWNER(timer, struct api_wire, tick);
    const int64_t now = api_loop_now(wire->server->loop);

    if (now - wire->swept_ns >= SWEEP_MS * MS) {
        wire->swept_ns = now;
        sweep(wire, now);
    }
    if (wire->stats.connections)
        limits_begin_ticks(wire);
}

void limits_begin_ticks(struct api_wire *wire)
{
    if (!api_timer_runs(&wire->tick))
        api_timer_start(wire->server->loop, &wire->tick, TICK_MS);
}

/* Tests do not wait for a minute. */
static int64_t shortened(int64_t ms)
{
    return TEST_NUMBER("QUORUMFS_TEST_ETCD_PATIENCE_MS", ms);
}

void limits_init(struct api_wire *wire)
{
    size_t sockets = CONNECTIONS_MAX + STRANGERS_MIN, strangers = STRANGERS_MIN;
    struct rlimit files;

    if (!getrlimit(RLIMIT_NOFILE, &files)) {
        const rlim_t left =
            files.rlim_cur / 4 > FILES_LEFT_MIN ? files.rlim_cur / 4 : FILES_LEFT_MIN;
        const rlim_t ours = files.rlim_cur > 2 * left ? files.rlim_cur - left : files.rlim_cur / 2;

        if (ours < sockets) {
            sockets = ours;
            strangers = sockets / 32 + 1;
        }
    }
    wire->limits = (struct wire_limits){.connections = sockets - strangers,
                                        .sockets = sockets,
                                        .handshake_ms = shortened(HANDSHAKE_MS),
                                        .stall_ms = shortened(STALL_MS),
                                        .stall_pressed_ms = shortened(STALL_PRESSED_MS)};
    wire->tick.fire = tick;
}
