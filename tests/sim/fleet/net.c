/* Connections as TCP makes them. A message is packed, waits for its sender's wire, travels in
 * pieces, and is unpacked. Nothing is lost or reordered on a connection that lasts. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "tests/sim/fleet/sim.h"

enum {
    PIECE = 16 << 10,   /* connections take turns on a wire after so much */
    UNREAD = 256 << 10, /* the kernels hold so much for a process that does not read */
    OVERHEAD = 90,      /* of a message: TCP, TLS and the frame */
    BACKLOG = 128,      /* callers that wait for a handshake; more have to call again */
    HANDSHAKE = 1500,   /* of the callee's processor */
};

struct message {
    struct message *next, *prev;
    enum { PACKED, WELCOME, END } kind;
    size_t head, payload, left;
    uint8_t bytes[];
};

struct relay_link { /* one end */
    struct relay_link *next, *prev;
    struct relay_link *other;
    struct connection *connection;
    struct node *node;
    enum { UNBORN, OPEN, CLOSED } state;
    struct message *out;
    size_t queued, unread;
    int64_t busy_until, arrives_at; /* of its last piece */
    bool pumps_soon;
};

struct connection {
    struct relay_link caller, callee;
    unsigned events; /* that refer to it */
    bool swallows;
};

struct piece { /* on its way */
    struct relay_link *from;
    struct message *last_of; /* owned; NULL: more of the message follows */
    size_t so_far;           /* bytes of the message, with this piece */
};

static event_fn pump_cb, arrive_cb;

bool net_reaches(const struct node *a, const struct node *b)
{
    return !a->unplugged && !b->unplugged && a->side == b->side;
}

static int64_t way(const struct relay_link *l)
{
    return l->node->latency + l->other->node->latency;
}

static void later(int64_t at, event_fn *run, struct node *n, struct relay_link *l)
{
    l->connection->events++;
    world_at(at, run, n, l, 0);
}

static void drop_queue(struct relay_link *l)
{
    for (struct message *m = l->out, *next; m; m = next) {
        next = m->next;
        free(m);
    }
    l->out = NULL;
    l->queued = 0;
}

static void free_if_over(struct connection *c)
{
    if (c->events > 0 || c->caller.state == OPEN || c->callee.state == OPEN)
        return;
    drop_queue(&c->caller);
    drop_queue(&c->callee);
    free(c);
}

static void event_done(struct relay_link *l)
{
    l->connection->events--;
    free_if_over(l->connection);
}

/* ---- Sending ---- */

static void feed_cb(struct node *n, void *data, uint64_t number)
{
    (void)data, (void)number;
    n->feeds_soon = false;
    relay_feed(&n->relay);
}

void net_feed_soon(struct node *n)
{
    if (!n->feeds_soon)
        world_timer(50, feed_cb, n, 0);
    n->feeds_soon = true;
}

static void send_piece(struct relay_link *l)
{
    struct message *m = l->out;
    struct node *from = l->node, *to = l->other->node;
    const size_t len = m->left < PIECE ? m->left : PIECE;
    const int64_t begin = from->sends_until > world.now ? from->sends_until : world.now;
    const int64_t taken_in = begin + (int64_t)len * SECOND / to->rate;
    struct piece *p = world_must(malloc(sizeof *p));

    from->sends_until = begin + (int64_t)len * SECOND / from->rate;
    l->busy_until = taken_in > from->sends_until ? taken_in : from->sends_until;
    if (l->busy_until + way(l) > l->arrives_at)
        l->arrives_at = l->busy_until + way(l);
    m->left -= len;
    l->unread += len;
    *p = (struct piece){l, m->left ? NULL : m, m->head + m->payload + OVERHEAD - m->left};
    l->connection->events++;
    world_at(l->arrives_at, arrive_cb, to, p, len);
    if (m->left)
        return;
    l->queued -= m->head + m->payload;
    DL_DELETE(l->out, m);
    if (from->runs && from->relay.feeds_more)
        net_feed_soon(from);
}

static void pump(struct relay_link *l)
{
    while (l->out && !l->pumps_soon && l->unread < UNREAD && !l->connection->swallows) {
        int64_t at = l->busy_until;

        if (l->state != OPEN && l->other->state != OPEN)
            return;
        if (!net_reaches(l->node, l->other->node))
            at = world.now + 200 * MS;
        l->pumps_soon = at > world.now;
        if (l->pumps_soon)
            later(at, pump_cb, NULL, l);
        else
            send_piece(l);
    }
}

static void pump_cb(struct node *n, void *data, uint64_t number)
{
    struct relay_link *l = data;

    (void)n, (void)number;
    l->pumps_soon = false;
    pump(l);
    event_done(l);
}

static struct message *enqueue(struct relay_link *l, unsigned kind, size_t head, size_t payload)
{
    struct message *m = world_must(malloc(sizeof *m + head + payload));

    *m = (struct message){
        .kind = kind, .head = head, .payload = payload, .left = head + payload + OVERHEAD};
    DL_APPEND(l->out, m);
    l->queued += head + payload;
    return m;
}

void net_send(void *data, struct relay_link *l, const Qfs__PeerMessage *m, const void *payload,
              size_t len)
{
    const struct node *n = data;
    struct message *out = enqueue(l, PACKED, qfs__peer_message__get_packed_size(m), len);
    struct letter letter;

    if (l->state != OPEN || l->node != n)
        world_fail(n, "sends on a connection that it does not have");
    qfs__peer_message__pack(m, out->bytes);
    if (m->kind_case == QFS__PEER_MESSAGE__KIND_MAIL && !m->mail->down && len == sizeof letter) {
        memcpy(&letter, payload, len);
        letter.hops[letter.n_hops++ % RELAY_WAY_MAX] = n->id;
        payload = &letter;
    }
    if (len > 0)
        memcpy(out->bytes + out->head, payload, len);
    pump(l);
}

size_t net_queued(void *data, struct relay_link *l)
{
    (void)data;
    return l->queued;
}

/* ---- The end of a connection ---- */

static void shut(struct relay_link *l, bool says_so)
{
    if (l->state == OPEN)
        DL_DELETE(l->node->links, l);
    l->state = CLOSED;
    drop_queue(l);
    if (says_so)
        enqueue(l, END, 0, 0);
    pump(l);
}

void net_close(void *data, struct relay_link *l)
{
    if (l->state != OPEN || l->node != data)
        world_fail(data, "closes a connection that it does not have");
    shut(l, !l->node->unplugged);
    free_if_over(l->connection);
}

void net_close_all(struct node *n, bool says_so)
{
    for (struct relay_link *l = n->links, *next; l; l = next) {
        next = l->next;
        shut(l, says_so);
        free_if_over(l->connection);
    }
}

static void end_cb(struct node *n, void *data, uint64_t number)
{
    struct relay_link *l = data;

    (void)number;
    if (l->state == OPEN) {
        relay_closed(&n->relay, l);
        shut(l, true);
    }
    event_done(l);
}

void net_break(struct relay_link *l)
{
    net_swallow(l);
    later(world.now + world_between(0, 20 * MS), end_cb, l->node, l);
    later(world.now + world_between(0, 20 * MS), end_cb, l->other->node, l->other);
}

void net_swallow(struct relay_link *l)
{
    l->connection->swallows = true;
}

void net_cut_removed(struct node *n)
{
    for (struct relay_link *l = n->links; l; l = l->next)
        if (cluster_knows_removed(n, l->other->node->id))
            later(world.now, end_cb, n, l);
}

/* ---- Receiving ---- */

static void deliver(struct relay_link *l, const struct message *m)
{
    struct relay *relay = &l->node->relay;
    Qfs__PeerMessage *unpacked;

    if (m->kind == WELCOME) {
        relay_connected(relay, l);
    } else if (m->kind == END) {
        relay_closed(relay, l);
        shut(l, false);
    } else {
        unpacked = world_must(qfs__peer_message__unpack(NULL, m->head, m->bytes));
        relay_message(relay, l, unpacked, m->bytes + m->head, m->payload);
        qfs__peer_message__free_unpacked(unpacked, NULL);
    }
}

/* A machine that has forgotten a connection says so when something arrives on it. */
static void arrive_cb(struct node *n, void *data, uint64_t len)
{
    struct piece *p = data;
    struct relay_link *from = p->from, *to = from->other;

    from->unread -= len;
    if (to->state == OPEN && p->last_of)
        deliver(to, p->last_of);
    else if (to->state == OPEN)
        relay_arriving(&n->relay, to, p->so_far);
    else if (to->state == CLOSED && from->state == OPEN && !to->out && !n->unplugged)
        shut(to, true);
    pump(from);
    free(p->last_of);
    free(p);
    event_done(from);
}

/* ---- New connections ---- */

/* The callee has spent the time, even if the caller has given up meanwhile. */
static void shaken_cb(struct node *n, void *data, uint64_t number)
{
    struct relay_link *l = data;
    const struct node *caller = l->other->node;

    (void)number;
    n->backlog--;
    world.count.handshakes++;
    world.count.top_handshakes += n->is_top;
    if (l->state == OPEN && l->other->state == OPEN && !cluster_knows_removed(n, caller->id) &&
        relay_accepted(&n->relay, l, caller->id, caller->kind)) {
        enqueue(l, WELCOME, 0, 0);
        pump(l);
    } else {
        shut(l, !n->unplugged);
    }
    event_done(l);
}

/* The kernel does this, also for a process that stands still. */
static void knock_cb(struct node *nobody, void *data, uint64_t number)
{
    struct relay_link *l = data;
    struct node *n = l->node;

    (void)nobody, (void)number;
    if (l->other->state != OPEN) {
        shut(l, false);
    } else if (!net_reaches(n, l->other->node) || (n->runs && n->backlog >= BACKLOG)) {
        later(world.now + SECOND, knock_cb, NULL, l);
    } else if (!n->runs || (!n->is_top && n->places == 0)) {
        shut(l, true);
    } else {
        l->state = OPEN;
        DL_APPEND(n->links, l);
        n->backlog++;
        n->shakes_until = (n->shakes_until > world.now ? n->shakes_until : world.now) + HANDSHAKE;
        later(n->shakes_until + 4 * way(l), shaken_cb, n, l);
    }
    event_done(l);
}

struct relay_link *net_connect(void *data, const struct relay_peer *to)
{
    struct node *n = data, *callee = world_node(to->id);
    struct connection *c;

    if (!callee || strtoul(to->address + 1, NULL, 10) != to->id)
        world_fail(n, "calls %" PRIu32 " at \"%s\"", to->id, to->address);
    if (callee->kind & STORE_INVITE_LEAF || !relay_may_feed(callee->kind, n->kind) ||
        cluster_knows_removed(n, to->id))
        return NULL;
    c = world_must(calloc(1, sizeof *c));
    c->caller = (struct relay_link){.other = &c->callee, .connection = c, .node = n, .state = OPEN};
    c->callee = (struct relay_link){.other = &c->caller, .connection = c, .node = callee};
    DL_APPEND(n->links, &c->caller);
    later(world.now + way(&c->caller), knock_cb, NULL, &c->callee);
    return &c->caller;
}

void net_address(void *data, struct relay_link *l, char *out, size_t size)
{
    (void)l;
    snprintf(out, size, "n%" PRIu32 ":7400", ((const struct node *)data)->id);
}
