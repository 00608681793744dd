/* scrub: a thread that reads the whole database slowly, after each start and then now and again.
 * The store notes what it finds (store_damage). The thread reads the log's files too: they are not
 * needed until the next start, which would fail by them. A damaged log is dropped (rewrite.h). */
#ifndef QFS_REPLICA_SCRUB_H
#define QFS_REPLICA_SCRUB_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct replica;

struct scrub {
    pthread_t thread;
    bool started;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    _Atomic bool stop;
    _Atomic uint64_t passes;  /* that have come to the end, since the start */
    _Atomic uint64_t bad_log; /* the log up to this index has to go; 0: none */
};

int scrub_start(struct replica *r); /* 0 or QE_NOMEM */
void scrub_stop(struct replica *r); /* also if it was not started */

#endif
