/* `quorumfs lock`. A process holds .quorum/locks/NAME while it has that file open for writing.
 *
 * With --limit N there are N places, the locks NAME.1 to NAME.N. A process holds NAME.queue while
 * it looks for a free place, so places are given in the order of arrival. It takes NAME shared
 * before its place, which excludes those without --limit. NAME is granted in the order of arrival
 * too, so neither kind starves the other.
 *
 * With a token, a member takes the same locks for a lease (token_lock.h). */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <sysexits.h>
#include <unistd.h>

#include "fs/cmd/base/child.h"
#include "fs/cmd/base/path.h"
#include "fs/cmd/base/processes.h"
#include "fs/cmd/base/show.h"
#include "fs/cmd/base/watchdog.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/mount/control.h"
#include "fs/cmd/endpoint/mount/mount.h"
#include "fs/cmd/endpoint/open.h"
#include "fs/cmd/endpoint/request/token_lock.h"
#include "fs/common/progress.h"
#include "fs/common/settings/value.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum {
    TICK_MS = 100,        /* between two looks at the lock */
    LOOK_AGAIN_MS = 1000, /* for a free place: a release by flock(2) causes no event here */
    VALUE_MAX = 4095,     /* a newline follows */
};

struct lock {
    struct client *c;
    const char *name;
    struct token_lock *by_token; /* NULL: it is on a mount */
    int64_t places;              /* 0: no --limit */
    int64_t timeout_ns;          /* -1: none */
    int64_t deadline_ns;
    int64_t session_ttl_ns, grace_ns;
    bool has_waited; /* a running member has had its request */
    int fd;          /* of NAME, or of the place */
    int shared;      /* of NAME beside a place; else -1 */
    int done;        /* an eventfd that ends the watcher */
    _Atomic bool lost;
    _Atomic unsigned answers; /* how often the member has answered the watcher */
};

/* ---- Taking it ---- */

static void on_alarm(int number)
{
    (void)number; /* it only interrupts the wait */
}

/* The alarm is repeated, since the first one may come between two calls. */
static void set_alarm(int64_t ns)
{
    const struct itimerval timer = {
        .it_value = {(time_t)(ns / SECOND), ns ? (long)(ns % SECOND / 1000) | 1 : 0},
        .it_interval = {0, ns ? TICK_MS * 1000 : 0}};

    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
    setitimer(ITIMER_REAL, &timer, NULL);
}

static bool is_late(const struct lock *l)
{
    return l->timeout_ns >= 0 && clock_boottime_ns() >= l->deadline_ns;
}

/* Returns the descriptor, or -1 with errno. EAGAIN: another process holds the lock. */
static int open_lock(const struct lock *l, const char *suffix, bool waits)
{
    const size_t mark = client_mark(l->c);
    const char *path = client_format(l->c, "%s/locks/%s%s", mount_control(l->c), l->name, suffix);
    int fd, error;

    do
        fd = open(path, O_WRONLY | O_CLOEXEC | (waits && l->timeout_ns != 0 ? 0 : O_NONBLOCK));
    while (fd < 0 && errno == EINTR && !is_late(l));
    error = errno == EINTR ? EAGAIN : errno;
    client_release(l->c, mark);
    errno = error;
    return fd;
}

/* Takes NAME shared, or makes sure that l->shared has it still. Returns 0 or an errno. */
static int share_name(struct lock *l, bool waits)
{
    const char *path = client_format(l->c, "%s/locks/%s", mount_control(l->c), l->name);
    int error;

    do {
        if (l->shared < 0)
            l->shared = open(path, O_RDONLY | O_CLOEXEC);
        error = l->shared < 0 || flock(l->shared, LOCK_SH | (waits && l->timeout_ns ? 0 : LOCK_NB))
                    ? errno
                    : 0;
    } while (error == EINTR && !is_late(l));
    return error == EINTR ? EAGAIN : error;
}

static void give_back(struct lock *l)
{
    if (l->by_token)
        token_lock_give_back(l->by_token);
    if (l->fd >= 0)
        close(l->fd);
    if (l->shared >= 0)
        close(l->shared);
    l->fd = l->shared = -1;
}

static int open_free_place(const struct lock *l)
{
    for (int64_t i = 1; i <= l->places; i++) {
        char suffix[32];
        int fd;

        snprintf(suffix, sizeof suffix, ".%" PRId64, i);
        fd = open_lock(l, suffix, false);
        if (fd >= 0 || errno != EAGAIN)
            return fd;
    }
    errno = EAGAIN;
    return -1;
}

/* Returns when a lock with our name in its own may have been released. */
static void await_release(const struct lock *l, int watch)
{
    const int64_t until = clock_boottime_ns() + LOOK_AGAIN_MS * MS;
    char events[4096];
    int64_t left;

    while (!is_late(l) && (left = until - clock_boottime_ns()) > 0) {
        ssize_t n = 0;

        if (poll(&(struct pollfd){watch, POLLIN, 0}, 1, (int)(left / MS) + 1) > 0)
            n = read(watch, events, sizeof events);
        if (n > 0 && memmem(events, (size_t)n, l->name, strlen(l->name)))
            return;
    }
}

/* Without inotify a free place is found by the next look. */
static int await_place(const struct lock *l)
{
    const int watch = inotify_init1(IN_CLOEXEC);
    int fd, error;

    (void)inotify_add_watch(watch, client_format(l->c, "%s/locks", mount_control(l->c)),
                            IN_CLOSE_WRITE);
    while ((fd = open_free_place(l)) < 0 && errno == EAGAIN && !is_late(l))
        await_release(l, watch);
    error = errno;
    if (watch >= 0)
        close(watch);
    errno = error;
    return fd;
}

/* Takes NAME shared and a place, or neither. Returns 0 or an errno. ESTALE: NAME was lost during
 * the wait for the place. */
static int take_place(struct lock *l, bool waits)
{
    int error = share_name(l, waits);

    if (!error) {
        l->fd = waits ? await_place(l) : open_free_place(l);
        error = l->fd < 0 ? errno : share_name(l, false);
    }
    if (error)
        give_back(l);
    return error;
}

/* Returns 0 or an errno. */
static int take_in_turn(struct lock *l)
{
    const int fd = open_lock(l, l->places ? ".queue" : "", true);
    int error;

    if (fd < 0)
        return errno;
    if (!l->places) {
        l->fd = fd;
        return 0;
    }
    l->has_waited = true;
    error = take_place(l, true);
    close(fd);
    return error;
}

/* A call that the member has got fails in other ways than one on a dead mount, or on none. */
static bool is_restart(struct lock *l, int error)
{
    if (error == ESHUTDOWN || endpoint_has_restarted(error))
        l->has_waited = true;
    return l->has_waited && error != EAGAIN &&
           (error == ENOENT || endpoint_is_outage(error) || endpoint_has_restarted(error));
}

/* The request ends with the daemon, so it is made again when the next one runs. */
static int take_over_restarts(struct lock *l)
{
    const size_t mark = client_mark(l->c);

    for (bool has_warned = false;; has_warned = true) {
        const int error = take_in_turn(l);

        if (!error || !is_restart(l, error) || is_late(l))
            return error;
        if (!has_warned)
            client_warn(
                "the member has stopped or is cut off: the wait for the lock \"%s\" goes on",
                l->name);
        client_release(l->c, mark);
        (void)poll(NULL, 0, TICK_MS);
    }
}

static int explain_failure(struct lock *l, int error)
{
    if (error == EAGAIN) { /* a wait that is interrupted does not tell what it has waited for */
        client_explain(l->c, "the lock \"%s\" is held by another process%s", l->name,
                       l->timeout_ns > 0 ? ", or the cluster has not answered in time" : "");
        return EX_TEMPFAIL;
    }
    if (l->timeout_ns > 0 && is_restart(l, error)) {
        client_explain(l->c, "timed out while waiting for the lock \"%s\": the member is not back",
                       l->name);
        return EX_TEMPFAIL;
    }
    return client_fail(l->c, "cannot take the lock \"%s\": %s", l->name, client_strerror(error));
}

static int take_on_mount(struct lock *l)
{
    int error;

    if (l->timeout_ns > 0)
        set_alarm(l->timeout_ns);
    error = take_over_restarts(l);
    if (l->timeout_ns > 0)
        set_alarm(0);
    /* A busy queue does not mean that all places are taken. */
    if (l->places && error == EAGAIN)
        error = take_place(l, false);
    return error ? explain_failure(l, error) : 0;
}

static int take(struct lock *l)
{
    const char *name = client_keep(l->c, show_escaped(l->name));
    struct progress progress = {.doing = client_format(l->c, "waiting for the lock \"%s\"", name)};
    int status;

    progress_begin(&progress);
    l->deadline_ns = clock_boottime_ns() + l->timeout_ns;
    status = l->by_token
                 ? token_lock_take(l->by_token, l->timeout_ns < 0 ? INT64_MAX : l->deadline_ns)
                 : take_on_mount(l);
    progress_end(&progress);
    return status == TOKEN_LOCK_BUSY ? explain_failure(l, EAGAIN) : status;
}

/* If the lock was lost before the token was read, that is the token of the next holder. So the
 * lock is looked at afterwards. */
static int prepare(struct lock *l)
{
    const char *value = l->c->option[CLIENT_VALUE];
    const char *ttl = endpoint_read(l->c, "config/session-ttl");
    char token[32] = "";

    if (!ttl || !value_time(ttl, &l->session_ttl_ns))
        return client_fail(l->c, "cannot read the setting session-ttl: %s", client_strerror(errno));
    if (value && write(l->fd, client_format(l->c, "%s\n", value), strlen(value) + 1) < 0)
        return client_fail(l->c, "cannot set the value of the lock \"%s\": %s", l->name,
                           client_strerror(errno));
    if (fgetxattr(l->fd, "user.quorum.token", token, sizeof token - 1) < 0 ||
        flock(l->fd, LOCK_EX | LOCK_NB))
        return client_fail(l->c, "the lock \"%s\" is lost: %s", l->name, client_strerror(errno));
    client_memory(setenv("QUORUMFS_TOKEN", token, 1) ? NULL : l);
    return 0;
}

/* ---- Holding it ---- */

/* A thread, because poll(2) does not return while the member is stopped. It goes on after a loss,
 * since a daemon that ends waits for a holder that polls. */
static void *watch_lock(void *data)
{
    struct lock *l = data;
    struct pollfd fds[] = {{l->fd, 0, 0}, {l->shared, 0, 0}, {l->done, POLLIN, 0}};

    while (!fds[2].revents) {
        if (poll(fds, 3, TICK_MS) > 0 && (fds[0].revents || fds[1].revents)) {
            l->lost = true;
            (void)poll(&fds[2], 1, TICK_MS);
        }
        l->answers++;
    }
    /* A loss fails a close that waits, so it may be the very reason why the job has ended. */
    if (poll(fds, 3, 0) > 0 && (fds[0].revents || fds[1].revents))
        l->lost = true;
    return NULL;
}

static void *renew_lock(void *data)
{
    struct lock *l = data;

    token_lock_renew(l->by_token, l->done);
    l->lost = token_lock_loss(l->by_token, &(int64_t){0}) != NULL;
    return NULL;
}

static const char *hold_by_token(struct lock *l, struct child *child)
{
    const char *lost;

    child->withholds_status = true;
    while (!(lost = token_lock_loss(l->by_token, &child->grace_ns))) {
        child->withholds_status = child->pid != 0; /* it has ended under the lock */
        if (child_wait(child, TICK_MS * MS))
            break;
    }
    return lost;
}

/* Returns why the lock is lost, or NULL when the job has ended. A member renews its session
 * after a third of session-ttl, so one that is silent for half of it has the lock still. Ticks are
 * counted, not time: this process may have been stopped itself. */
static const char *hold(struct lock *l, struct child *child)
{
    const int64_t tick_ns = TICK_MS * MS;
    unsigned answers = l->answers;
    unsigned answers_since_end = 0;
    int64_t silent = 0;

    child->withholds_status = true;
    while (!child_wait(child, tick_ns)) {
        silent = l->answers == answers ? silent + 1 : 0;
        answers = l->answers;
        if (l->lost)
            return "the member has ended, or was cut off from the others";
        if (silent * tick_ns >= l->session_ttl_ns / 2)
            return "the member does not answer";
        /* COMMAND has left descendants. Its status counts when a whole poll has followed its end:
         * the first answer may be older than that, and the second one may have been under way. */
        if (!child->pid && !silent && ++answers_since_end == 3)
            child->withholds_status = false;
    }
    return NULL;
}

static int keep(struct child *child, void *data)
{
    struct lock *l = data;
    pthread_t watcher = 0;
    const char *lost;
    bool has_ended = true;
    int error;

    child->holds = client_format(l->c, "the lock \"%s\"", l->name);
    l->done = eventfd(0, EFD_CLOEXEC);
    error = l->done < 0 ? errno
                        : pthread_create(&watcher, NULL, l->by_token ? renew_lock : watch_lock, l);
    lost = error ? strerror(error) : l->by_token ? hold_by_token(l, child) : hold(l, child);
    if (lost) {
        has_ended = child_end(child); /* first, since the message waits if nobody reads stderr */
        client_warn("the lock \"%s\" is lost, so \"%s\" has to end: %s", l->name, l->c->run[0],
                    lost);
    }
    if (!error) {
        (void)eventfd_write(l->done, 1);
        pthread_join(watcher, NULL);
    }
    if (!lost && l->lost)
        client_warn(
            l->by_token
                ? "the lock \"%s\" was lost as \"%s\" ended"
                : "the lock \"%s\" is lost, so the last writes of \"%s\" may have been dropped",
            l->name, l->c->run[0]);
    if (l->done >= 0)
        close(l->done);
    if (has_ended) /* a member that was only slow has the lock still */
        give_back(l);
    return lost || l->lost ? OPTS_EXIT_FAILED : 0;
}

static dev_t device_of(int fd)
{
    struct statx st;

    return statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st)
               ? 0
               : makedev(st.stx_dev_major, st.stx_dev_minor);
}

/* The lock's end commits what was written to FILE of `lock NAME COMMAND > FILE`, unless this
 * process is dead. It dies of the signal that ends the job, so it must hold the lock until then.
 * Returns a descriptor for that, or -1 if it has inherited no such file. */
static int hold_for_output(const struct lock *l)
{
    bool has_output = false;

    if (l->fd < 0)
        return -1;
    for (struct file_scan file = {.pid = getpid()}; process_next_file(&file);)
        has_output = has_output || (fcntl(file.fd, F_GETFD) == 0 &&
                                    (fcntl(file.fd, F_GETFL) & O_ACCMODE) != O_RDONLY &&
                                    device_of(file.fd) == device_of(l->fd));
    return has_output ? fcntl(l->fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1) : -1;
}

/* On a mount, what the job has started holds the lock by its descriptors if the keeper is killed.
 * With a token the guard ends it. If that is killed too, this process adopts it and does so. */
static int run_job(struct lock *l)
{
    const int until_death = hold_for_output(l);
    struct child orphans = {.signals = -1, .wrapper = -1};
    int status;

    if (l->by_token) {
        if (!waitid(P_ALL, 0, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT)) /* from before exec */
            pid_list_add_descendants(&orphans.daemons, &(struct pid_list){0});
        (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    }
    status = child_run(l->c, (int[]){l->fd, l->shared}, l->grace_ns, keep, l);
    if (until_death >= 0)
        close(until_death);
    if (l->by_token)
        token_lock_disconnect(l->by_token);
    if (l->by_token && l->c->why->len && child_end(&orphans))
        give_back(l);
    free(orphans.daemons.pids);
    return status;
}

/* ---- Arguments ---- */

/* NAME may be the path of a file in .quorum/locks. */
static int find_lock(struct lock *l, struct token_lock *by_token)
{
    static const char locks[] = ".quorum/locks";
    struct client *c = l->c;
    const char *word = c->words[0], *slash = strrchr(word, '/'), *dir = NULL;
    const char *suffix = l->places ? ".queue" : "";
    const bool takes_token = endpoint_takes_token(c, word);

    l->name = slash && !takes_token ? slash + 1 : word;
    if (slash && !takes_token)
        dir = path_resolve(c, client_format(c, "%.*s/", (int)(slash - word), word), true);
    if (slash && !takes_token && !dir)
        return client_fail(c, "cannot look at \"%s\": %s", word, client_strerror(errno));
    if (!store_lock_name_ok(client_format(c, "%s%s", l->name, suffix),
                            strlen(l->name) + strlen(suffix)) ||
        (dir && (strlen(dir) <= strlen(locks) || strcmp(dir + strlen(dir) - strlen(locks), locks))))
        return client_usage(c,
                            "bad name \"%s\" for a lock: allowed are up to %zu bytes, "
                            "without a slash, and without a dot at the beginning",
                            word, 200 - strlen(suffix));
    if (!takes_token)
        return mount_open(c, dir);
    l->by_token = by_token;
    return token_lock_open(by_token, c, l->places, l->grace_ns);
}

int client_lock(struct client *c)
{
    struct lock l = {.c = c, .timeout_ns = -1, .grace_ns = SECOND, .fd = -1, .shared = -1};
    struct token_lock by_token = {0};
    struct watchdog watchdog;
    int status = client_number(c, CLIENT_LIMIT, TOKEN_PLACES_MAX, &l.places);

    if (!status)
        status = client_time(c, CLIENT_TIMEOUT, &l.timeout_ns);
    if (!status)
        status = client_time(c, CLIENT_GRACE, &l.grace_ns);
    if (!status && c->option[CLIENT_VALUE] && strlen(c->option[CLIENT_VALUE]) > VALUE_MAX)
        status = client_usage(c, "--value is too long: allowed are %d bytes", VALUE_MAX);
    if (status)
        return status;
    watchdog_start(&watchdog, l.timeout_ns);
    status = find_lock(&l, &by_token);
    if (!status)
        status = take(&l);
    watchdog_stop(&watchdog);
    if (!status && !l.by_token)
        status = prepare(&l);
    if (!status)
        return run_job(&l);
    give_back(&l);
    return status;
}
