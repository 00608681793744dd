/* mailbox: how other threads reach the loop. They leave something under its lock, and wake it. */
#include "replica/member.h"

/* Of this thread: whether what it submits waits for replica_release, and whether anything does. */
static thread_local struct {
    bool held, wanted;
} hold;

/* Under the lock. */
static void wake_locked(struct replica *r)
{
    if (hold.held)
        hold.wanted = true;
    else if (r->loop.wakeable)
        uv_async_send(&r->loop.wake);
}

void loop_wake(struct replica *r)
{
    pthread_mutex_lock(&r->loop.lock);
    wake_locked(r);
    pthread_mutex_unlock(&r->loop.lock);
}

void replica_hold(void)
{
    hold.held = true;
}

void replica_release(struct replica *r)
{
    bool wanted = hold.wanted;

    hold.held = hold.wanted = false;
    if (wanted)
        loop_wake(r);
}

void loop_members_changed(struct replica *r)
{
    atomic_store(&r->members_changed, true);
    loop_wake(r);
}

void replica_barrier(struct replica *r, struct replica_request *req)
{
    int err = 0;

    request_begin(req, r->opt.timeout_ms);
    pthread_mutex_lock(&r->loop.lock);
    if (!r->loop.open || r->loop.stop) {
        err = QE_SHUTDOWN;
    } else if (atomic_load(&r->submit.leaderless)) {
        err = QE_TIMEDOUT;
    } else {
        request_push(&r->loop.barriers, req);
        wake_locked(r);
    }
    pthread_mutex_unlock(&r->loop.lock);
    if (err)
        req->cb(req, err == QE_SHUTDOWN && member_failed(r) ? QE_IO : err, 0, 0);
}

bool replica_alone(struct replica *r)
{
    return atomic_load_explicit(&r->n_members, memory_order_relaxed) <= 1 &&
           atomic_load_explicit(&r->readers.count, memory_order_relaxed) == 0 && !r->id.is_reader;
}
