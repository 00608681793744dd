/* transfer: hands the leadership to another voter before this leader stops, or because somebody
 * asked for it. So nobody has to wait for an election timeout.
 *
 * libraft's own transfer needs care. The chosen voter may ignore it, so we look who leads, and
 * try again. */
#ifndef QFS_REPLICA_TRANSFER_H
#define QFS_REPLICA_TRANSFER_H

#include <pthread.h>
#include <stdint.h>

#include "replica/replica.h"

struct transfer {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool wanted;               /* under `lock` */
    bool over;                 /* under `lock`: we do not lead, or it was given up */
    int64_t until_ns;          /* under `lock`: then it is given up */
};

void transfer_init(struct replica *r);
void transfer_fini(struct replica *r);
/* Makes the raft loop hand over, and returns at once. The loop sets `over`. Any thread. */
void transfer_begin(struct replica *r, int64_t until_ns);
/* Hands over and waits for it. Never on the loop or the store thread. */
void transfer_wait(struct replica *r, int64_t until_ns);
bool transfer_try(struct replica *r, uint32_t to); /* raft loop: one try; whoever wants it looks who leads. False: not just now */
void transfer_step(struct replica *r);  /* raft loop: tries, looks whether it is over */

#endif
