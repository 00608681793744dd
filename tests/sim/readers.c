/* Readers of a simulated cluster (sim -k). Each has a real store, and the real files of
 * replica/client/. The tree of readers is not here, but in fleet/: a reader is fed by one member,
 * and sends its commands straight to the leader. */
#include <string.h>

#include "replica/member.h"
#include "sim.h"
#include "store/base/clock.h"

enum { FEED_MS = 4, SILENCE_MS = 3 * ELECTION_MS };

static struct store_entry entries[INDEX_MAX]; /* those with commands that were applied somewhere */

static struct reader {
    struct member *parent;
    uint32_t leader;
    uint64_t term;
    uint64_t heard_at;
    uint64_t copy_at; /* a copy of the database will have come by then; 0: none is needed */
} readers[MEMBERS_MAX];

struct news { /* of a parent */
    struct member *from;
    uint64_t applied, term;
    uint32_t leader;
};

void readers_note(uint64_t index, uint64_t term, const void *data, size_t len)
{
    if (!entries[index].index)
        entries[index] =
            (struct store_entry){index, term, {memcpy(world_alloc(len), data, len), len}};
}

/* ---- The seam ---- */

static uint32_t who_leads(struct replica *r)
{
    const struct reader *reader = &readers[r->id.member_id - 1];

    return world.now - reader->heard_at < SILENCE_MS * MS ? reader->leader : 0;
}

static uint64_t term(struct replica *r)
{
    return readers[r->id.member_id - 1].term;
}

static void pump(struct replica *r)
{
    forward_aim(r);
    if (r->submit.leader)
        forward_pump(r);
}

static bool keep_alive(struct replica *r, Qfs__KeepAlive *ask)
{
    return !member_send(r, r->submit.leader, MESSAGE(KEEP_ALIVE, keep_alive, ask), NULL, 0);
}

static size_t unsent(struct replica *r, uint32_t to)
{
    (void)r, (void)to;
    return 0;
}

const struct upstream readers_upstream = {
    .leader = who_leads, .term = term, .unsent = unsent, .pump = pump, .keep_alive = keep_alive};

void readers_step(struct member *m)
{
    struct replica *r = lives_replica(m);

    atomic_store(&r->submit.leaderless, world.now - readers[m->i].heard_at > 2 * SILENCE_MS * MS);
    pump(r);
    life_news_take(r, clock_boottime_ns());
    keepalive_step(r, clock_boottime_ns());
}

/* ---- Feeding ---- */

static void catch_up(struct member *m, const struct news *news)
{
    struct reader *reader = &readers[m->i];
    const uint64_t kept = world.knobs.marker_bytes ? world.knobs.trailing_max + 10 : INDEX_MAX;

    if (news->applied > m->fsm.applied + kept && !reader->copy_at)
        reader->copy_at = world.now + world_between(2 * MS, 100 * MS);
    if (reader->copy_at && world.now >= reader->copy_at && news->from->alive &&
        news->from->fsm.applied > m->fsm.applied) {
        world_log(m, "install: the database of m%llu", (unsigned long long)news->from->id);
        reader->copy_at = 0;
        world.count.installs++;
        fsm_replace(m, news->from);
        lives_installed(m);
    }
    for (uint64_t i = m->fsm.applied + 1; !reader->copy_at && i <= news->applied; i++) {
        m->guard->applied = i - 1; /* by which the store's hooks know the index */
        if (entries[i].index)
            fsm_take(m, &entries[i]);
    }
}

static void hear(struct member *m, void *arg)
{
    const struct news *news = arg;
    struct reader *reader = &readers[m->i];

    if (news->from != reader->parent)
        return;
    if (news->leader && news->term >= reader->term) {
        reader->leader = news->leader;
        reader->term = news->term;
        reader->heard_at = world.now;
    }
    catch_up(m, news);
    lives_step(m);
}

static void feed(struct member *parent, void *arg)
{
    const struct member *m = arg;
    struct replica *r = lives_replica(parent);
    struct news *news = world_alloc(sizeof *news);

    *news = (struct news){parent, parent->fsm.applied, r->up->term(r), r->up->leader(r)};
    net_post(parent, m->i, hear, news);
}

static void tick(struct member *m, void *arg)
{
    struct replica *r = lives_replica(m);
    struct reader *reader = &readers[m->i];
    const int64_t now = clock_boottime_ns();

    (void)arg;
    world_after(FEED_MS * MS, m, tick, NULL);
    if (!reader->parent || (!who_leads(r) && world_chance(50))) {
        reader->parent = &members[world_random(world.opt.members)];
        r->submit.broken = true;
    }
    if (reader->parent->alive)
        world_after(0, reader->parent, feed, m);
    if (world_chance(900))
        return;
    submit_expire(r, now, atomic_load(&r->submit.leaderless));
    serve_tick(r, now);
    forward_tick(r, now);
    readers_step(m);
    keepalive_beat(r, now);
}

/* ---- Life ---- */

static void start(struct member *m)
{
    m->is_reader = m->alive = true;
    m->life++;
    m->paused_until = 0;
    readers[m->i] = (struct reader){.heard_at = world.now};
    fsm_open(m);
    lives_open(m);
    world_log(m, "started as a reader: database at %llu", (unsigned long long)m->fsm.applied);
    world.tenant->start(m);
    world_after(0, m, tick, NULL);
}

static void answered(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    (void)req, (void)err, (void)rev, (void)ino; /* it is asked again until the row is there */
}

static void submit(struct member *leader, const struct store_op *op)
{
    struct replica_request *req = world_alloc(sizeof *req);

    req->cb = answered;
    submit_internal(lives_replica(leader), req, &(struct store_command){.ops = op, .n_ops = 1});
}

/* Ids are given out in order, so the next reader gets that of its place. */
static void admit(struct member *leader, void *arg)
{
    const struct member *m = arg;
    const uint8_t keys[2][STORE_KEY_SIZE] = {{(uint8_t)m->id}, {1}};

    submit(leader, &(struct store_op){.kind = STORE_OP_INVITE,
                                      .flags = STORE_INVITE_READER,
                                      .bytes = {keys[1], STORE_KEY_SIZE},
                                      .mode = MEMBERS_MAX,
                                      .rev = INT64_C(3600000000000)});
    submit(leader, &(struct store_op){.kind = STORE_OP_FLEET,
                                      .flags = STORE_FLEET_ADD,
                                      .bytes = {keys, sizeof keys}});
}

static void keep_running(struct member *none, void *arg)
{
    const unsigned end = world.opt.members + (unsigned)(uintptr_t)arg;
    struct member *leader = member_leader();
    struct store_glance glance = {0};

    (void)none;
    world_after(50 * MS, NULL, keep_running, arg);
    if (leader)
        store_glance(leader->fsm.store, &glance);
    for (struct member *m = members + world.opt.members; m < members + end; m++) {
        if (!m->is_reader && glance.n_readers <= m->i - world.opt.members) {
            if (leader)
                world_after(0, leader, admit, m);
            return;
        }
        if (!m->alive && (world.healed || world_chance(300)))
            start(m);
    }
}

void readers_start(unsigned n)
{
    world_after(0, NULL, keep_running, (void *)(uintptr_t)n);
}
