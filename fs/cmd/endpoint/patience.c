#include "fs/cmd/endpoint/patience.h"

#include <signal.h>

#include "fs/cmd/endpoint/revision.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { OUTAGE_MINUTES = 10, RETRY_MS = 200 };

/* A signal that is ignored, as under nohup, stays ignored. */
static sigset_t held_signals(void)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
    struct sigaction action;
    sigset_t held;

    sigemptyset(&held);
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
        if (!sigaction(signals[i], NULL, &action) && action.sa_handler != SIG_IGN)
            sigaddset(&held, signals[i]);
    return held;
}

void patience_hold_signals(void)
{
    const sigset_t held = held_signals();

    sigprocmask(SIG_BLOCK, &held, NULL);
    signal(SIGPIPE, SIG_IGN);
}

bool patience_pause(struct patience *p, long ms)
{
    const sigset_t held = held_signals();
    const int number = sigtimedwait(&held, NULL, &(struct timespec){.tv_nsec = ms * MS});

    if (number > 0)
        p->signal = number;
    return number <= 0;
}

bool patience_retry(struct patience *p)
{
    if (!p->until_ns) {
        p->until_ns = clock_boottime_ns() + OUTAGE_MINUTES * INT64_C(60000000000);
        client_warn("the tree does not answer: waiting for up to %d minutes; Ctrl-C gives up",
                    OUTAGE_MINUTES);
    }
    if (!patience_pause(p, RETRY_MS))
        p->until_ns = clock_boottime_ns();
    return clock_boottime_ns() < p->until_ns;
}

bool patience_await_tree(struct patience *p, int64_t *head)
{
    do {
        buf_clear(p->c->why);
        if (!revision_head(p->c, head))
            return true;
    } while (p->c->outage != CLIENT_EXIT_TOKEN && patience_retry(p));
    return false;
}

void patience_die(const struct patience *p)
{
    const sigset_t held = held_signals();

    raise(p->signal);
    sigprocmask(SIG_UNBLOCK, &held, NULL);
}
