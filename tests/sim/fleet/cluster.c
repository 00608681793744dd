/* What raft does for the members, without raft: one log, commits, and elections. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/fleet/sim.h"

enum { COMMIT_TIME = 3 * MS, TICK = 100 * MS };

const uint8_t cluster_id[STORE_CLUSTER_ID_SIZE] = "fleet";

static bool is_awake(const struct node *n)
{
    return n->runs && !n->stands_still;
}

static bool has_majority(const struct node *n)
{
    unsigned votes = 0;

    EACH_TOP(voter)
        votes += is_awake(voter) && net_reaches(n, voter);
    return is_awake(n) && 2 * votes > world.shape.tops;
}

static void tell_members(void)
{
    const struct cluster *c = &world.cluster;

    EACH_TOP(n)
        if (is_awake(n) && net_reaches(c->leader, n))
            world_timer(n == c->leader ? 0 : n->top.lag, top_hears, n, c->commit);
}

static void commit_cb(struct node *nobody, void *entry, uint64_t index)
{
    struct cluster *c = &world.cluster;

    (void)nobody;
    if (!c->leader || !has_majority(c->leader) || index > c->last || c->log[index] != entry ||
        index <= c->commit)
        return;
    c->commit = index;
    tell_members();
}

/* No two entries with commands have the same bytes. */
static struct entry *append(size_t bytes)
{
    struct cluster *c = &world.cluster;
    struct entry *e = world_must(calloc(1, sizeof *e));
    struct buf command = {0};

    *e = (struct entry){.made_before = c->newest, .term = c->term};
    if (c->newest) {
        e->index = ++c->last;
        e->hash = c->log[e->index - 1]->hash;
        e->command = c->log[e->index - 1]->command;
    }
    if (ARRAY_RESERVE(c->log, c->cap, e->index + 1))
        abort();
    c->log[e->index] = c->newest = e;
    if (bytes == 0)
        return e;
    if (buf_resize(&command, bytes) ||
        store_entry_build(cluster_id, c->term, (int64_t)world_random(INT64_MAX),
                          &(struct store_bytes){command.data, bytes}, 1, &e->data) ||
        store_entry_check(e->data.data, e->data.len, cluster_id, &e->crc))
        abort();
    buf_fini(&command);
    e->hash = e->hash * 31 + e->crc;
    e->command = e->index;
    world.entry_max = e->data.len > world.entry_max ? e->data.len : world.entry_max;
    return e;
}

/* With 0 bytes the entry has no commands. */
void cluster_put(size_t bytes)
{
    struct entry *e;

    if (!world.cluster.leader || !is_awake(world.cluster.leader))
        return;
    e = append(bytes);
    world_at(world.now + COMMIT_TIME, commit_cb, NULL, e, e->index);
}

void cluster_remove(const struct node *reader)
{
    cluster_put(1);
    world.cluster.removed = reader->id;
    world.cluster.removed_at = world.cluster.last;
}

bool cluster_knows_removed(const struct node *n, uint32_t id)
{
    return id == world.cluster.removed &&
           (n->is_top ? n->top.upto : reader_reached(n)) >= world.cluster.removed_at;
}

bool cluster_removes(void *data, const struct relay_entry *e)
{
    (void)data;
    return e->index == world.cluster.removed_at;
}

bool cluster_is_removed(void *data, uint32_t id)
{
    return cluster_knows_removed(data, id);
}

static void put_cb(struct node *nobody, void *data, uint64_t number)
{
    const struct cluster *c = &world.cluster;

    (void)nobody, (void)data, (void)number;
    if (c->put_every)
        cluster_put(world_chance(30) ? 0 : 1 + world_random(c->put_bytes));
    world_at(world.now + (c->put_every ? world_between(0, 2 * c->put_every) : TICK), put_cb, NULL,
             NULL, 0);
}

/* ---- Leaders ---- */

/* What the old leader had not committed is taken back. */
static void elect(struct node *n)
{
    struct cluster *c = &world.cluster;

    for (; c->last > c->commit; c->last--)
        if (c->log[c->last]->taken)
            world_fail(NULL, "entry %" PRIu64 " is taken back, but a reader has it", c->last);
    world_trace(n, "leads");
    c->leader = n;
    c->term++;
    cluster_put(0);
}

void cluster_depose(void)
{
    world.cluster.leader = NULL;
    world.cluster.elects_at = world.now + world_between(SECOND, 2 * SECOND);
}

static void tick_cb(struct node *nobody, void *data, uint64_t number)
{
    struct cluster *c = &world.cluster;
    struct node *candidate = &world.tops[world_random(world.shape.tops)];

    (void)nobody, (void)data, (void)number;
    if (c->leader && !has_majority(c->leader))
        cluster_depose();
    else if (!c->leader && world.now >= c->elects_at && has_majority(candidate))
        elect(candidate);
    else if (c->leader && c->commit < c->last)
        world_at(world.now + COMMIT_TIME, commit_cb, NULL, c->log[c->last], c->last);
    if (c->leader)
        tell_members();
    world_at(world.now + TICK, tick_cb, NULL, NULL, 0);
}

void cluster_put_back(uint64_t index)
{
    struct cluster *c = &world.cluster;

    c->was_put_back = true;
    c->last = c->commit = index;
    c->term = c->log[index]->term;
    cluster_depose();
    EACH_TOP(n) {
        assert(!n->runs);
        n->top.first = index > world.shape.log ? index - world.shape.log : 0;
        n->top.upto = index;
    }
}

void cluster_begin(void)
{
    append(0);
    world_at(world.now, tick_cb, NULL, NULL, 0);
    world_at(world.now, put_cb, NULL, NULL, 0);
}

void cluster_end(void)
{
    for (struct entry *e = world.cluster.newest, *next; e; e = next) {
        next = e->made_before;
        buf_fini(&e->data);
        free(e);
    }
    free(world.cluster.log);
}
