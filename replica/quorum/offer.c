#include "replica/quorum/offer.h"

#include <sys/param.h>

#include "replica/member.h"
#include "replica/net/peer.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/units.h"

enum { PAIR_VOTERS_MAX = 3 };

static const int64_t SLOW_NS = 20 * MS; /* beyond a round trip, from an offer to its commit */
static const int64_t PAUSE_NS = SECOND; /* after such an offer */

/* ---- The leader ---- */

/* Empty unless this member leads. */
static struct offers *current_offers(struct replica *r)
{
    struct offers *o = &r->offers;

    if (!rounds_lead(r) || o->term != guard_term(&r->guard))
        o->n = 0;
    o->term = guard_term(&r->guard);
    return o;
}

static struct offer_taker *find_taker(struct replica *r, raft_id member)
{
    struct offers *o = current_offers(r);

    for (struct offer_taker *t = o->takers; t < o->takers + o->n; t++)
        if (t->id == member)
            return t;
    return nullptr;
}

void offer_note_sender(struct replica *r, raft_id member, bool takes_offers)
{
    struct offers *o = &r->offers;
    struct offer_taker *t = find_taker(r, member);

    if (t)
        t->takes_offers = takes_offers;
    else if (takes_offers && o->n < GUARD_MEMBERS_MAX)
        o->takers[o->n++] = (struct offer_taker){.id = member, .takes_offers = true};
}

void offer_note_proposed(struct replica *r, raft_id member)
{
    struct offer_taker *t = find_taker(r, member);

    if (t && t->takes_offers)
        t->proposed = raft_last_index(&r->raft);
}

/* Whether that member and this one are a majority of the voters, in a committed configuration. */
static bool is_pair(struct replica *r, raft_id member)
{
    raft_id voters[PAIR_VOTERS_MAX + 1];
    const unsigned n = guard_voters(&r->guard, voters, PAIR_VOTERS_MAX + 1);
    unsigned n_of_pair = 0;

    for (unsigned i = 0; i < n; i++)
        n_of_pair += voters[i] == member || voters[i] == r->id.member_id;
    return n <= PAIR_VOTERS_MAX && n_of_pair == 2 && !guard_changing(&r->guard);
}

/* How much of the log is committed as soon as that follower has stored it. */
static uint64_t offerable(struct replica *r, const struct offer_taker *t)
{
    uint64_t index = t->proposed;

    if (!is_pair(r, t->id) && !FAILPOINT("replica.offer.without.pair"))
        return 0;
    if (!FAILPOINT("replica.offer.without.stored"))
        index = MIN(index, guard_stored(&r->guard));
    if (!FAILPOINT("replica.offer.without.noted"))
        index = MIN(index, fresh_noted_by_others(r, t->id));
    return index;
}

/* Reads wait behind an offer, so none is made where that could take long. */
static bool is_paused(const struct offers *o, const struct offer_taker *t)
{
    return (o->has_laggard && !FAILPOINT("replica.offer.without.laggard")) ||
           (clock_boottime_ns() < t->paused_until_ns && !FAILPOINT("replica.offer.without.slow"));
}

static void end_timing(struct replica *r, struct offer_taker *t)
{
    const int64_t now_ns = clock_boottime_ns();
    struct peer_state peer;

    peer_state(r->network.peers, (uint32_t)t->id, &peer);
    if (now_ns - t->timed_ns > peer.round_trip_ns + SLOW_NS)
        t->paused_until_ns = now_ns + PAUSE_NS;
    t->timed = 0;
}

static bool any_voter_lacks(struct replica *r, uint64_t index)
{
    struct guard_server servers[GUARD_MEMBERS_MAX];
    const unsigned n = guard_configuration(&r->guard, servers);

    for (const struct guard_server *s = servers; s < servers + n; s++)
        if (s->role == RAFT_VOTER && s->id != r->id.member_id && s->acknowledged < index)
            return true;
    return false;
}

/* If the message is lost, the follower hears of the commit as usual. */
static void send_offer(struct replica *r, struct offer_taker *t, uint64_t index)
{
    Qfs__Offer offer = QFS__OFFER__INIT;

    t->sent = t->open = offer.index = index;
    offer.term = guard_term(&r->guard);
    if (!t->timed) {
        t->timed = index;
        t->timed_ns = clock_boottime_ns();
    }
    if (!FAILPOINT("replica.offer.without.leader"))
        fresh_offered(r, index);
    (void)member_send(r, (uint32_t)t->id, MESSAGE(OFFER, offer, &offer), nullptr, 0);
}

void offer_step(struct replica *r)
{
    struct offers *o = current_offers(r);

    for (struct offer_taker *t = o->takers; t < o->takers + o->n; t++) {
        const uint64_t known = MAX(t->sent, guard_commit(&r->guard));
        uint64_t index;

        if (t->timed && t->timed <= guard_commit(&r->guard))
            end_timing(r, t);
        index = t->proposed > known && !is_paused(o, t) ? offerable(r, t) : 0;
        if (index > known)
            send_offer(r, t, index);
    }
}

void offer_tick(struct replica *r)
{
    struct offers *o = current_offers(r);

    o->has_laggard = rounds_lead(r) && any_voter_lacks(r, o->commit_at_tick);
    o->commit_at_tick = guard_commit(&r->guard);
    for (struct offer_taker *t = o->takers; t < o->takers + o->n; t++) {
        const bool is_stuck = MIN(t->at_tick, t->open) > guard_commit(&r->guard);
        Qfs__Withdrawal withdrawal = QFS__WITHDRAWAL__INIT;

        t->at_tick = t->open;
        if (!is_stuck || FAILPOINT("replica.offer.without.withdrawal"))
            continue;
        withdrawal.term = o->term;
        withdrawal.index = t->sent;
        (void)member_send(r, (uint32_t)t->id, MESSAGE(WITHDRAWAL, withdrawal, &withdrawal), nullptr,
                          0); /* lost: the next tick asks again */
    }
}

uint64_t offer_highest(struct replica *r)
{
    const struct offers *o = current_offers(r);
    uint64_t index = 0;

    for (const struct offer_taker *t = o->takers; t < o->takers + o->n; t++)
        index = MAX(index, t->open);
    return FAILPOINT("replica.offer.without.barrier") ? 0 : index;
}

/* A later offer may have crossed the answer, and covers all that was withdrawn. */
static void take_confirmation(struct replica *r, uint32_t from, const Qfs__Withdrawal *w)
{
    struct offer_taker *t = find_taker(r, from);

    if (!t || w->index != t->sent)
        return;
    t->open = MIN(t->open, w->stored);
    barrier_step(r);
}

/* ---- The follower ---- */

static void confirm_withdrawal(struct replica *r, uint32_t leader, const Qfs__Withdrawal *w)
{
    Qfs__Withdrawal answer = QFS__WITHDRAWAL__INIT;

    answer.term = w->term;
    answer.index = w->index;
    answer.answer = true;
    answer.stored = guard_drop_offers(&r->guard, w->index);
    (void)member_send(r, leader, MESSAGE(WITHDRAWAL, withdrawal, &answer), nullptr, 0);
}

bool offer_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m)
{
    switch (m->kind_case) {
    case QFS__PEER_MESSAGE__KIND_OFFER:
        guard_take_offer(&r->guard, m->offer->term, m->offer->index);
        return true;
    case QFS__PEER_MESSAGE__KIND_WITHDRAWAL:
        if (m->withdrawal->term != guard_term(&r->guard))
            return true;
        if (m->withdrawal->answer)
            take_confirmation(r, from, m->withdrawal);
        else
            confirm_withdrawal(r, from, m->withdrawal);
        return true;
    default:
        return false;
    }
}
