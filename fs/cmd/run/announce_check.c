/* The checks have a process of their own. Below the keeper they would count as a part of COMMAND,
 * and would inherit files of the mount, whose close waits for the member. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/cmd/base/child.h"
#include "fs/cmd/run/announce.h"
#include "store/base/fds.h"
#include "store/base/units.h"

enum { KEEPER_FD = STDERR_FILENO + 1 };

struct checker {
    struct client *c;
    const char *path;
    int interval_ms, timeout_ms;
    enum { UNCHECKED, HEALTHY, FAILING } state;
};

/* Of several failures in a row, only the first one is heard. */
static void become_check(void *data)
{
    const struct checker *k = data;
    sigset_t none;

    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    if (k->state == FAILING)
        (void)dup2(STDOUT_FILENO, STDERR_FILENO);
    child_exec((char *[]){(char[]){"/bin/sh"}, (char[]){"-c"},
                          client_format(k->c, "%s", k->c->option[CLIENT_CHECK]), NULL});
}

/* `failure` is NULL after a success. */
static void report(struct checker *k, const char *failure)
{
    const bool is_healthy = !failure;

    if (is_healthy != (k->state == HEALTHY))
        (void)send(KEEPER_FD, &is_healthy, sizeof is_healthy, MSG_NOSIGNAL);
    if (failure && k->state != FAILING)
        client_warn("\"%s\" is not announced for now: its check %s", k->path, failure);
    else if (!failure && k->state == FAILING)
        client_warn("the check of \"%s\" succeeds", k->path);
    k->state = failure ? FAILING : HEALTHY;
}

static void check_once(struct checker *k)
{
    struct client *c = k->c;
    struct child_job job = {.fd = -1};
    const int error = child_start(c, become_check, k, &job);
    struct pollfd fds[] = {{job.fd, POLLIN, 0}, {KEEPER_FD, POLLIN, 0}};

    if (error) {
        report(k, client_format(c, "cannot be started: %s", strerror(error)));
        return;
    }
    if (poll(fds, 2, k->timeout_ms) == 0) /* at once, since it takes time to end it */
        report(k, client_format(c, "did not end within %g s", k->timeout_ms / 1e3));
    child_finish(&job, CHILD_ENDED);
    if (*job.survivors) { /* further checks would pile up beside them */
        report(k, "has left processes that cannot be ended");
        (void)waitpid(job.keeper, NULL, 0);
    } else if (fds[0].revents && job.status) {
        report(k, client_format(c, "has failed with status %d", child_exit_status(job.status)));
    } else if (fds[0].revents) {
        report(k, NULL);
    }
}

/* Signals are meant for COMMAND, which may survive them. */
[[noreturn]] static void repeat_checks(struct checker *k, int keeper)
{
    const int null = open("/dev/null", O_RDWR);
    sigset_t all;

    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    if (setsid() < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(null, STDOUT_FILENO) < 0 ||
        dup2(keeper, KEEPER_FD) < 0 || fcntl(KEEPER_FD, F_SETFD, FD_CLOEXEC))
        _exit(OPTS_EXIT_FAILED);
    fds_close(KEEPER_FD + 1, ~0U);
    do {
        const size_t mark = client_mark(k->c);

        check_once(k);
        client_release(k->c, mark);
    } while (poll(&(struct pollfd){KEEPER_FD, POLLIN, 0}, 1, k->interval_ms) <= 0);
    _exit(0);
}

static int take_time(struct client *c, enum client_option option, int *ms)
{
    int64_t ns = *ms * MS;

    if (client_time(c, option, &ns))
        return OPTS_EXIT_USAGE;
    if (ns < 100 * MS || ns > 3600 * SECOND)
        return client_refuse_time(c, option, "100ms to 1h");
    *ms = (int)(ns / MS);
    return 0;
}

int announce_start_checks(struct client *c, const char *path, int *out)
{
    struct checker k = {.c = c, .path = path, .interval_ms = 2000, .timeout_ms = 3000};
    int pair[2];
    pid_t pid;

    if (!*c->option[CLIENT_CHECK]) /* an unset variable must not pass for health */
        return client_usage(c, "the command of --check is an empty string");
    if (take_time(c, CLIENT_INTERVAL, &k.interval_ms) ||
        take_time(c, CLIENT_TIMEOUT, &k.timeout_ms))
        return OPTS_EXIT_USAGE;
    pid = socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) ? -1 : fork();
    if (pid < 0)
        return client_fail(c, "cannot start a process: %s", strerror(errno));
    if (pid == 0)
        repeat_checks(&k, pair[1]);
    close(pair[1]);
    *out = pair[0];
    return 0;
}
