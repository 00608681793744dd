/* ino: inode numbers reserved ahead, so that a creating command can carry its number and open
 * need not wait for a commit. */
#ifndef QFS_REPLICA_INO_H
#define QFS_REPLICA_INO_H

#include <pthread.h>
#include <stdint.h>

#include "replica/common/request.h"

enum {
    INO_BLOCKS = 16,    /* most that are held */
    INO_BLOCKS_MIN = 2, /* one in use, one ahead; twice as many each time that one is used up within INO_FAST_MS */
    INO_FAST_MS = 2000,
};

struct ino {
    pthread_mutex_t lock;
    /* Under `lock`. */
    struct ino_block { uint64_t next, end; } blocks[INO_BLOCKS]; /* the first is in use */
    unsigned n, want;                /* blocks that are here, none of them empty; that should be */
    int64_t begun_ns;                /* when the first one came into use */
    struct request_list waiting;     /* for a number */
    bool asking;                     /* a reservation is under way */
    /* Belongs to the reservation under way. */
    struct replica_request req;
    bool is_early;                   /* it was submitted before this member had its session */
};

void ino_init(struct replica *r);
void ino_fini(struct replica *r);
void ino_expire(struct replica *r, int64_t now_ns); /* answers those who have waited for too long */
void ino_want(struct replica *r); /* reserves the first numbers, as soon as there is a session */

#endif
