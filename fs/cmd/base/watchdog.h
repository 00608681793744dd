/* --timeout has to hold while one call hangs. A signal handler cannot see to that, because a call
 * on a mount whose daemon restarts ends only if its process does. So a thread ends the process,
 * with the status of a timeout. It leaves the command a few seconds to end by itself. */
#ifndef QFS_FS_CMD_BASE_WATCHDOG_H
#define QFS_FS_CMD_BASE_WATCHDOG_H

#include <pthread.h>
#include <stdint.h>

struct watchdog {
    int64_t until_ns;
    bool runs;
    pthread_t thread;
    pthread_mutex_t lock; /* of `runs` */
    pthread_cond_t wake;
};

/* It does nothing unless the timeout is above 0. */
void watchdog_start(struct watchdog *w, int64_t timeout_ns);
/* Afterwards the thread is gone, so the process may fork. */
void watchdog_stop(struct watchdog *w);

#endif
