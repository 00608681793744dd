/* Reads of simulated members (sim -l): fresh and barrier are the real ones. Readers of all members read again and again, at once if a read lease
 * allows it, else behind a read barrier. What a read shows is never older than what any member had applied when it began. The store threads
 * apply a little later than libraft hands on. */
#include <inttypes.h>
#include <stdlib.h>

#include "replica/member.h"
#include "sim.h"

enum { WAIT_MAX_MS = 5 * GUARD_PROMISE_LONG_MS / 2 }; /* one lease that was there, one more before it is known that its holder hears nothing */

struct reader {
    struct replica_request req;
    struct member *m;
    uint64_t floor; /* the newest that anybody could have seen when it began */
};

static void look(struct member *m, uint64_t floor, const char *how)
{
    uint64_t at = atomic_load(&lives_replica(m)->applier.applied);

    for (uint64_t i = at + 1; i <= floor; i++)
        if (check_crc_of(i)) /* a command, and no change of the configuration */
            world_fail(m, "a read %s shows index %" PRIu64 " after %" PRIu64 " was applied somewhere", how, at, i);
}

static void answered(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct reader *reader = req->data;

    (void)rev;
    (void)ino;
    if (!err)
        look(reader->m, reader->floor, "behind a barrier");
    free(reader);
}

/* A member that is stopped gives its lease back, and answers for a while yet. */
static void end(struct member *m, void *arg)
{
    (void)arg;
    member_crash(m, "ends");
}

void replica_barrier(struct replica *r, struct replica_request *req)
{
    struct request_list one = {0};

    request_begin(req, r->opt.timeout_ms);
    request_push(&one, req);
    barrier_add(r, &one);
    barrier_step(r);
}

/* What only this member has applied is known to nobody before its store thread shows it. */
static uint64_t newest_known(struct member *m)
{
    uint64_t newest = atomic_load(&lives_replica(m)->applier.applied);

    for (unsigned i = 0; i < MEMBERS_MAX; i++)
        if (&members[i] != m && !members[i].has_other_history && members[i].fsm.applied > newest)
            newest = members[i].fsm.applied;
    return newest;
}

static void read_turn(struct member *m, void *arg)
{
    struct replica *r = lives_replica(m);
    struct reader *reader;

    world_after(world_exp(20 * MS), m, read_turn, arg);
    if (!world.healed && world_random(200) == 0 && !atomic_load(&r->stopping)) {
        lives_stop(m);
        world_after((raft_state(m->raft) == RAFT_LEADER ? HANDOVER_MS : 300) * MS, m, end, NULL);
    }
    world.count.reads++;
    if (replica_fresh(r)) {
        look(m, newest_known(m), "at once");
        return;
    }
    world.count.asked++;
    reader = calloc(1, sizeof *reader);
    if (!reader)
        abort();
    *reader = (struct reader){.req = {.data = reader, .cb = answered}, .m = m, .floor = lives_newest()};
    replica_barrier(r, &reader->req);
}

void reads_start(struct member *m)
{
    if (world.opt.seed % 4) /* in each fourth history nobody reads */
        world_after(world_between(1, 300 * MS), m, read_turn, NULL);
}

void reads_look(struct member *m)
{
    static struct { uint64_t commit, since, looked; } held[MEMBERS_MAX];
    bool stood_still = world.now - held[m->i].looked > 200 * MS;

    held[m->i].looked = world.now;
    if (!lives_replica(m)->fresh.awaited || stood_still || held[m->i].commit != guard_commit(m->guard)) {
        held[m->i].commit = guard_commit(m->guard);
        held[m->i].since = world.now;
    } else if (world.now - held[m->i].since > WAIT_MAX_MS * MS) {
        world_fail(m, "entries behind %" PRIu64 " wait for a reader for %" PRIu64 " ms", held[m->i].commit, (world.now - held[m->i].since) / MS);
    }
}

/* ---- What the guard tells -------------------------------------------------------------------------------------------------- */

static void heard(void *m, raft_id leader, const struct raft_append_entries *ae)
{
    progress_heard(lives_replica(m), leader, ae);
    fresh_heard(lives_replica(m), leader, ae);
}

static void appended(void *m, uint64_t first, const struct raft_entry *entries, unsigned n)
{
    fresh_appended(lives_replica(m), first, entries, n);
}

static void committed(void *m, uint64_t index)
{
    fresh_committed(lives_replica(m), index);
}

static uint64_t counts(void *m, raft_id member, uint64_t index)
{
    return fresh_counts(lives_replica(m), member, index);
}

void reads_hook(struct guard_hooks *h)
{
    h->heard = heard;
    h->appended = appended;
    h->committed = committed;
    h->counts = counts;
    h->abstains = world.opt.progress ? handshake_abstains : NULL;
}

/* ---- What fresh and barrier use of the rest of a member --------------------------------------------------------------------- */

static struct { uint64_t life, due; } beats[MEMBERS_MAX]; /* due 0: none is to come */

static void beat(struct member *m, void *arg)
{
    struct replica *r = lives_replica(m);
    int again;

    (void)arg;
    beats[m->i].due = 0;
    again = fresh_beat(r);
    if (again)
        loop_call_fresh(r, again);
    barrier_step(r);
}

/* Too often does no harm. */
void loop_call_fresh(struct replica *r, int ms)
{
    struct member *m = &members[r->id.member_id - 1];
    const uint64_t due = world.now + (uint64_t)(ms > 0 ? ms : 0) * MS;

    if (beats[m->i].life == m->life && beats[m->i].due && beats[m->i].due <= due)
        return;
    beats[m->i].life = m->life;
    beats[m->i].due = due;
    world_after((uint64_t)(ms > 0 ? ms : 1) * MS, m, beat, NULL);
}

static void show(struct member *m, void *arg)
{
    struct applier *a = &lives_replica(m)->applier;
    uint64_t index = (uint64_t)(uintptr_t)arg;

    if (index <= atomic_load(&a->applied))
        return;
    if (index > atomic_load(&a->applying)) /* it has installed a database */
        atomic_store(&a->applying, index);
    atomic_store(&a->applied, index);
    loop_wake(lives_replica(m));
}

void reads_applied(struct member *m, uint64_t index, bool at_once)
{
    atomic_store(&lives_replica(m)->applier.pushed, index);
    if (at_once)
        show(m, (void *)(uintptr_t)index);
    else
        world_after(world_random(3 * MS), m, show, (void *)(uintptr_t)index);
}

bool member_failed(struct replica *r)
{
    (void)r;
    return false;
}

bool applier_idle(struct replica *r)
{
    return atomic_load(&r->applier.applied) >= atomic_load(&r->applier.pushed);
}

void applier_answer(struct replica *r, struct request_list *barriers)
{
    struct replica_request *req;

    (void)r;
    while ((req = request_pop(barriers)) != NULL)
        req->cb(req, 0, 0, 0);
}

static void answer_later(struct member *m, void *arg)
{
    struct request_list *barriers = arg;

    if (applier_idle(lives_replica(m))) {
        applier_answer(lives_replica(m), barriers);
        free(barriers);
    } else {
        world_after(MS / 2, m, answer_later, arg);
    }
}

int applier_push(struct replica *r, const struct applier_item *item)
{
    struct request_list *barriers = malloc(sizeof *barriers);

    if (!barriers)
        abort();
    *barriers = item->barriers;
    world_after(MS / 2, &members[r->id.member_id - 1], answer_later, barriers);
    return 0;
}
