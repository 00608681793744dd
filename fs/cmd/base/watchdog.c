#include "fs/cmd/base/watchdog.h"

#include <signal.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "fs/cmd/base/client.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { MARGIN_S = 3 };

static void *run(void *data)
{
    static const char text[] = "quorumfs: timed out, and the cluster does not answer\n";
    struct watchdog *w = data;

    pthread_mutex_lock(&w->lock);
    while (w->runs && clock_boottime_ns() < w->until_ns)
        (void)cond_wait_until(&w->wake, &w->lock, w->until_ns);
    if (w->runs) {
        (void)!write(STDERR_FILENO, text, sizeof text - 1);
        _exit(EX_TEMPFAIL);
    }
    pthread_mutex_unlock(&w->lock);
    return NULL;
}

void watchdog_start(struct watchdog *w, int64_t timeout_ns)
{
    sigset_t all, before;
    int error;

    *w = (struct watchdog){.runs = timeout_ns > 0 && timeout_ns / SECOND < INT32_MAX};
    if (!w->runs)
        return;
    w->until_ns = clock_boottime_ns() + timeout_ns + MARGIN_S * SECOND;
    pthread_mutex_init(&w->lock, NULL);
    cond_init(&w->wake);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    error = pthread_create(&w->thread, NULL, run, w);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error) {
        w->runs = false;
        client_warn("--timeout may be exceeded: cannot start a thread: %s", strerror(error));
    }
}

void watchdog_stop(struct watchdog *w)
{
    if (!w->runs)
        return;
    pthread_mutex_lock(&w->lock);
    w->runs = false;
    pthread_cond_signal(&w->wake);
    pthread_mutex_unlock(&w->lock);
    pthread_join(w->thread, NULL);
    pthread_cond_destroy(&w->wake);
    pthread_mutex_destroy(&w->lock);
}
