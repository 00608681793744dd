/* A follower commits what the leader has offered it, as soon as it has stored that too. This is the
 * leader's rule (dissertation 3.6.2), applied by the other half of the majority: ../doc/offers.md.
 */
#include <sys/param.h>

#include "replica/guard/guard_internal.h"

static struct guard_offer *current_offer(struct guard *g)
{
    if (g->offer.term != guard_term(g) && (rule(g, GUARD_OFFER_TERM) || !g->offer.term))
        g->offer = (struct guard_offer){.term = guard_term(g)};
    return &g->offer;
}

void guard_take_offer(struct guard *g, raft_term term, uint64_t index)
{
    struct guard_offer *offer = current_offer(g);

    if (term != offer->term)
        return;
    offer->index = MAX(offer->index, index);
    guard__finish(g);
}

uint64_t guard_drop_offers(struct guard *g, uint64_t index)
{
    struct guard_offer *offer = current_offer(g);

    if (rule(g, GUARD_OFFER_DROP))
        offer->dropped = MAX(offer->dropped, index);
    return g->raft->snapshot.installing ? index : guard_stored(g);
}

void guard__commit_offered(struct guard *g)
{
    const struct guard_offer *offer = current_offer(g);
    struct raft *r = g->raft;
    uint64_t index = offer->index;

    if (index <= MAX(offer->dropped, r->commit_index) || r->state != RAFT_FOLLOWER ||
        r->snapshot.installing)
        return;
    if (rule(g, GUARD_OFFER_STORED))
        index = MIN(index, guard_stored(g));
    if (guard_term_of(g, index) == offer->term || !rule(g, GUARD_OFFER_ENTRY))
        r->commit_index = MAX(r->commit_index, index);
}
