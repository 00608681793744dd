/* What bounds --delay. A follower takes the newest revision once its path has been quiet for the
 * delay, which a busy path never is. So when a change has waited for one delay, the follower holds
 * a copy of the newest revision on its shelf, and takes that one delay later, without what has been
 * rolled back meanwhile. It has to be a copy, because a token may not read old revisions.
 *
 *   ..held/copy/    that revision
 *   ..held/record   a link with the numbers of struct hold_record, for the next start
 *
 * Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_FOLLOW_HOLD_H
#define QFS_FS_CMD_FOLLOW_HOLD_H

#include "fs/cmd/endpoint/compare.h"
#include "fs/cmd/follow/manifest.h"

struct follower;

/* The times are by clock_boottime_ns. After a reboot they only make the wait longer. */
struct hold_record {
    int64_t key;      /* of the good copy and of the options that shape a copy; 0: nothing waits */
    int64_t since_ns; /* no change that the good copy lacks is older */
    int64_t rev;      /* that is held; 0: none */
    int64_t held_ns;  /* since when */
    int64_t sum;      /* edits_sum of its copy */
    int64_t renewals; /* after a change was reverted */
};

struct hold {
    struct hold_record record;
    bool is_loaded;
    struct manifest
        states; /* hashes of what has waited, each with the revision that first had it */
    struct manifest standing; /* the names that have differed from the good copy ever since `rev` */
};

/* `k` has the changes of the newest revision, which have to wait. */
void hold_note_waiting(struct follower *f, struct comparison *k);
void hold_clear(struct follower *f); /* nothing waits any more */
/* Holds the newest revision, if it is time for that. */
int hold_fill(struct follower *f);
/* When hold_fill has something to do, or else when the held revision is to be taken. `newest_ns`:
 * when the newest one is due. */
int64_t hold_next_ns(const struct follower *f, int64_t newest_ns);

/* Makes `out` the held copy. */
int hold_open(struct follower *f, struct side *out);
/* `k` compares the good copy with the held one. Takes what was rolled back out of both `k` and that
 * copy. If a newer revision has to be held in its place, no change is left. */
int hold_sift(struct follower *f, struct comparison *k);
void hold_release(struct follower *f); /* the held revision is taken or refused */
void hold_fini(struct hold *h);

#endif
