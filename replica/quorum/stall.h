/* stall: notices that this member no longer stores or applies, and ends its leadership if the
 * others do better. libraft commits only what the leader has stored, but its heartbeats need no
 * disk. So without this a leader whose disk hangs would stop all writes.
 *
 * Times count only while the raft loop runs, because a process that was paused has no slow disk.
 * Raft loop only. */
#ifndef QFS_REPLICA_STALL_H
#define QFS_REPLICA_STALL_H

#include <stdint.h>

struct replica;

enum stall_kind { STALL_NONE, STALL_LOG, STALL_APPLY, STALL_LOOP /* progress_stall finds this */ };

struct stall {
    int64_t tick_ns;      /* of the last tick */
    uint64_t write;       /* guard_oldest_write at that tick */
    int64_t write_ns;     /* for so long it has been the oldest */
    int64_t others_ns;    /* leader: for so much of that time no majority of others had it */
    uint64_t applied;     /* at the last tick */
    int64_t apply_ns;     /* for so long that has not grown, while another member was farther */
    enum stall_kind kind; /* as it is reported */
    int64_t report_left_ns;
    uint64_t resigns_term; /* the term whose leadership this member gives up */
    int64_t resigns_ns;    /* since when */
};

/* `others_applied`: the most that another member has applied. */
void stall_tick(struct replica *r, uint64_t others_applied, int64_t now_ns);
const char *stall_text(enum stall_kind kind); /* for health; NULL for STALL_NONE */

#endif
