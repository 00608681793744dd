/* publish: copies what libraft knows to where other threads may read it. Raft loop only. */
#include <inttypes.h>

#include "replica/member.h"
#include "store/base/log.h"

/* Logs each new leader, so that the log tells who led when. */
static void note_leader(struct replica *r)
{
    uint64_t term = guard_term(&r->guard);
    const char *address;
    raft_id leader;

    raft_leader(&r->raft, &leader, &address);
    if (leader == 0 || (leader == r->loop.led_by && term == r->loop.led_term))
        return;
    if (leader != r->id.member_id &&
        term != r->loop.heard_term) /* in a new term libraft names the old leader until it hears the
                                       new one */
        return;
    r->loop.led_by = leader;
    r->loop.led_term = term;
    atomic_fetch_add(&r->leaders_seen, 1);
    log_info("replica", "member %" PRIu64 " leads term=%" PRIu64, (uint64_t)leader, term);
}

void loop_publish(struct replica *r)
{
    unsigned voters, members = guard_servers(&r->guard, &voters);

    note_leader(r);
    atomic_store_explicit(&r->role, raft_state(&r->raft), memory_order_relaxed);
    atomic_store_explicit(&r->leader, r->submit.leader, memory_order_relaxed);
    atomic_store_explicit(&r->term, guard_term(&r->guard), memory_order_relaxed);
    atomic_store_explicit(&r->commit, guard_commit(&r->guard), memory_order_relaxed);
    atomic_store_explicit(&r->last_index, raft_last_index(&r->raft), memory_order_relaxed);
    atomic_store_explicit(&r->raft_applied, guard_applied(&r->guard), memory_order_relaxed);
    atomic_store_explicit(&r->snapshot_index, guard_snapshot_index(&r->guard),
                          memory_order_relaxed);
    atomic_store_explicit(&r->log_bytes, r->guard.log_bytes, memory_order_relaxed);
    atomic_store_explicit(&r->n_voters, voters, memory_order_relaxed);
    atomic_store_explicit(&r->votes, guard_votes(&r->guard), memory_order_relaxed);
    if (atomic_exchange_explicit(&r->n_members, members, memory_order_relaxed) != members &&
        r->opt.membership)
        r->opt.membership(r->opt.data);
}
