/* mend: a member whose database is of no use fetches that of another member. It keeps its log and
 * its vote, and its mount stays. Raft loop only.
 *
 * A database is of no use if it is damaged, or if the disk has no room to bring it up to date
 * while a copy would fit.
 *
 *   1. A leader hands over. So does one without room, if a majority has some.
 *   2. The member picks a donor: a sound member that is at least as far.
 *   3. The store thread holds its entries back, because the copy must not be older than what has
 *      been read here (apply/pause.h).
 *   4. apply/install.h fetches the copy. If that fails, the store thread goes on with what it has,
 *      as far as it can, and the next try is with another donor. */
#ifndef QFS_REPLICA_MEND_H
#define QFS_REPLICA_MEND_H

#include <stdint.h>

struct replica;

struct mend {
    bool is_told;       /* the log has told of the damage */
    uint32_t donor;     /* of this try, or of the last one */
    unsigned failures;  /* install.failures when this try began */
    int64_t again_ns;   /* no try before this time */
    int64_t donor_ns;   /* when the donor was last seen fit */
    int64_t room_ns;    /* when the disk last had room for writes */
    int64_t applies_ns; /* when it last had room for entries */
};

bool mend_is_damaged(struct replica *r); /* any thread */
void mend_tick(struct replica *r, int64_t now_ns);

#endif
