/* A reader as the host of a relay. It does what replica/fleet/reader.c does. Its store is a list
 * of entries with a hash over them. */
#include <stdlib.h>

#include "tests/sim/fleet/sim.h"

enum { BATCHES_WAIT = 4 }; /* for the store; then the reader takes no more */

static void keep(struct reader *r, const struct entry *e, uint64_t hash)
{
    if (ARRAY_RESERVE(r->list, r->cap, r->n + 1))
        abort();
    r->list[r->n++] = (struct kept){e, hash};
}

/* The first place whose index is above `after`. */
static size_t find(const struct reader *r, uint64_t after)
{
    size_t i = r->n;

    while (i > 0 && r->list[i - 1].entry->index > after)
        i--;
    return i;
}

uint64_t reader_reached(const struct node *n)
{
    const struct reader *r = &n->reader;

    return r->applied + 1 == r->n ? n->relay.upto : r->list[r->applied].entry->index;
}

/* A parent cannot compare the entry before its first one. If that is of a history which the cluster
 * has lost, only the next hash shows it. The same holds for the children of such a reader. */
static bool goes_on_unseen(const struct node *n)
{
    const struct entry *last = n->reader.list[n->reader.n - 1].entry;
    struct node *parent = world_node(n->relay.parent.peer.id);

    return world.cluster.was_put_back && last != world.cluster.log[last->index] &&
           (last->index == parent->relay.host->first(parent) || parent->reader.damaged);
}

/* ---- Reads and letters ---- */

static void serve(struct node *n)
{
    struct reader *r = &n->reader;

    if (r->served == r->answered || reader_reached(n) < r->answer || n->relay.astray)
        return;
    r->served = r->answered;
    r->damaged = r->damaged || goes_on_unseen(n);
    check_read(n);
}

void reader_ask(struct node *n)
{
    struct reader *r = &n->reader;

    r->needed[++r->asked % ASKS] = world.cluster.commit;
    relay_ask(&n->relay, r->asked);
}

static void answered(void *data, uint64_t id, uint64_t index)
{
    struct node *n = data;

    check_answer(n, id, index);
    world.count.answers++;
    n->reader.answered = id;
    n->reader.answer = index;
    serve(n);
}

void reader_mail(struct node *n)
{
    const struct letter letter = {.number = ++n->reader.mailed, .reader = n->id};
    const Qfs__Mail mail = QFS__MAIL__INIT;

    (void)relay_mail_up(&n->relay, &mail, &letter, sizeof letter);
}

static void take_mail(void *data, const Qfs__Mail *mail, const void *payload, size_t len)
{
    struct node *n = data;

    n->reader.mail_back = check_mail(n, mail, payload, len).number;
    world.count.letters++;
}

static void called(void *data, const Qfs__StatusPoll *call)
{
    (void)call;
    ((struct node *)data)->reader.called++;
}

/* ---- Entries ---- */

static uint64_t first(void *data)
{
    const struct reader *r = &((const struct node *)data)->reader;

    return r->list[r->recent].entry->index;
}

static int next(void *data, uint64_t after, struct relay_entry *out, struct buf *bytes)
{
    const struct reader *r = &((const struct node *)data)->reader;
    const size_t i = find(r, after);
    const struct entry *e;

    if (i <= r->recent)
        return QE_STALE;
    if (i == r->n)
        return QE_NOENT;
    e = r->list[i].entry;
    out->index = e->index;
    out->term = e->term;
    if (buf_append(bytes, e->data.data, e->data.len))
        abort();
    if (r->rots && world_chance(50))
        bytes->data[bytes->len - 1 - world_random(e->data.len)] ^= 4;
    return 0;
}

static event_fn applied_cb;

static void apply_soon(struct node *n)
{
    struct reader *r = &n->reader;

    if (r->applies || r->applied + 1 == r->n)
        return;
    r->applies = true;
    world_timer(r->apply_time, applied_cb, n, 0);
}

static void applied_cb(struct node *n, void *data, uint64_t number)
{
    struct reader *r = &n->reader;

    (void)data, (void)number;
    r->applies = false;
    r->applied = r->applied + world.shape.batch < r->n ? r->applied + world.shape.batch : r->n - 1;
    if (world.cluster.removed)
        net_cut_removed(n);
    serve(n);
    apply_soon(n);
}

static bool can_take(void *data)
{
    const struct reader *r = &((const struct node *)data)->reader;

    return !r->full && r->n - r->applied <= BATCHES_WAIT * world.shape.batch;
}

/* A disk may be full for a moment, in the middle of a message. */
static int take(void *data, const struct relay_entry *entries, size_t count, size_t *taken,
                uint32_t *crc)
{
    struct node *n = data;
    struct reader *r = &n->reader;

    for (*taken = 0; *taken < count; ++*taken) {
        const struct relay_entry *given = &entries[*taken];
        const struct entry *e;

        if (store_entry_check(given->data.data, given->data.len, cluster_id, NULL))
            return QE_CORRUPT;
        if (r->rots && world_chance(50))
            return QE_DISKFULL;
        e = check_taken(n, given);
        r->damaged = r->damaged || goes_on_unseen(n);
        keep(r, e, r->list[r->n - 1].hash * 31 + e->crc);
        *crc = e->crc;
        if (r->n - r->recent > 2 * world.shape.recent)
            r->recent += world.shape.recent;
        apply_soon(n);
    }
    return 0;
}

static uint64_t applied(void *data)
{
    return reader_reached(data);
}

/* ---- Copies ---- */

static void load(struct reader *r, uint64_t index)
{
    r->n = r->applied = r->recent = 0;
    r->damaged = false;
    keep(r, world.cluster.log[index], world.cluster.log[index]->hash);
}

void reader_join(struct node *n)
{
    load(&n->reader, world.cluster.commit);
    n->reader.last_parent.id = 0;
}

static void needs_copy(void *data, uint64_t needed, bool astray)
{
    struct node *n = data;

    world_trace(n, "needs a copy: needed=%" PRIu64 " astray=%d", needed, astray);
    if (astray && !n->reader.damaged && !world.cluster.was_put_back)
        world_fail(n, "is called astray, though its state is right");
    n->reader.copy.wanted = true;
    n->reader.copy.replaces = astray;
    n->reader.copy.needed = needed;
    n->reader.copy.donor = 0;
}

/* Only a parent that is a member gives a copy. With another one it begins anew. */
static void copy_step(struct node *n)
{
    const struct relay_parent *p = &n->relay.parent;
    const struct node *donor = p->link && p->is_member ? world_node(p->peer.id) : NULL;
    struct reader *r = &n->reader;

    if (!donor || !donor->is_top || !donor->runs || donor->stands_still || !net_reaches(n, donor) ||
        r->full || donor->top.upto < r->copy.needed || !donor->top.leader) {
        r->copy.donor = 0;
    } else if (r->copy.donor != donor->id) {
        r->copy.donor = donor->id;
        r->copy.index = donor->top.upto;
        r->copy.done_at = world.now + world.shape.copy_time;
    } else if (world.now >= r->copy.done_at) {
        world_trace(n, "has a copy at %" PRIu64, r->copy.index);
        world.count.copies++;
        r->copy.wanted = false;
        if (r->copy.index > n->relay.last || r->copy.replaces)
            load(r, r->copy.index);
        relay_installed(&n->relay, r->copy.index);
    }
}

/* ---- Time ---- */

static void compare_state(struct node *n)
{
    const struct relay_point *agreed = &n->relay.news.point;
    const struct reader *r = &n->reader;
    const size_t i = find(r, agreed->index);

    if (i > 1 && i - 1 <= r->applied && r->list[i - 1].entry->index == agreed->index &&
        r->list[i - 1].hash != agreed->hash)
        relay_go_astray(&n->relay);
}

static void tick_cb(struct node *n, void *data, uint64_t number)
{
    struct reader *r = &n->reader;
    const struct relay_parent *p = &n->relay.parent;

    (void)data, (void)number;
    compare_state(n);
    relay_tick(&n->relay);
    if (r->copy.wanted)
        copy_step(n);
    serve(n);
    if (p->link && p->peer.id != r->last_parent.id) {
        world_trace(n, "has the parent %" PRIu32, p->peer.id);
        world.count.moves++;
        r->last_parent = p->peer;
    }
    if (world.read_every && world_between(1, world.read_every) <= RELAY_TICK_MS * MS) {
        reader_ask(n);
        reader_mail(n);
    }
    world_timer(RELAY_TICK_MS * MS, tick_cb, n, 0);
}

static size_t members(void *data, struct relay_peer *out, size_t max)
{
    size_t count = 0;

    (void)data;
    for (; count < world.shape.tops && count < max; count++) {
        out[count].id = world.tops[count].id;
        net_address(&world.tops[count], NULL, out[count].address, sizeof out[count].address);
    }
    return count;
}

static void moved(void *data)
{
    (void)data; /* nobody repeats a letter here */
}

/* ---- Lives ---- */

void reader_lose_newest(struct node *n)
{
    struct reader *r = &n->reader;

    r->applied -= world_random((r->applied < 20 ? r->applied : 20) + 1);
    if (world_chance(300))
        r->recent = r->applied;
}

void reader_damage(struct node *n)
{
    world_trace(n, "has a wrong state");
    n->reader.damaged = true;
    for (size_t i = 0; i < n->reader.n; i++)
        n->reader.list[i].hash++;
}

/* What the store had not applied is gone. */
void reader_start(struct node *n)
{
    static const struct relay_host host = {.send = net_send,
                                           .queued = net_queued,
                                           .close = net_close,
                                           .first = first,
                                           .next = next,
                                           .mail = take_mail,
                                           .members = members,
                                           .connect = net_connect,
                                           .address = net_address,
                                           .can_take = can_take,
                                           .take = take,
                                           .applied = applied,
                                           .removes = cluster_removes,
                                           .is_removed = cluster_is_removed,
                                           .answered = answered,
                                           .moved = moved,
                                           .needs_copy = needs_copy,
                                           .called = called};
    struct reader *r = &n->reader;
    const struct entry *last = r->list[r->applied].entry;

    r->n = r->applied + 1;
    r->recent = r->recent < r->applied ? r->recent : r->applied;
    r->applies = r->copy.wanted = false;
    r->asked = r->answered = r->served = 0;
    n->relay.host = &host;
    relay_start(&n->relay, last->index, last->crc, &r->last_parent);
    world_timer(world_between(0, RELAY_TICK_MS * MS), tick_cb, n, 0);
}
