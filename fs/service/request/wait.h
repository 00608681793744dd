/* Calls of replica for a thread that may wait. */
#ifndef QFS_FS_SERVICE_REQUEST_WAIT_H
#define QFS_FS_SERVICE_REQUEST_WAIT_H

#include <semaphore.h>

#include "replica/replica.h"

struct answer {
    sem_t given;
    int err;
    int64_t rev;
    uint64_t ino;
};

/* A request that fills in `answer`. Give it to replica, and then call answer_wait, which returns
 * its error. */
struct replica_request answer_expect(struct answer *answer);
int answer_wait(struct answer *answer);

int wait_for_newest(struct replica *replica); /* until the store has all that was committed */

#endif
