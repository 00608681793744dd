#include "fs/cmd/run/announce.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "fs/cmd/base/child.h"
#include "fs/cmd/endpoint/open.h"
#include "store/base/units.h"

enum { WITHDRAWAL_S = 3 }; /* for which a signal for the end is held back at most */

struct announcer {
    struct announcement *a;
    int checks; /* a socket; -1: there are none */
    bool is_healthy;
    pthread_t thread; /* since no call returns while the member is stopped */
    bool has_thread, is_stopping;
};

static bool is_readable(int fd)
{
    return poll(&(struct pollfd){fd, POLLIN, 0}, 1, 0) > 0;
}

static void hear_checks(struct announcer *n)
{
    while (is_readable(n->checks)) {
        if (recv(n->checks, &n->is_healthy, sizeof n->is_healthy, 0) > 0)
            continue;
        client_warn("\"%s\" is no longer announced: its checks were killed", n->a->path);
        n->is_healthy = false;
        n->checks = -1;
    }
}

static void put(struct announcement *a)
{
    const bool fails = a->put(a) != 0;

    if (fails && !a->is_lost && !is_readable(a->stop))
        client_warn("\"%s\" is not announced for now: %s", a->path, buf_cstr(a->c->why));
    else if (!fails && a->is_lost)
        client_warn("\"%s\" is announced again", a->path);
    a->is_listed = true;
    a->is_lost = fails;
    buf_clear(a->c->why);
}

static void withdraw(struct announcement *a, bool warns)
{
    a->is_listed = a->is_listed && a->withdraw(a);
    if (a->is_listed && warns)
        client_warn("\"%s\" cannot be removed, and stays until its TTL runs out: %s", a->path,
                    buf_cstr(a->c->why));
    buf_clear(a->c->why);
}

static void *tend_file(void *data)
{
    struct announcer *n = data;
    struct announcement *a = n->a;
    eventfd_t count;

    for (;;) {
        struct pollfd fds[] = {{a->stop, POLLIN, 0}, {n->checks, POLLIN, 0}};
        const size_t mark = client_mark(a->c);

        (void)poll(fds, 2, n->is_healthy || a->is_listed ? (int)(a->pause_ns / MS) : -1);
        if (fds[0].revents)
            break;
        hear_checks(n);
        if (n->is_healthy)
            put(a);
        else
            withdraw(a, fds[1].revents);
        client_release(a->c, mark);
    }
    (void)eventfd_read(a->stop, &count);
    withdraw(a, true);
    return NULL;
}

static void withdraw_before_end(void *data)
{
    struct announcer *n = data;
    struct timespec until;

    if (n->is_stopping || !n->has_thread)
        return;
    n->is_stopping = true;
    (void)eventfd_write(n->a->stop, 1);
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += WITHDRAWAL_S;
    n->has_thread = pthread_timedjoin_np(n->thread, NULL, &until) != 0;
    if (n->has_thread)
        client_warn("\"%s\" is not removed yet, but its command gets the signal now", n->a->path);
}

static int keep(struct child *child, void *data)
{
    struct announcer *n = data;
    struct announcement *a = n->a;
    int error;

    child->holds = client_format(a->c, "\"%s\" announced", a->path);
    a->stop = eventfd(0, EFD_CLOEXEC);
    error = a->stop < 0 ? errno : pthread_create(&n->thread, NULL, tend_file, n);
    n->has_thread = !error;
    child->before_end = withdraw_before_end;
    child->data = n;
    if (error) {
        client_warn("\"%s\" cannot be kept announced, so its command has to end: %s", a->path,
                    strerror(error));
        (void)child_end(child);
    }
    while (!error && !child_wait(child, 60 * SECOND))
        ;
    if (!error && !n->is_stopping)
        (void)eventfd_write(a->stop, 1);
    if (n->has_thread)
        pthread_join(n->thread, NULL);
    else /* an outage may have ended since the signal */
        withdraw(a, error);
    if (a->close)
        a->close(a);
    return error ? OPTS_EXIT_FAILED : 0;
}

int client_announce(struct client *c)
{
    struct announcer n = {.checks = -1, .is_healthy = !c->option[CLIENT_CHECK]};
    int status;

    if (n.is_healthy && (c->option[CLIENT_INTERVAL] || c->option[CLIENT_TIMEOUT]))
        return client_usage(c, "--interval and --timeout need --check");
    status = endpoint_takes_token(c, c->words[0]) ? announce_open_token(c, &n.a)
                                                  : announce_open_mount(c, &n.a);
    if (status)
        return status;
    status = child_check(c); /* or a mistyped COMMAND would cost the file that is there */
    if (!status)
        status = n.a->begin(n.a, n.is_healthy);
    n.a->is_listed = n.is_healthy;
    if (!status && !n.is_healthy)
        status = announce_start_checks(c, n.a->path, &n.checks);
    if (!status)
        status = child_run(c, (int[]){n.a->held, -1}, CHILD_SURVIVES, keep, &n);
    if (n.a->close)
        n.a->close(n.a);
    return status;
}
