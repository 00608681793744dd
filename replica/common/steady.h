/* steady: the wall clock as a leader uses it, for the time of log entries and for the age of history.
 *
 * A clock that jumps is often right again a moment later. So a jump counts only when it has lasted for STEADY_SETTLE_MS; until then the
 * time goes on as if there had been none. History is deleted for its age only when the clock has not jumped for STEADY_CALM_MS: what is
 * deleted does not come back. */
#ifndef QFS_REPLICA_STEADY_H
#define QFS_REPLICA_STEADY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    STEADY_SLACK_MS = 2000,               /* a smaller step is how clocks are kept right */
    STEADY_SETTLE_MS = 5 * 60 * 1000,
    STEADY_CALM_MS = 60 * 60 * 1000,
    STEADY_STOPPED_MS = 24 * 3600 * 1000, /* a cluster that was stopped for longer, or a clock that is wrong: who knows */
};

struct steady {
    /* Raft loop. */
    int64_t other_ns;          /* where a jump has led: the wall clock less the boot time */
    int64_t since_ns;          /* when it was first seen there; 0: there is no jump */

    /* Any thread may read. */
    _Atomic int64_t offset_ns; /* the same difference, as it counts */
    _Atomic int64_t wild_ns;   /* when the clock jumped last; INT64_MIN: never */
};

/* `newest_ns`: the newest time that the store knows. */
void steady_init(struct steady *s, int64_t newest_ns);
void steady_look(struct steady *s);             /* raft loop, now and then: has it jumped? */
int64_t steady_time_ns(const struct steady *s); /* any thread */
bool steady_is_calm(const struct steady *s);    /* any thread: history may go for its age */

#endif
