/* A line of progress on a terminal, for work that takes long. A thread writes it to stderr, so the
 * work only counts. Nothing is written if stderr is no terminal, or if the work is quick. */
#ifndef QFS_FS_PROGRESS_H
#define QFS_FS_PROGRESS_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct progress {
    /* Set by the caller. */
    const char *doing;    /* as "copying" */
    const char *unit;     /* as "files"; NULL: bytes */
    const char *database; /* not NULL: `done` is the size of the database in this directory */
    _Atomic int64_t done, total; /* 0: not known */

    bool running, ending, shown;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t wake;
};

void progress_begin(struct progress *p);
/* Erases the line. It may be called again. */
void progress_end(struct progress *p);

#endif
