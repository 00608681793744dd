#include "replica/quorum/in_flight.h"

#include "replica/member.h"
#include "store/base/clock.h"

/* The count stops when it has reached `enough`. */
static size_t commands_in(const struct inbox_ring *ring, size_t enough)
{
    const struct inbox *box = ring->first;
    size_t n = 0;

    for (size_t i = 0; i < ring->n && n < enough; i++, box = box->after)
        n += box->n;
    return n;
}

static bool enough_commands_wait(const struct replica *r)
{
    const size_t enough = r->in_flight.min_commands;
    const struct replica_request *own = r->submit.waiting.head;
    size_t n = commands_in(&r->inboxes.members, enough) + commands_in(&r->inboxes.readers, enough);

    for (; own && n < enough; own = own->priv.next)
        n++;
    return n >= enough;
}

bool in_flight_admits_entry(struct replica *r)
{
    const struct in_flight *f = &r->in_flight;

    if (f->n == 0)
        return true;
    if (f->n == IN_FLIGHT_MAX || f->bytes >= MEMBER_BATCH_BYTES || guard_oldest_write(&r->guard))
        return false;
    if (r->inboxes.turns.readers_owed) /* a large command of a reader waits for the others to end */
        return false;
    if (!enough_commands_wait(r))
        return false;
    /* The majority may be gone. A command that stays out of the log can then still be refused for
     * certain. */
    return clock_boottime_ns() - f->ring[f->first].proposed_ns < r->heartbeat_ns;
}

static struct in_flight_entry *next_entry(struct in_flight *f)
{
    invariant(f->n < IN_FLIGHT_MAX);
    return &f->ring[(f->first + f->n) % IN_FLIGHT_MAX];
}

struct guard_request *in_flight_next(struct in_flight *f)
{
    return &next_entry(f)->request;
}

void in_flight_add(struct in_flight *f, size_t bytes)
{
    struct in_flight_entry *e = next_entry(f);

    e->bytes = bytes;
    e->proposed_ns = clock_boottime_ns();
    f->bytes += bytes;
    f->n++;
    invariant(f->n == 1 || f->bytes <= MEMBER_BATCH_BYTES);
}

void in_flight_remove(struct in_flight *f, const struct guard_request *oldest)
{
    invariant(f->n > 0 && oldest == &f->ring[f->first].request);
    f->bytes -= f->ring[f->first].bytes;
    f->first = (f->first + 1) % IN_FLIGHT_MAX;
    f->n--;
}
