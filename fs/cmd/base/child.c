/* The wrapper sends the keeper the number of each signal that it gets. The keeper sends the wrapper
 * one struct outcome.
 *
 * A signal for the whole process group, or for a whole unit of systemd, reaches COMMAND by itself.
 * It must not be passed on as well. The keeper recognizes such a signal by getting it, too. */
#include "fs/cmd/base/child.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/cmd/base/cleanup.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { CANNOT_RUN = 126, NOT_FOUND = 127, BY_SIGNAL = 128, DESCENDANTS_MAX = 1 << 16 };

static const int64_t LOOK_NS = 20000000; /* between two looks for orphans */
/* A sender that goes from one process to the next reaches all three within this time. */
static const int64_t TOGETHER_NS = 100000000;
/* The wrapper tells of a signal within this time, if it has got it. */
static const int64_t TOLD_NS = 5000000000;

struct outcome {
    int status;  /* as waitpid(2) tells it */
    bool leaves; /* the keeper ends now */
};

/* ---- COMMAND ---- */

static _Noreturn void become(char *const argv[], pid_t parent, int held, const sigset_t *mask)
{
    int error;

    cleanup_forget(CLEANUP_CONTROL); /* that is the keeper's */
    if (parent && (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent))
        _exit(OPTS_EXIT_FAILED);
    (void)fcntl(held, F_SETFD, 0);
    sigprocmask(SIG_SETMASK, mask, NULL);
    execvp(argv[0], argv);
    error = errno;
    client_warn("cannot run \"%s\": %s", argv[0], strerror(error));
    _exit(error == ENOENT ? NOT_FOUND : CANNOT_RUN);
}

int child_check(struct client *c)
{
    const char *name = c->run[0], *path = getenv("PATH");
    char *dirs = client_format(c, "%s", strchr(name, '/') ? "" : path ? path : "/bin:/usr/bin");

    for (const char *dir; (dir = strsep(&dirs, ":"));)
        if (!access(client_format(c, "%s%s%s", dir, *dir ? "/" : "", name), F_OK))
            return 0;
    client_explain(c, "cannot run \"%s\": %s", name, strerror(errno));
    return NOT_FOUND;
}

int child_run_plain(struct client *c, char *const *variables)
{
    const pid_t parent = getpid(), pid = fork();
    int status = 0;

    for (; pid == 0 && *variables; variables++)
        client_memory(putenv(*variables) ? NULL : c);
    if (pid == 0)
        become(c->run, parent, -1, NULL);
    if (pid < 0 || TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0)
        return -1;
    return WIFEXITED(status) ? WEXITSTATUS(status) : BY_SIGNAL + WTERMSIG(status);
}

/* ---- The keeper ---- */

/* `pkill quorumfs` must not reach the keeper, which would take that for a signal to the group. */
static void change_name(char *const argv[])
{
    size_t size = 0;

    for (int i = 0; argv[i] == argv[0] + size; i++)
        size += strlen(argv[i]) + 1;
    memset(argv[0], 0, size);
    snprintf(argv[0], size, "%s", CHILD_KEEPER_NAME);
    (void)prctl(PR_SET_NAME, CHILD_KEEPER_NAME);
}

static void silence(int fd)
{
    const int null = open("/dev/null", O_RDWR | O_CLOEXEC);

    if (null < 0 || null == fd)
        return;
    (void)dup2(null, fd);
    close(null);
}

/* The keeper must not keep the user's pipes open, nor a directory in use. Its own descriptors are
 * those that close on exec. */
static void let_go(void)
{
    DIR *all = opendir("/proc/self/fd");

    for (const struct dirent *e; all && (e = readdir(all));) {
        const int fd = (int)strtol(e->d_name, NULL, 10);

        if (e->d_name[0] != '.' && fd != STDERR_FILENO && fcntl(fd, F_GETFD) == 0)
            silence(fd);
    }
    if (all)
        closedir(all);
    if (chdir("/"))
        client_warn("cannot leave the working directory: %s", strerror(errno));
}

static void part_from_wrapper(struct child *child)
{
    close(child->wrapper);
    child->wrapper = -1;
    silence(STDERR_FILENO);
}

static void tell_wrapper(struct child *child, int status, bool leaves)
{
    struct outcome outcome;

    if (child->wrapper < 0)
        return;
    memset(&outcome, 0, sizeof outcome);
    outcome.status = status;
    outcome.leaves = leaves;
    (void)send(child->wrapper, &outcome, sizeof outcome, MSG_NOSIGNAL);
    part_from_wrapper(child);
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
        child->status = status;
    }
    return pid == 0;
}

static void note_signals(struct child *child)
{
    struct signalfd_siginfo info;

    while (read(child->signals, &info, sizeof info) == sizeof info)
        child->seen_ns[info.ssi_signo] = clock_boottime_ns();
}

/* timeout(1) signals the wrapper and then the group, so the wrapper may tell of it twice. */
static bool went_to_all(struct child *child, int number)
{
    const struct timespec patience = {0, (long)TOGETHER_NS};
    const int64_t now_ns = clock_boottime_ns(), seen_ns = child->seen_ns[number];
    sigset_t one;

    child->seen_ns[number] = 0;
    if (now_ns < child->delivered_ns[number])
        return true;
    sigemptyset(&one);
    sigaddset(&one, number);
    if ((!seen_ns || now_ns - seen_ns > TOLD_NS) && sigtimedwait(&one, NULL, &patience) != number)
        return false;
    child->delivered_ns[number] = clock_boottime_ns() + TOGETHER_NS;
    return true;
}

static void hear_wrapper(struct child *child)
{
    int number;

    if (recv(child->wrapper, &number, sizeof number, 0) != sizeof number) {
        part_from_wrapper(child);
        if (child->guarded && child->pid)
            kill(child->pid, SIGKILL);
    } else if (child->pid && (getpgid(child->pid) != getpgrp() || !went_to_all(child, number))) {
        kill(child->pid, number);
    }
}

/* Returns when something has happened, or the time is over. */
static void await_news(struct child *child, int64_t ns)
{
    struct pollfd fds[] = {{child->signals, POLLIN, 0}, {child->wrapper, POLLIN, 0}};

    (void)poll(fds, 2, (int)(ns / MS) + 1);
    note_signals(child);
    if (fds[1].revents)
        hear_wrapper(child);
}

bool child_wait(struct child *child, int64_t ns)
{
    const int64_t until = clock_boottime_ns() + ns;

    while (reap(child)) {
        if (!child->pid && !child->withholds_status)
            tell_wrapper(child, child->status, false);
        ns = until - clock_boottime_ns();
        if (ns <= 0)
            return false;
        await_news(child, ns);
    }
    return true;
}

struct processes {
    pid_t *list; /* owned */
    size_t n, cap;
};

static void add_process(struct processes *all, pid_t pid)
{
    if (all->n < DESCENDANTS_MAX && !ARRAY_RESERVE(all->list, all->cap, all->n + 1))
        all->list[all->n++] = pid;
}

/* Each thread has its own children. These files never wait for their process. */
static void add_children(struct processes *all, pid_t parent)
{
    char pattern[64];
    glob_t files = {0};
    int pid;

    snprintf(pattern, sizeof pattern, "/proc/%d/task/*/children", (int)parent);
    (void)glob(pattern, GLOB_NOSORT, NULL, &files); /* it may have ended */
    for (size_t i = 0; i < files.gl_pathc; i++) {
        FILE *children = fopen(files.gl_pathv[i], "re");

        while (children && fscanf(children, "%d", &pid) == 1)
            add_process(all, pid);
        if (children)
            fclose(children);
    }
    globfree(&files);
}

/* The pids in the /proc of another namespace would name other processes here. */
static bool has_own_proc(void)
{
    char self[16] = "";

    return readlink("/proc/self", self, sizeof self - 1) > 0 && strtol(self, NULL, 10) == getpid();
}

/* All are listed before the first one gets the signal, so what a trap starts does not get it. */
static void signal_descendants(const struct child *child, int number)
{
    struct processes all = {0};

    if (has_own_proc())
        add_children(&all, getpid());
    for (size_t i = 0; i < all.n; i++)
        add_children(&all, all.list[i]);
    if (child->pid > 0)
        kill(child->pid, number);
    for (size_t i = 0; i < all.n; i++)
        if (all.list[i] != child->pid)
            kill(all.list[i], number);
    free(all.list);
}

/* A process that waits for a stopped member cannot end, so this gives up after another second. */
void child_end(struct child *child, int64_t grace_ns)
{
    int64_t until_ns = clock_boottime_ns() + grace_ns;

    signal_descendants(child, SIGTERM);
    while (reap(child) && clock_boottime_ns() < until_ns)
        await_news(child, LOOK_NS);
    until_ns = clock_boottime_ns() + SECOND;
    while (reap(child) && clock_boottime_ns() < until_ns) {
        signal_descendants(child, SIGKILL);
        await_news(child, LOOK_NS);
    }
}

/* The keeper forgets the signals that COMMAND was not there to get. The new process waits for that,
 * or a signal that it has handled could be forgotten too, and be passed on a second time. */
static pid_t fork_command(struct child *child)
{
    int gate[2], error;
    pid_t pid;

    if (pipe2(gate, O_CLOEXEC))
        return -1;
    pid = fork();
    error = errno;
    if (pid > 0) {
        note_signals(child);
        memset(child->seen_ns, 0, sizeof child->seen_ns);
    }
    close(gate[1]);
    if (pid == 0)
        (void)poll(&(struct pollfd){gate[0], POLLIN, 0}, 1, -1);
    close(gate[0]);
    errno = error;
    return pid;
}

static void start_command(struct client *c, struct child *child, int held, const sigset_t *mask)
{
    const pid_t parent = child->guarded ? getpid() : 0;

    change_name(c->argv);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    child->pid = fork_command(child);
    if (child->pid == 0)
        become(c->run, parent, held, mask);
    if (child->pid < 0) {
        client_warn("cannot start a process: %s", strerror(errno));
        child->pid = 0;
        child->status = W_EXITCODE(OPTS_EXIT_FAILED, 0);
    }
    let_go();
}

/* ---- The wrapper ---- */

static void raise_unblocked(int number)
{
    sigset_t one;

    sigemptyset(&one);
    sigaddset(&one, number);
    raise(number);
    sigprocmask(SIG_UNBLOCK, &one, NULL);
    sigprocmask(SIG_BLOCK, &one, NULL);
}

static void pass_signals(int signals, int keeper)
{
    struct signalfd_siginfo info;

    while (read(signals, &info, sizeof info) == sizeof info) {
        const int number = (int)info.ssi_signo;

        if (number != SIGCHLD)
            (void)send(keeper, &number, sizeof number, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (number == SIGTSTP || number == SIGTTIN || number == SIGTTOU)
            raise_unblocked(number); /* a shell waits until this process has stopped */
    }
}

static int wrap(struct client *c, pid_t pid, int keeper, int signals)
{
    struct pollfd fds[] = {{keeper, POLLIN, 0}, {signals, POLLIN, 0}};
    struct outcome outcome;
    ssize_t n;

    while (poll(fds, 2, -1) < 0 || !fds[0].revents)
        pass_signals(signals, keeper);
    do /* the error says only that the keeper has left a signal unread */
        n = recv(keeper, &outcome, sizeof outcome, 0);
    while (n < 0 && errno == ECONNRESET);
    if (n != sizeof outcome)
        return client_fail(c, "the process %s, which supervises the command \"%s\", was killed",
                           CHILD_KEEPER_NAME, c->run[0]);
    if (outcome.leaves)
        (void)waitpid(pid, NULL, 0);
    if (WIFEXITED(outcome.status))
        return WEXITSTATUS(outcome.status);
    /* A shell ends its loop after Ctrl-C only if its child has died of it. */
    (void)prctl(PR_SET_DUMPABLE, 0);
    signal(WTERMSIG(outcome.status), SIG_DFL);
    raise_unblocked(WTERMSIG(outcome.status));
    return BY_SIGNAL + WTERMSIG(outcome.status);
}

int child_run(struct client *c, int held, bool guarded, child_keep_cb keep, void *data)
{
    struct child child = {.guarded = guarded};
    sigset_t all, before;
    int pair[2] = {-1, -1}, status;
    pid_t pid = -1;

    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    child.signals = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
    if (child.signals >= 0 && !socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
        pid = fork();
    if (pid == 0) {
        close(pair[0]);
        child.wrapper = pair[1];
        start_command(c, &child, held, &before);
        status = keep(&child, data);
        tell_wrapper(&child, status ? W_EXITCODE(status, 0) : child.status, true);
        _exit(0);
    }
    if (pid < 0)
        return client_fail(c, "cannot start a process: %s", strerror(errno));
    cleanup_forget(CLEANUP_CONTROL);
    close(held);
    close(pair[1]);
    status = wrap(c, pid, pair[0], child.signals);
    close(pair[0]);
    close(child.signals);
    return status;
}
