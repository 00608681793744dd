/* fair_lock: a mutex that one thread has most of the time, and gives to others when they want it.
 *
 * A plain mutex is not fair: a thread that unlocks it and locks it again has it before anybody else
 * has woken up. So the owner, which works for long, calls fair_lock_yield_unlocking now and then,
 * and every other thread takes the lock with fair_lock_claim. */
#ifndef QFS_FS_FAIR_LOCK_H
#define QFS_FS_FAIR_LOCK_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct fair_lock {
    pthread_mutex_t mutex;
    _Atomic pthread_t holder; /* 0: nobody */
    atomic_int claims;        /* threads that are about to have it */
    pthread_cond_t claimed;   /* one of them has it */
};

void fair_lock_init(struct fair_lock *l);
void fair_lock_fini(struct fair_lock *l);
bool fair_lock_is_held(const struct fair_lock *l); /* by the calling thread */

void fair_lock_take(struct fair_lock *l);  /* the owner */
void fair_lock_claim(struct fair_lock *l); /* everybody else */
void fair_lock_drop(struct fair_lock *l);

/* Called with the lock, which is not held meanwhile. The first lets a thread have it that claims
 * it. The second waits for `cond` as cond_wait_until does; with INT64_MAX, for ever. */
void fair_lock_yield_unlocking(struct fair_lock *l);
bool fair_lock_wait_unlocking(struct fair_lock *l, pthread_cond_t *cond, int64_t until_ns);

#endif
