#include "replica/quorum/stall.h"

#include "replica/member.h"
#include "store/base/failpoint.h"
#include "store/base/log.h"
#include "store/base/units.h"

/* In percent of the election timeout. */
enum {
    QUICK_WRITE = 20,
    SLOW_WRITE = 70,
    FAR_BEHIND = 200, /* the others, where those are slow too */
    SLOW_APPLY = 200,
    HANDOVER = 50, /* beyond the end of promises; then the leader steps down */
};
static const int64_t REPORT_NS = 3 * SECOND; /* so that a slow disk shows between two writes */

const char *stall_text(enum stall_kind kind)
{
    static const char *const texts[] = {
        [STALL_LOG] =
            "the disk of the data directory is slow or hangs: writes to the log wait for it",
        [STALL_APPLY] = "the disk of the data directory is slow or hangs: committed changes do not "
                        "reach the database",
        [STALL_LOOP] = "this member is blocked: the disk of the data directory probably hangs",
    };

    return texts[kind];
}

static int64_t part_ns(const struct replica *r, int percent)
{
    return r->election_ns / 100 * percent;
}

/* A voter that could lead, if a majority without this member has stored that entry; else 0. */
static uint32_t successor_with(struct replica *r, uint64_t index)
{
    struct guard_server servers[GUARD_MEMBERS_MAX];
    const unsigned n = guard_configuration(&r->guard, servers);
    const struct guard_server *best = NULL;
    unsigned voters = 0, ahead = 0;

    for (const struct guard_server *s = servers; s < servers + n; s++) {
        voters += s->role == RAFT_VOTER;
        if (s->role != RAFT_VOTER || s->id == r->id.member_id || s->acknowledged < index ||
            s->silent_ms > (uint64_t)(r->election_ns / MS))
            continue;
        ahead++;
        if (!progress_of(r, s->id).is_stalled && (!best || s->acknowledged > best->acknowledged))
            best = s;
    }
    return best && ahead * 2 > voters ? best->id : 0;
}

static void time_write(struct replica *r, int64_t passed_ns)
{
    struct stall *s = &r->progress.stall;
    const uint64_t write = guard_oldest_write(&r->guard);

    if (!write || write != s->write) {
        s->write = write;
        s->write_ns = s->others_ns = 0;
        return;
    }
    s->write_ns += passed_ns;
    if (!successor_with(r, write))
        s->others_ns = s->write_ns + r->heartbeat_ns; /* it began before the tick that saw it */
}

/* These pauses have a report and a remedy of their own. */
static bool applier_is_paused(struct replica *r)
{
    const struct applier *a = &r->applier;

    return atomic_load(&a->broken) || atomic_load(&a->needs_room) || atomic_load(&a->held) ||
           atomic_load(&a->rewrites) || atomic_load(&r->install.is_needed);
}

/* A large entry takes long on all members, so only the time behind another one counts. */
static void time_apply(struct replica *r, uint64_t others_applied, int64_t passed_ns)
{
    struct stall *s = &r->progress.stall;
    const uint64_t applied = atomic_load(&r->applier.applied);
    const bool waits = applied == s->applied && applied < atomic_load(&r->applier.pushed) &&
                       applied < others_applied && !applier_is_paused(r);

    s->applied = applied;
    s->apply_ns = waits ? s->apply_ns + passed_ns : 0;
}

static void report(struct replica *r, int64_t passed_ns)
{
    struct stall *s = &r->progress.stall;
    const enum stall_kind was = s->kind;
    const bool is_log = s->write_ns >= part_ns(r, SLOW_WRITE);

    if (is_log || s->apply_ns >= part_ns(r, SLOW_APPLY)) {
        s->kind = is_log ? STALL_LOG : STALL_APPLY;
        s->report_left_ns = REPORT_NS;
    } else if ((s->report_left_ns -= passed_ns) <= 0) {
        s->kind = STALL_NONE;
    }
    if (s->kind && !was)
        log_warn("replica", "%s", stall_text(s->kind));
    else if (was && !s->kind)
        log_info("replica", "nothing waits for the disk of the data directory any more");
}

/* If all disks are slow, another leader would do no better, and each election costs more flushes.
 */
static bool holds_up_others(const struct replica *r)
{
    const struct stall *s = &r->progress.stall;

    if (s->apply_ns >= part_ns(r, SLOW_APPLY))
        return true;
    if (s->others_ns <= part_ns(r, QUICK_WRITE))
        return s->write_ns >= part_ns(r, SLOW_WRITE);
    return s->write_ns - s->others_ns >= part_ns(r, FAR_BEHIND);
}

/* A handover has to wait for promises, and goes on if the slow write ends meanwhile. libraft cannot
 * hand over before the first commit of a term, or during a change of members. */
static void resign(struct replica *r, int64_t now_ns)
{
    struct stall *s = &r->progress.stall;
    const bool has_begun = s->resigns_term == guard_term(&r->guard);
    uint32_t to;

    if (raft_state(&r->raft) != RAFT_LEADER || (!has_begun && !holds_up_others(r)))
        return;
    to = successor_with(r, guard_stored(&r->guard));
    if (to && !has_begun) {
        s->resigns_ns = now_ns;
        log_info("replica", "hands over to member %u, because the disk here is too slow", to);
    }
    s->resigns_term = to ? guard_term(&r->guard) : 0;
    if (!to || guard_transferring(&r->guard))
        return;
    if (!guard_settled(&r->guard) || guard_changing(&r->guard) ||
        now_ns - s->resigns_ns > GUARD_PROMISE_LONG_MS * MS + part_ns(r, HANDOVER))
        guard_step_down(&r->guard);
    else
        transfer_try(r, to);
}

void stall_tick(struct replica *r, uint64_t others_applied, int64_t now_ns)
{
    struct stall *s = &r->progress.stall;
    const int64_t most_ns = 2 * r->heartbeat_ns;
    const int64_t passed_ns = now_ns - s->tick_ns < most_ns ? now_ns - s->tick_ns : most_ns;

    s->tick_ns = now_ns;
    time_write(r, passed_ns);
    time_apply(r, others_applied, passed_ns);
    report(r, passed_ns);
    if (!FAILPOINT("replica.stall.off"))
        resign(r, now_ns);
}
