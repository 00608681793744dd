#include "fs/cmd/files/handler.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "fs/cmd/base/child.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "store/base/clock.h"
#include "store/base/units.h"

static void become_handler(void *data)
{
    const struct handler *h = data;
    const struct event *e = h->e;

    if (setenv("QUORUMFS_REVISION", client_format(h->c, "%" PRId64, h->rev), 1) ||
        (e && (setenv("QUORUMFS_EVENT", e->what, 1) ||
               setenv("QUORUMFS_PATH", *e->path ? e->path : ".", 1) ||
               setenv("QUORUMFS_OLD_PATH", e->old_path ? e->old_path : "", 1))))
        client_memory(NULL);
    sigprocmask(SIG_SETMASK, &h->mask, NULL);
    child_exec(h->c->run);
}

/* Blocks the signals that stop a watch. Returns a descriptor that is readable while one is pending,
 * or -1 with errno. */
static int defer_stop(sigset_t *before)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
    struct sigaction action;
    sigset_t set;

    sigemptyset(&set);
    sigprocmask(SIG_BLOCK, NULL, before);
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        if (!sigaction(numbers[i], NULL, &action) && action.sa_handler != SIG_IGN &&
            !sigismember(before, numbers[i]))
            sigaddset(&set, numbers[i]);
    sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC);
}

/* To a wildcard, a mount without a majority looks empty, so COMMAND may succeed with nothing. A
 * slow answer counts too, since another read may have failed meanwhile. */
static void look_for_outage(struct handler *h)
{
    const int64_t began_ns = clock_boottime_ns();
    const size_t mark = client_mark(h->c);

    if (!h->e && !h->saw_outage && endpoint_rules(h->c)->root)
        h->saw_outage = !endpoint_read(h->c, "revision") || clock_boottime_ns() - began_ns > SECOND;
    client_release(h->c, mark);
}

static const char *look_during_run(void *data, bool is_stopped)
{
    if (!is_stopped)
        look_for_outage(data);
    return is_stopped ? "was stopped" : NULL;
}

/* A signal stops the watch only when the command is ended: systemd takes a death by SIGTERM for
 * success. */
int handler_run(struct handler *h)
{
    enum { LOOK_MS = 500 };
    struct client *c = h->c;
    struct child_job job = {.fd = -1};
    const int stop = defer_stop(&h->mask);
    const int error = stop < 0 ? errno : child_start(c, become_handler, h, &job);
    const struct child_watch watch = {.timeout_ns = h->timeout_ns,
                                      .fd = &stop,
                                      .look_ms = LOOK_MS,
                                      .look = look_during_run,
                                      .data = h};
    bool is_stopped;

    if (error)
        return client_fail(c, "cannot start a process: %s", strerror(error));
    h->failure = child_await(c, &job, &watch);
    is_stopped = poll(&(struct pollfd){stop, POLLIN, 0}, 1, 0) > 0;
    child_finish(&job, is_stopped   ? CHILD_ENDED
                       : h->failure ? CHILD_ENDED_BUT_DAEMONS
                                    : CHILD_RELEASED);
    close(stop);
    if (*job.survivors)
        return client_fail(c, "\"%s\" goes on with \"%s\" of revision %" PRId64 ": %s", c->run[0],
                           h->e ? h->e->path : c->words[0], h->rev, job.survivors);
    sigprocmask(SIG_SETMASK, &h->mask, NULL);
    look_for_outage(h);
    if (!h->failure && job.status)
        h->failure = client_format(c, "has failed with status %d", child_exit_status(job.status));
    return 0;
}
