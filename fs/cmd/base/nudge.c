#include "fs/cmd/base/nudge.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/base/trees.h"

enum { NUDGE_SIGNAL = SIGURG }; /* by default it is ignored, so a late one does no harm */

static void on_signal(int)
{
}

void nudge_begin(struct nudge *n)
{
    const struct itimerspec each_second = {.it_value.tv_sec = 1, .it_interval.tv_sec = 1};
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = NUDGE_SIGNAL};
    sigset_t set;

    n->runs = !timer_create(CLOCK_MONOTONIC, &event, &n->timer);
    if (!n->runs) {
        client_warn("this command may wait for a majority: cannot make a timer: %s",
                    strerror(errno));
        return;
    }
    sigemptyset(&set);
    sigaddset(&set, NUDGE_SIGNAL);
    sigaction(NUDGE_SIGNAL, &(struct sigaction){.sa_handler = on_signal}, &n->old_action);
    pthread_sigmask(SIG_UNBLOCK, &set, &n->old_mask);
    timer_settime(n->timer, 0, &each_second, nullptr);
}

void nudge_end(struct nudge *n)
{
    const int error = errno;

    if (!n->runs)
        return;
    timer_delete(n->timer);
    pthread_sigmask(SIG_SETMASK, &n->old_mask, nullptr);
    sigaction(NUDGE_SIGNAL, &n->old_action, nullptr);
    errno = error;
}

int nudge_stat(const char *path, struct stat *st, int flags)
{
    struct nudge nudge;
    int result;

    nudge_begin(&nudge);
    result = fstatat(AT_FDCWD, path, st, flags);
    nudge_end(&nudge);
    return result;
}

bool nudge_exists(const char *path)
{
    return !nudge_stat(path, &(struct stat){}, 0);
}

char *nudge_realpath(struct client *c, const char *absolute)
{
    bool has_link = false;
    struct nudge nudge;
    char *real;

    nudge_begin(&nudge);
    real = realpath(absolute, nullptr);
    nudge_end(&nudge);
    if (real || errno != EINTR)
        return real;
    if (!trees_mount_of(c, trees_follow_outer_links(c, absolute, &has_link)))
        return realpath(absolute, nullptr);
    errno = ETIMEDOUT;
    return nullptr;
}
