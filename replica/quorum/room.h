/* room: the one budget for the disks of the members. doc/disk.md tells the whole story.
 *
 * Each member tells the others its room. A command has to fit on the leader, and on the fullest
 * voter that the majority needs. History gives way only for that voter, or for a copy that waits.
 */
#ifndef QFS_REPLICA_ROOM_H
#define QFS_REPLICA_ROOM_H

#include <stdatomic.h>
#include <stdint.h>

#include "replica/apply/disk.h"
#include "replica/replica.h"

struct room {
    struct replica_request compact; /* under way while `compacting` */
    _Atomic bool compacting;
    _Atomic int64_t wanted_ns; /* when a user last wanted to write; 0: never */

    /* The raft loop sets these. */
    struct disk_room majority; /* `ceiling` and `most` of the voters */
    int64_t ceiling;           /* the same for the leader too */
    int64_t rev;               /* at the last tick */
    int64_t ample_ns;          /* when this disk last was not the only one to run out */
    int64_t shortened_ns;      /* when the log was last made shorter */
};

void room_compact(struct replica *r); /* store thread */

/* Raft loop. */
void room_count(struct replica *r); /* the budget; a start calls it before the first write */
void room_tick(struct replica *r);
bool room_wants_other_leader(struct replica *r, int64_t now_ns); /* before a write is refused */
bool room_admits(struct replica *r, bool internal, size_t len);  /* may that be proposed? */
/* Encodes the command that the next entry begins with, if the level has one. 0 or QE_NOMEM. */
int room_allow(struct replica *r, struct buf *out);

#endif
