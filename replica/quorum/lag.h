/* lag: remembers when the commit index rose, so that a member's lag can be measured in time. A
 * number of entries would not do: a few large ones can take minutes, and thousands a moment. */
#ifndef QFS_REPLICA_LAG_H
#define QFS_REPLICA_LAG_H

#include <stdint.h>

enum { LAG_SAMPLES = 16 };

struct lag {
    uint64_t committed; /* the highest index that is known to be committed */
    uint64_t overdue;   /* a member that lacks this entry is behind */
    struct lag_sample {
        uint64_t index;
        int64_t at_ns;
    } samples[LAG_SAMPLES]; /* not overdue yet, the oldest first */
    unsigned n_samples;
};

/* Call it regularly. An index becomes overdue `limit_ns` after it was first noted, or a little
 * later. `committed` may go back, if it came from a member with another history. */
void lag_note(struct lag *lag, uint64_t committed, int64_t now_ns, int64_t limit_ns);

#endif
