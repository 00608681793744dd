/* lag: remembers when the commit index rose, so that the lag of a member or a reader can be
 * measured in time. A number of entries would not do: a few large ones can take minutes, and
 * thousands a moment. */
#ifndef QFS_REPLICA_LAG_H
#define QFS_REPLICA_LAG_H

#include <stdint.h>

enum {
    LAG_SAMPLES = 16,
    LAG_LIMIT_MIN_MS = 1000, /* members report once a second, so a shorter lag cannot be measured */
};

struct lag {
    uint64_t committed; /* the highest index that is known to be committed */
    uint64_t overdue;   /* a machine that lacks this entry is behind */
    uint64_t missed;    /* up to here the others have committed while this one did not hear them */
    struct lag_sample {
        uint64_t index;
        int64_t at_ns;
    } samples[LAG_SAMPLES]; /* not overdue yet, the oldest first */
    unsigned n_samples;
};

/* A machine is behind if it lacks what was committed so long ago, by the setting `timeout`. */
int64_t lag_limit_ns(int64_t timeout_ms);
/* Call it regularly. An index becomes overdue `limit_ns` after it was first noted, or a little
 * later. `committed` may go back, if it came from a member with another history. */
void lag_note(struct lag *lag, uint64_t committed, int64_t now_ns, int64_t limit_ns);
/* After a start or a partition, a machine cannot tell how old the entries are that it lacks. So it
 * is behind until it has those up to `index`. */
void lag_note_missed(struct lag *lag, uint64_t index);
bool lag_is_behind(const struct lag *lag, uint64_t applied); /* this machine itself */

#endif
