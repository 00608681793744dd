/* room: what a leader proposes to keep the disks from filling up. apply/disk.c tells the whole
 * story. */
#ifndef QFS_REPLICA_ROOM_H
#define QFS_REPLICA_ROOM_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "replica/replica.h"

struct room {
    struct replica_request compact; /* under way while `compacting` */
    _Atomic bool compacting;
    int64_t short_logged_ns;        /* store thread: when the log last said that the disk fills */
    struct replica_request shorten; /* under way while `shortening` */
    _Atomic bool shortening;
    int64_t shortened_ns; /* raft loop: when `shorten` was last submitted */
};

void room_compact(struct replica *r);               /* store thread */
void room_tick(struct replica *r);                  /* raft loop */
bool room_admits(struct replica *r, bool internal); /* raft loop: may this be proposed? */

#endif
