/* The lock of fair_lock.h. `holder` is there for assertions only. */
#include "fs/mount/stream/fair_lock.h"

#include <assert.h>

#include "store/base/clock.h"

void fair_lock_init(struct fair_lock *l)
{
    pthread_mutex_init(&l->mutex, NULL);
    pthread_cond_init(&l->claimed, NULL);
    atomic_init(&l->holder, 0);
    atomic_init(&l->claims, 0);
}

void fair_lock_fini(struct fair_lock *l)
{
    assert(!atomic_load(&l->holder));
    pthread_cond_destroy(&l->claimed);
    pthread_mutex_destroy(&l->mutex);
}

bool fair_lock_is_held(const struct fair_lock *l)
{
    return pthread_equal(atomic_load(&l->holder), pthread_self());
}

void fair_lock_take(struct fair_lock *l)
{
    pthread_mutex_lock(&l->mutex);
    atomic_store(&l->holder, pthread_self());
}

void fair_lock_claim(struct fair_lock *l)
{
    atomic_fetch_add(&l->claims, 1);
    fair_lock_take(l);
    atomic_fetch_sub(&l->claims, 1);
    pthread_cond_signal(&l->claimed);
}

void fair_lock_drop(struct fair_lock *l)
{
    assert(fair_lock_is_held(l));
    atomic_store(&l->holder, 0);
    pthread_mutex_unlock(&l->mutex);
}

bool fair_lock_wait_unlocking(struct fair_lock *l, pthread_cond_t *cond, int64_t until_ns)
{
    bool in_time;

    assert(fair_lock_is_held(l));
    atomic_store(&l->holder, 0);
    in_time = until_ns == INT64_MAX ? !pthread_cond_wait(cond, &l->mutex)
                                    : cond_wait_until(cond, &l->mutex, until_ns);
    atomic_store(&l->holder, pthread_self());
    return in_time;
}

void fair_lock_yield_unlocking(struct fair_lock *l)
{
    if (atomic_load(&l->claims) > 0)
        (void)fair_lock_wait_unlocking(l, &l->claimed, INT64_MAX);
}
