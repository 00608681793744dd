/* dir_jobs: work on a member's data directory that nothing waits for. It runs on a worker, so that
 * a disk that hangs does not stop the raft loop. Raft loop only, but for dir_jobs_open. */
#ifndef QFS_REPLICA_DIR_JOBS_H
#define QFS_REPLICA_DIR_JOBS_H

#include <uv.h>

#include "replica/dir/high_water.h"

struct replica;

struct dir_jobs {
    uv_work_t work;
    bool is_busy;                 /* then the worker owns all below */
    int64_t retry_ns;             /* after a failure, no job begins before this */
    int64_t looked_ns;            /* when the last job began */
    bool keeps_old;               /* the files of the replaced member are there */
    bool drops_old;               /* this job removes them */
    struct high_water high_water; /* what this job saves, if it is unsaved */
};

void dir_jobs_open(struct replica *r); /* reads what earlier starts have left */
void dir_jobs_tick(struct replica *r, int64_t now_ns);
void dir_jobs_close(struct replica *r); /* saves the last news; the loop ends after that */

#endif
