#include "fs/mount/wait/commit_wait.h"

#include <errno.h>

#include "fs/mount/host/proc.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { USUAL_WAIT_MS = 1000 }; /* a commit in a healthy cluster takes less */

static bool has_waited(const struct commit_wait *w, int ms)
{
    return clock_boottime_ns() - w->since_ns >= ms * MS;
}

/* No signal reaches a process that is exiting, and a handler cannot run during the call. So such
 * callers wait only as long as for any other call. */
static int release_error(const struct commit_wait *w, pid_t tid, bool has_signal)
{
    if (has_signal && proc_is_dying(tid))
        return EINTR;
    if (!has_waited(w, w->fs->opt->timeout_ms))
        return 0;
    return proc_is_exiting(tid) || (has_signal && proc_is_asked_to_end(tid)) ? ETIMEDOUT : 0;
}

int commit_wait_release(struct commit_wait *w, pid_t tid, bool has_signal)
{
    int error;

    /* A thread that waits in a call cannot begin to exit, so one look after `timeout` is enough. */
    if (!has_signal && w->is_overdue)
        return 0;
    w->is_overdue = has_waited(w, w->fs->opt->timeout_ms);
    error = release_error(w, tid, has_signal);
    if (error)
        atomic_store(&w->is_conditional, true);
    return error;
}

bool commit_wait_is_conditional(struct commit_wait *w)
{
    const bool is_unattended = !w->has_caller && has_waited(w, USUAL_WAIT_MS);
    const bool may_have_lost_lock = w->had_locks && !replica_session_holds(w->fs->replica);

    if (is_unattended || may_have_lost_lock)
        atomic_store(&w->is_conditional, true);
    return atomic_load(&w->is_conditional);
}

/* A time in the future stays, because the time of a file never goes back. */
struct replica_amendment commit_wait_amendment(struct commit_wait *w)
{
    const int64_t age_ns = clock_realtime_ns() - w->time_ns;
    const int64_t age_max_ns = has_waited(w, USUAL_WAIT_MS) ? 0 : COMMIT_TIME_AGE_MAX_NS;
    const bool needs_condition = commit_wait_is_conditional(w) && w->unchanged.ino;

    return (struct replica_amendment){.renews_time = age_ns > age_max_ns,
                                      .condition = needs_condition ? &w->unchanged : NULL};
}
