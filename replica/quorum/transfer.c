/* transfer: hands the leadership over. The thread that wants it sets `wanted` and waits; the raft
 * loop tries, again and again, until another member leads or the time is over. */
#include "replica/quorum/transfer.h"

#include "replica/member.h"
#include "store/base/clock.h"

void transfer_init(struct replica *r)
{
    pthread_mutex_init(&r->transfer.lock, NULL);
    cond_init(&r->transfer.changed);
}

void transfer_fini(struct replica *r)
{
    struct transfer *t = &r->transfer;

    pthread_cond_destroy(&t->changed);
    pthread_mutex_destroy(&t->lock);
}

/* While promises count, the chosen one would get no votes. */
bool transfer_try(struct replica *r, uint32_t to)
{
    return rounds_free(r) && guard_transfer(&r->guard, to) == 0;
}

void transfer_step(struct replica *r)
{
    struct transfer *t = &r->transfer;
    raft_id voters[2];
    bool leads = raft_state(&r->raft) == RAFT_LEADER, wanted;

    pthread_mutex_lock(&t->lock);
    wanted = t->wanted && !t->over;
    if (wanted && (!leads || guard_voters(&r->guard, voters, 2) < 2 || clock_boottime_ns() > t->until_ns)) {
        t->over = true;
        wanted = false;
        pthread_cond_broadcast(&t->changed);
    }
    pthread_mutex_unlock(&t->lock);
    if (wanted && !guard_transferring(&r->guard) && guard_settled(&r->guard)) /* libraft's own choice may be one that is away */
        transfer_try(r, change_successor(r));
}

void transfer_begin(struct replica *r, int64_t until_ns)
{
    struct transfer *t = &r->transfer;

    pthread_mutex_lock(&t->lock);
    t->wanted = true;
    t->over = false;
    t->until_ns = until_ns;
    pthread_mutex_unlock(&t->lock);
    loop_wake(r);
}

void transfer_wait(struct replica *r, int64_t until_ns)
{
    struct transfer *t = &r->transfer;

    transfer_begin(r, until_ns);
    pthread_mutex_lock(&t->lock);
    while (!t->over && cond_wait_until(&t->changed, &t->lock, until_ns))
        ;
    t->wanted = false;
    pthread_mutex_unlock(&t->lock);
}
