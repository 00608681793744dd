/* What must hold after every event, and what must come about when trouble is over. */
#include <string.h>

#include "tests/sim/fleet/sim.h"

enum {
    QUEUED_MAX = (1 << 20) + (512 << 10), /* the window, a message, and small ones; plus an entry */
    POLL = 10 * MS,
    CALM = 2 * SECOND, /* without a call: the tree is quiet */
};

/* ---- After every event ---- */

static bool is_below(const struct relay *r, uint32_t id)
{
    for (unsigned i = 0; i < r->parent.n_way; i++)
        if (r->parent.way[i] == id)
            return true;
    return false;
}

void check_node(const struct node *n)
{
    const struct relay *r = &n->relay;

    if (is_below(r, r->id))
        world_fail(n, "feeds itself in a loop");
    for (const struct relay_child *c = r->children; c; c = c->next) {
        const size_t queued = net_queued(NULL, c->link);

        if (queued > QUEUED_MAX + world.entry_max)
            world_fail(n, "holds %zu bytes for its child %" PRIu32, queued, c->peer.id);
        if (c->seated && !relay_may_feed(n->kind, c->kind))
            world_fail(n, "is read-only, and feeds %" PRIu32 ", which is not", c->peer.id);
    }
}

static bool is_same(const struct entry *e, const struct relay_entry *given)
{
    return e->index == given->index && e->term == given->term && e->data.len == given->data.len &&
           memcmp(e->data.data, given->data.data, e->data.len) == 0;
}

/* After the cluster was put back there are two histories. check_read judges those. */
const struct entry *check_taken(const struct node *n, const struct relay_entry *given)
{
    const struct cluster *c = &world.cluster;
    const uint64_t last = n->reader.list[n->reader.n - 1].entry->index;
    struct entry *e = given->index <= c->last ? c->log[given->index] : NULL;

    if (given->index <= last)
        world_fail(n, "repeats entry %" PRIu64 " after %" PRIu64, given->index, last);
    if (c->was_put_back && (!e || !is_same(e, given)))
        for (e = c->newest; e && !is_same(e, given);)
            e = e->made_before;
    if (!e || !is_same(e, given))
        world_fail(n, "takes an entry %" PRIu64 " that the log does not have", given->index);
    if (!c->was_put_back && c->log[e->index - 1]->command > last)
        world_fail(n, "has lost entries between %" PRIu64 " and %" PRIu64, last, e->index);
    if (n->id == c->removed && e->index >= c->removed_at)
        world_fail(n, "is still fed, though it was removed");
    e->taken = true;
    return e;
}

void check_answer(const struct node *n, uint64_t id, uint64_t index)
{
    const struct reader *r = &n->reader;

    if (id > r->asked)
        world_fail(n, "gets an answer to %" PRIu64 ", which it has not asked", id);
    if (r->asked - id < ASKS && index < r->needed[id % ASKS] && !world.cluster.was_put_back)
        world_fail(n, "reads too old: at %" PRIu64 ", but %" PRIu64 " was committed before", index,
                   r->needed[id % ASKS]);
}

static bool has_true_state(const struct node *n)
{
    const uint64_t reached = reader_reached(n);

    return reached <= world.cluster.last &&
           n->reader.list[n->reader.applied].hash == world.cluster.log[reached]->hash;
}

/* Damage to a store is found by the next hash, and not at once. */
void check_read(const struct node *n)
{
    if (!n->reader.damaged && !has_true_state(n))
        world_fail(n, "serves a history that the cluster does not have");
}

struct letter check_mail(const struct node *n, const Qfs__Mail *mail, const void *payload,
                         size_t len)
{
    struct letter letter;

    if (len != sizeof letter)
        world_fail(n, "gets a letter of %zu bytes", len);
    memcpy(&letter, payload, len);
    if (!n->is_top && (letter.reader != n->id || !mail->down))
        world_fail(n, "gets the mail of %" PRIu32, letter.reader);
    if (n->is_top && (mail->n_path != letter.n_hops || mail->path[0] != letter.reader ||
                      memcmp(mail->path, letter.hops, mail->n_path * sizeof *mail->path) != 0))
        world_fail(n, "gets mail of %" PRIu32 " with a path that it did not take", letter.reader);
    return letter;
}

/* ---- When trouble is over ---- */

static bool counts(const struct node *n)
{
    return n->runs && !n->stands_still && n->id != world.cluster.removed;
}

unsigned check_depth(const struct node *n)
{
    unsigned depth = 0;

    for (; n && counts(n) && depth <= RELAY_WAY_MAX; depth++) {
        if (n->is_top)
            return depth;
        n = n->relay.parent.link ? world_node(n->relay.parent.peer.id) : NULL;
    }
    return 0;
}

/* Waits until no reader `lacks` anything. */
static int64_t await(bool (*lacks)(const struct node *, uint64_t), uint64_t value, int64_t bound,
                     const char *what)
{
    const int64_t begun = world.now;

    for (;; world_run(POLL)) {
        unsigned i = 0;

        while (i < world.shape.readers &&
               !(counts(&world.readers[i]) && lacks(&world.readers[i], value)))
            i++;
        if (i == world.shape.readers)
            return world.now - begun;
        if (world.now - begun >= bound)
            world_fail(&world.readers[i], "%s after %.1f s", what, (double)bound / SECOND);
    }
}

static bool lacks_place(const struct node *n, uint64_t index)
{
    return !relay_has_way(&n->relay) || !check_depth(n) ||
           (n->relay.upto < index && !n->reader.full);
}

int64_t await_placed(int64_t bound)
{
    return await(lacks_place, world.cluster.commit, bound, "has no way, or lacks entries,");
}

/* Whether a node that may feed the reader, and is not below it, has a free place. */
static bool has_other_place(const struct node *n)
{
    EACH_NODE(o)
        if (counts(o) && o != n && !is_below(&o->relay, n->id) &&
            relay_may_feed(o->kind, n->kind) && o->relay.n_seated < o->relay.places)
            return true;
    return false;
}

static bool is_restless(const struct node *n, uint64_t unused)
{
    const struct node *leader = world.cluster.leader;

    (void)unused;
    if (leader && n->relay.search.reason == RELAY_ADVISED && !has_other_place(n))
        return false;
    return n->relay.search.reason != RELAY_CONTENT || !leader ||
           (n->relay.parent.peer.id == leader->id && world.shape.tops > 1);
}

int64_t await_quiet(int64_t bound)
{
    const int64_t begun = world.now;
    uint64_t before;

    do {
        if (world.now - begun > bound)
            world_fail(NULL, "readers still call others after %.1f s", (double)bound / SECOND);
        await(is_restless, 0, bound, "still searches, or is fed by the leader,");
        before = world.count.handshakes;
        world_run(CALM);
    } while (world.count.handshakes != before);
    return world.now - begun - CALM;
}

static bool lacks_state(const struct node *n, uint64_t index)
{
    return reader_reached(n) < index || n->relay.astray || !has_true_state(n);
}

static bool lacks_answer(const struct node *n, uint64_t unused)
{
    (void)unused;
    return n->reader.served != n->reader.asked;
}

static bool lacks_mail(const struct node *n, uint64_t unused)
{
    (void)unused;
    return n->reader.mail_back != n->reader.mailed || n->reader.called != 1;
}

/* What the members have heard of their readers must add up. */
static void check_sums(void)
{
    struct relay_sum all = {0}, one;
    unsigned readers = 0, depth = 0;

    EACH_READER(n) {
        readers += counts(n);
        depth = check_depth(n) > depth ? check_depth(n) : depth;
    }
    for (int64_t until = world.now + 10 * SECOND; all.fed != readers || all.depth != depth;) {
        if (world.now > until)
            world_fail(NULL, "the members count %u readers to depth %u, but they are %u to %u",
                       all.fed, all.depth, readers, depth);
        world_run(10 * POLL);
        all = (struct relay_sum){0};
        EACH_TOP(n) {
            relay_sum(&n->relay, &one);
            relay_sum_add(&all, &one);
        }
    }
}

/* The last entry has no commands, as after an election. */
void await_all_well(void)
{
    const Qfs__StatusPoll call = QFS__STATUS_POLL__INIT;

    await_placed(20 * SECOND);
    world.cluster.put_every = world.read_every = 0;
    await(lacks_state, world.cluster.commit, 20 * SECOND, "has not the state of the cluster");
    await_quiet(70 * SECOND);
    cluster_put(0);
    world_run(POLL);
    EACH_READER(n) {
        n->reader.called = 0;
        if (!counts(n))
            continue;
        reader_ask(n);
        reader_mail(n);
    }
    EACH_TOP(n)
        if (n->runs)
            relay_status_poll(&n->relay, &call);
    await(lacks_mail, 0, 2 * SECOND, "has no answer to its letter, or was not called once,");
    await(lacks_answer, 0, 5 * SECOND, "still waits with a read");
    await(lacks_state, world.cluster.commit, SECOND, "has not the state of the cluster");
    check_sums();
}
