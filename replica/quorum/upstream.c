/* A member's side of the seam (common/upstream.h): libraft and the files of this folder decide. */
#include "replica/member.h"

static uint32_t who_leads(struct replica *r)
{
    const char *address;
    raft_id id = 0;

    if (raft_state(&r->raft) == RAFT_LEADER)
        return r->id.member_id;
    raft_leader(&r->raft, &id, &address);
    return id == r->id.member_id ? 0 : (uint32_t)id;
}

static uint64_t term(struct replica *r)
{
    return guard_term(&r->guard);
}

static uint64_t reached(struct replica *r)
{
    return guard_applied(&r->guard);
}

static int send_on(struct replica *r, uint32_t to, const Qfs__PeerMessage *m, const void *payload,
                   size_t len)
{
    return r->hooks->send(r, to, m, payload, len);
}

static size_t unsent(struct replica *r, uint32_t to)
{
    return r->network.peers ? peer_unsent(r->network.peers, to) : 0;
}

/* The sound member with the next id, so that each gets a try. 0: none is heard. */
static uint32_t member_after(struct replica *r, uint32_t id)
{
    struct standing_peer peers[GUARD_MEMBERS_MAX];
    const unsigned n = standing_peers(r, peers);
    uint32_t next = 0;

    for (const struct standing_peer *p = peers; p < peers + n; p++)
        if (!p->unable && !p->installing && (!next || p->id - id - 1 < next - id - 1))
            next = p->id; /* the differences wrap around, so `id` itself comes last */
    return next;
}

/* A leader may have too small a disk for a copy, while another member has room for one. */
static uint32_t donor(struct replica *r)
{
    const uint32_t leader = atomic_load(&r->leader);
    const uint32_t other = r->install.refuser ? member_after(r, r->install.refuser) : 0;

    if (r->install.mends)
        return r->mend.donor;
    if (other)
        return other;
    return leader == r->id.member_id ? 0 : leader;
}

static bool needs_copy(struct replica *r)
{
    return r->guard.holding || r->install.mends;
}

static void has_copy(struct replica *r, uint64_t index)
{
    r->guard.store.applied = index;
    r->guard.store.term = 0; /* the copy says nothing of our own log */
}

/* What we proposed may have been applied in the part of the log that we did not see. Its results
 * are kept, so it is sent again. */
static bool resume(struct replica *r)
{
    if (!guard_install_release(&r->guard))
        return false;
    forward_again(r);
    return true;
}

const struct upstream quorum_upstream = {
    .leader = who_leads,
    .term = term,
    .reached = reached,
    .send = send_on,
    .unsent = unsent,
    .pump = propose_pump,
    .ask_read = read_index_ask,
    .keep_alive = tenure_keep_alive,
    .before_questions = rounds_renew,
    .after_questions = rounds_step,
    .donor = donor,
    .needs_copy = needs_copy,
    .has_copy = has_copy,
    .resume = resume,
};
