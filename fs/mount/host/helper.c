#include "fs/mount/host/helper.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "store/base/clock.h"
#include "store/base/err.h"
#include "store/base/failpoint.h"
#include "store/base/fds.h"
#include "store/base/log.h"

enum { RESPAWN_MS = 100 }; /* a supervisor that fails at once is not started more often */
enum { NO_SOCKET = -2, CLOSE_WAIT_MS = 2000, CLOSE_LOOK_MS = 5, NOBODY = 65534, HARMLESS_BYTES = 128 << 20, HARMLESS_CPU_S = 20 };

/* ---- A helper ---- */

/* Has the process killed when its parent dies, which may have happened already. */
static void die_with(pid_t parent)
{
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent)
        _exit(0);
}

static void limit(unsigned what, rlim_t n)
{
    struct rlimit now;

    if (getrlimit(what, &now))
        _exit(1);
    n = n < now.rlim_max ? n : now.rlim_max;
    if (setrlimit(what, &(struct rlimit){n, n}))
        _exit(1);
}

#if defined(__has_feature)
#define MAPS_TERABYTES (__has_feature(address_sanitizer) || __has_feature(thread_sanitizer))
#elif defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define MAPS_TERABYTES 1
#else
#define MAPS_TERABYTES 0
#endif

/* Gives up all rights. A process that fails to has to end. */
static void be_harmless(int control, int kept)
{
    struct __user_cap_header_struct caps = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};

    close(control);
    close(kept);
    if (geteuid() == 0 && setgroups(0, NULL) == 0 && setresgid(NOBODY, NOBODY, NOBODY) == 0)
        (void)!setresuid(NOBODY, NOBODY, NOBODY); /* a container may forbid it: root without capabilities is left then */
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || syscall(SYS_capset, &caps, none))
        _exit(1);
    if (!MAPS_TERABYTES)
        limit(RLIMIT_DATA, HARMLESS_BYTES);
    limit(RLIMIT_CPU, HARMLESS_CPU_S);
    limit(RLIMIT_FSIZE, 0);
    limit(RLIMIT_CORE, 0);
    limit(RLIMIT_NOFILE, 0); /* what is open goes on working */
}

/* ---- The supervisor ---- */

void helper_keep_only(int a, int b)
{
    int low = a < b ? a : b, high = a < b ? b : a, null;

    if (low > 3)
        fds_close(3, (unsigned)low - 1);
    if (high > low + 1)
        fds_close((unsigned)low + 1, (unsigned)high - 1);
    fds_close((unsigned)high + 1, ~0U);
    null = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (int fd = 0; null >= 0 && fd < 3; fd++)
        dup2(null, fd);
    if (null > 2)
        close(null);
}

/* The socket that a message on `control` brings, and the kind of helper that is wanted. NO_SOCKET:
 * no descriptor was free; the daemon sees that its end is closed, and asks again. -1: the daemon is
 * gone. */
static int receive_socket(int control, uint8_t *kind)
{
    char space[CMSG_SPACE(sizeof(int))];
    struct iovec iov = {kind, 1};
    struct msghdr m = {.msg_iov = &iov, .msg_iovlen = 1, .msg_control = space, .msg_controllen = sizeof space};
    struct cmsghdr *c;
    ssize_t n;
    int fd = NO_SOCKET;

    do
        n = recvmsg(control, &m, MSG_CMSG_CLOEXEC);
    while (n < 0 && (errno == EINTR || errno == ENOMEM || errno == ENOBUFS));
    if (n <= 0)
        return -1;
    c = CMSG_FIRSTHDR(&m);
    if (c && c->cmsg_type == SCM_RIGHTS)
        memcpy(&fd, CMSG_DATA(c), sizeof fd);
    return fd;
}

/* Signals that may be sent to a whole group or unit: the daemon decides when to end. */
static const int not_ours[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};

void helpers_supervise(const struct helper_kind kinds[HELPER_N], int control, int kept)
{
    uint8_t kind = 0;
    int sock;

    prctl(PR_SET_NAME, HELPERS_NAME);
    setsid(); /* the daemon may still be in the process group of its caller */
    helper_keep_only(control, kept);
    if (chdir("/"))
        _exit(1);
    signal(SIGCHLD, SIG_IGN); /* helpers that end leave nothing behind */
    for (size_t i = 0; i < sizeof not_ours / sizeof *not_ours; i++)
        signal(not_ours[i], SIG_IGN);
    while ((sock = receive_socket(control, &kind)) != -1) {
        pid_t me = getpid(), pid = sock < 0 || kind >= HELPER_N ? -1 : fork();

        if (pid == 0) {
            prctl(PR_SET_NAME, kinds[kind].name);
            if (kinds[kind].harmless)
                be_harmless(control, kept);
            else
                close(control);
            if (!FAILPOINT("helper.survives"))
                die_with(me); /* after a change of the user, which forgets this */
            kinds[kind].main(sock, kinds[kind].data);
            _exit(0);
        }
        if (sock >= 0)
            close(sock); /* if fork has failed, the daemon sees that its end is closed */
    }
    _exit(0);
}

/* ---- Starting a process again ---- */

enum { SPAWN_WORDS = 4 }; /* the name, two descriptors, and a word */

/* /proc/self/exe is the program that runs, also after an upgrade has replaced its file. */
pid_t helper_spawn(const char *name, int type, int kept, const char *word, int *sock)
{
    char numbers[2][16];
    char *const argv[SPAWN_WORDS + 1] = {(char *)name, numbers[0], numbers[1], (char *)word, NULL};
    posix_spawn_file_actions_t actions;
    int ends[2], error;
    pid_t pid = -1;

    if (socketpair(AF_UNIX, type | SOCK_CLOEXEC, 0, ends))
        return -1;
    kept = kept < 0 ? ends[1] : kept;
    snprintf(numbers[0], sizeof numbers[0], "%d", ends[1]);
    snprintf(numbers[1], sizeof numbers[1], "%d", kept);
    error = posix_spawn_file_actions_init(&actions);
    if (!error) {
        error = posix_spawn_file_actions_adddup2(&actions, ends[1], ends[1]); /* this clears FD_CLOEXEC */
        error = error ? error : posix_spawn_file_actions_adddup2(&actions, kept, kept);
        error = error ? error : posix_spawn(&pid, "/proc/self/exe", &actions, NULL, argv, environ);
        posix_spawn_file_actions_destroy(&actions);
    }
    close(ends[1]);
    if (error)
        close(ends[0]);
    else
        *sock = ends[0];
    errno = error;
    return error ? -1 : pid;
}

bool helper_is_spawned(const char *name, int argc, char *argv[], struct helper_spawned *out)
{
    if (argc != SPAWN_WORDS || strcmp(argv[0], name))
        return false;
    *out = (struct helper_spawned){.sock = atoi(argv[1]), .kept = atoi(argv[2]), .word = argv[3]};
    return true;
}

/* ---- The daemon ---- */

int helpers_fork(struct helpers *h, const struct helper_kind kinds[HELPER_N], int keep, const char *word, struct buf *why)
{
    int ends[2] = {-1, -1};
    pid_t me = getpid();

    *h = (struct helpers){.mutex = PTHREAD_MUTEX_INITIALIZER, .kept = keep, .word = word};
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends)) {
        buf_printf(why, "cannot prepare the helper process qfs-helpers: %s", strerror(errno));
        return QE_IO;
    }
    fflush(NULL);
    h->supervisor = fork();
    if (h->supervisor == 0) {
        die_with(me);
        helpers_supervise(kinds, ends[1], keep);
    }
    close(ends[1]);
    if (h->supervisor > 0) {
        h->control = ends[0];
        h->are_wanted = true;
        return 0;
    }
    buf_printf(why, "cannot start the helper process qfs-helpers: %s", strerror(errno));
    close(ends[0]);
    return QE_IO;
}

/* As helpers_hire, but QE_IO says that the supervisor is gone. */
static int ask_supervisor(const struct helpers *h, enum helper kind, int *out)
{
    int ends[2], err;
    uint8_t byte = (uint8_t)kind;
    char space[CMSG_SPACE(sizeof(int))] = {0};
    struct iovec iov = {&byte, 1};
    struct msghdr m = {.msg_iov = &iov, .msg_iovlen = 1, .msg_control = space, .msg_controllen = sizeof space};
    struct cmsghdr *c = CMSG_FIRSTHDR(&m);
    ssize_t n;

    if (FAILPOINT("helper.hire") || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
        return QE_AGAIN;
    c->cmsg_level = SOL_SOCKET;
    c->cmsg_type = SCM_RIGHTS;
    c->cmsg_len = CMSG_LEN(sizeof(int));
    memcpy(CMSG_DATA(c), &ends[1], sizeof(int));
    n = sendmsg(h->control, &m, MSG_NOSIGNAL | MSG_DONTWAIT);
    err = n == 1 ? 0 : errno == EAGAIN || errno == ENOBUFS || errno == ENOMEM || errno == ETOOMANYREFS ? QE_AGAIN : QE_IO;
    close(ends[1]);
    if (err)
        close(ends[0]);
    else
        *out = ends[0];
    return err;
}

/* The helpers of the dead supervisor have died with it. The new one ends when `control` does. */
static bool replace_supervisor(struct helpers *h)
{
    const int64_t now = clock_boottime_ns();
    int status = 0;

    if (h->supervisor > 0) {
        log_warn("helper", "the process %s has died: it is started again pid=%d", HELPERS_NAME, (int)h->supervisor);
        close(h->control);
        kill(h->supervisor, SIGKILL);
        waitpid(h->supervisor, &status, 0);
        h->supervisor = 0;
    }
    if (!(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) && h->spawned_ns && now - h->spawned_ns < RESPAWN_MS * INT64_C(1000000))
        return false;
    h->spawned_ns = now;
    h->supervisor = helper_spawn(HELPERS_NAME, SOCK_SEQPACKET, h->kept, h->word, &h->control);
    return h->supervisor > 0;
}

bool helpers_are_stopped(struct helpers *h)
{
    siginfo_t info = {0};
    pid_t supervisor;

    if (!h->word) /* none was ever forked */
        return false;
    pthread_mutex_lock(&h->mutex);
    supervisor = h->supervisor;
    pthread_mutex_unlock(&h->mutex);
    return supervisor > 0 && !waitid(P_PID, (id_t)supervisor, &info, WSTOPPED | WNOHANG | WNOWAIT) && info.si_pid == supervisor;
}

int helpers_hire(struct helpers *h, enum helper kind, int *out)
{
    int err = QE_IO;

    if (!h->word) /* none was ever forked */
        return err;
    pthread_mutex_lock(&h->mutex);
    if (h->are_wanted && h->supervisor > 0)
        err = ask_supervisor(h, kind, out);
    if (h->are_wanted && err == QE_IO)
        err = replace_supervisor(h) && !ask_supervisor(h, kind, out) ? 0 : QE_AGAIN;
    pthread_mutex_unlock(&h->mutex);
    return err;
}

int helpers_hire_for(struct helpers *h, enum helper kind, int64_t wait_ms, int *sock)
{
    const struct timeval wait = {.tv_sec = (time_t)(wait_ms / 1000), .tv_usec = (suseconds_t)(wait_ms % 1000 * 1000)};
    int err = helpers_hire(h, kind, sock);

    if (err)
        return err;
    if (!setsockopt(*sock, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) && !setsockopt(*sock, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait))
        return 0;
    close(*sock);
    *sock = -1;
    return QE_IO;
}

void helpers_stop(struct helpers *h)
{
    if (!h->word)
        return;
    pthread_mutex_lock(&h->mutex);
    h->are_wanted = false;
    if (h->supervisor > 0)
        shutdown(h->control, SHUT_RDWR);
    pthread_mutex_unlock(&h->mutex);
}

void helpers_close(struct helpers *h)
{
    const struct timespec pause = {.tv_nsec = CLOSE_LOOK_MS * 1000000L};

    if (h->word)
        close(h->kept);
    if (h->supervisor <= 0)
        return;
    close(h->control);
    for (int ms = 0; h->supervisor > 0; ms += CLOSE_LOOK_MS) {
        if (ms >= CLOSE_WAIT_MS)
            kill(h->supervisor, SIGKILL);
        if (waitpid(h->supervisor, NULL, WNOHANG) != 0)
            h->supervisor = 0;
        else
            nanosleep(&pause, NULL);
    }
}
