/* The child stays in this process group, so that it can use the terminal. To find what it has
 * started, this process adopts its orphans. */
#include "fs/cmd/client/child.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/cmd/client/cleanup.h"
#include "store/base/clock.h"

enum { CANNOT_RUN = 126, NOT_FOUND = 127, BY_SIGNAL = 128, ASKED_MAX = 1024 };

static const int64_t SECOND_NS = 1000000000;
static const int64_t LOOK_NS = 20000000; /* between two looks for orphans */

static _Noreturn void become(char *const argv[], pid_t parent, int shared, const sigset_t *mask)
{
    int error;

    cleanup_forget(CLEANUP_CONTROL); /* that is the parent's */
    if (parent && (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent))
        _exit(OPTS_EXIT_FAILED);
    if (shared >= 0)
        (void)fcntl(shared, F_SETFD, 0);
    sigprocmask(SIG_SETMASK, mask, NULL);
    execvp(argv[0], argv);
    error = errno;
    client_warn("cannot run \"%s\": %s", argv[0], strerror(error));
    _exit(error == ENOENT ? NOT_FOUND : CANNOT_RUN);
}

int child_start(struct client *c, struct child *child, bool guarded, int shared)
{
    static const int signals[] = {SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
    const pid_t parent = guarded ? getpid() : 0;
    sigset_t before;

    sigemptyset(&child->signals);
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
        sigaddset(&child->signals, signals[i]);
    sigprocmask(SIG_BLOCK, &child->signals, &before);
    if (guarded)
        (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    child->pid = fork();
    if (child->pid < 0)
        return client_fail(c, "cannot start a process: %s", strerror(errno));
    if (child->pid == 0)
        become(c->run, parent, shared, &before);
    signal(SIGPIPE, SIG_IGN); /* a warning that nobody reads must not end this process */
    return 0;
}

/* False: there are no children any more. */
static bool reap(struct child *child)
{
    int status;
    pid_t pid;

    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        if (pid != child->pid)
            continue;
        child->pid = 0;
        child->status = WIFEXITED(status) ? WEXITSTATUS(status) : BY_SIGNAL + WTERMSIG(status);
    }
    return pid == 0;
}

/* Returns after one signal, or when the time is over. The child has got a key of the terminal by
 * itself. A hangup goes only to the leader of the session. */
static void take_signal(struct child *child, int64_t ns)
{
    const struct timespec time = {(time_t)(ns / SECOND_NS), (long)(ns % SECOND_NS)};
    siginfo_t info;
    const int number = sigtimedwait(&child->signals, &info, &time);

    if (number > 0 && number != SIGCHLD && child->pid > 0 &&
        (info.si_code != SI_KERNEL || number == SIGHUP))
        kill(child->pid, number);
}

bool child_wait(struct child *child, int64_t ns)
{
    const int64_t until = clock_boottime_ns() + ns;

    while (reap(child) && child->pid && (ns = until - clock_boottime_ns()) > 0)
        take_signal(child, ns);
    return child->pid == 0;
}

struct asked { /* the processes that have got SIGTERM */
    pid_t list[ASKED_MAX];
    size_t n;
};

static void signal_one(pid_t pid, struct asked *asked)
{
    if (!asked) {
        kill(pid, SIGKILL);
        return;
    }
    for (size_t i = 0; i < asked->n; i++)
        if (asked->list[i] == pid)
            return;
    if (asked->n < ASKED_MAX)
        asked->list[asked->n++] = pid;
    kill(pid, SIGTERM);
}

/* Sends SIGTERM to each child that is not in `asked`, or, without that, SIGKILL to all. */
static void signal_children(const struct child *child, struct asked *asked)
{
    FILE *children = fopen("/proc/thread-self/children", "re");
    int pid;

    if (child->pid > 0)
        signal_one(child->pid, asked);
    while (children && fscanf(children, "%d", &pid) == 1)
        signal_one(pid, asked);
    if (children)
        fclose(children);
}

/* A process that waits for a stopped member cannot end, so this gives up after another second. */
void child_end(struct child *child)
{
    const int64_t kill_ns = clock_boottime_ns() + SECOND_NS;
    struct asked asked = {0};

    while (reap(child) && clock_boottime_ns() < kill_ns + SECOND_NS) {
        signal_children(child, clock_boottime_ns() < kill_ns ? &asked : NULL);
        take_signal(child, LOOK_NS);
    }
}
