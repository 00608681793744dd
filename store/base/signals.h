/* The signals that stop a daemon. It blocks them, and reads them only once it has started. */
#ifndef QFS_BASE_SIGNALS_H
#define QFS_BASE_SIGNALS_H

#include <signal.h>

static inline sigset_t stop_signals(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGHUP);
    return set;
}

/* The signal stays pending. */
static inline bool stop_signal_is_pending(void)
{
    const sigset_t stops = stop_signals();
    sigset_t pending;

    sigemptyset(&pending); /* the kernel fills only a part of it */
    sigpending(&pending);
    sigandset(&pending, &pending, &stops);
    return !sigisemptyset(&pending);
}

#endif
