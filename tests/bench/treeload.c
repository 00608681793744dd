/* treeload CASE [-n CLIENTS] [-d SECONDS] [-k FILES] [-l DEPTH] [-t FILES] [-N NAME] DIR: closed-loop load on a directory.
 *
 *   own     each client overwrites a file of its own: open(O_TRUNC), write 256 bytes, close
 *   pause   the same, each time after a pause of a second
 *   pause6k the same with 6,000 bytes
 *   kept    as own, on a descriptor that stays open: pwrite, fdatasync
 *   get     open, read, close of a file DEPTH directories down, drawn from FILES
 *   pauseget the same, each time after a pause of a second
 *   busy    the same of one file, which a further process overwrites all the time
 *   floor   append 256 bytes and fdatasync to a file (on the disk itself: what a commit cannot beat)
 *   create  each client creates files, all in one directory      unlink  ... and removes them
 *   txn     a transaction that overwrites -t FILES files of the directory k; DIR is the mount point
 *   import  a transaction that takes the archive on standard input, a file that has the directory `import`; likewise
 *   lock    opens a lock of its own for writing, and closes it; DIR is the mount point, here and below
 *   lockc   all clients want one lock; the time is that from its close by one until its open by the next one has returned
 *   grant   makes leases      renew   ... renews one of its own
 *   fill    writes FILES files once
 *
 * Clients are processes. The result is one line on standard output (measure.h). */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/bench/measure.h"

enum { CLIENTS_MAX = 512 };

struct shared {
    struct times clients[CLIENTS_MAX];
    _Atomic int phase;   /* 0 warm-up, 1 measure, 2 stop */
    _Atomic int n_ready; /* clients that have opened what they need */
    _Atomic int64_t released_ns; /* lockc: when the holder began to close; 0: nobody has */
};

struct load { /* what one client does */
    const char *dir;
    int me, clients, depth; /* which client, of how many; directories above a file */
    uint64_t files;         /* how many files are drawn from */
    int per_txn;            /* files of one transaction */
    uint64_t random;        /* state of the generator */
    uint64_t seq;           /* operations so far */
    int fd;                 /* kept open, or -1 */
    int64_t took_ns;        /* what the newest operation measured itself; 0: it is to be timed */
    char path[4096];
};

static struct shared *shared;
static size_t value_bytes = VALUE_BYTES;

/* ---- Operations --------------------------------------------------------------------------------------------------------------- */

static const char *value_of(uint64_t seq)
{
    static char value[LARGE_VALUE_BYTES];

    memset(value, 'v', value_bytes);
    snprintf(value, 17, "%016" PRIx64, seq);
    return value;
}

static void file_path(struct load *l, uint64_t i)
{
    size_t n = (size_t)snprintf(l->path, sizeof l->path, "%s", l->dir);

    for (int d = 1; d < l->depth; d++)
        n += (size_t)snprintf(l->path + n, sizeof l->path - n, "/level-%d", d);
    snprintf(l->path + n, sizeof l->path - n, "/%032" PRIu64, i);
}

static int put(struct load *l, int flags)
{
    int fd = open(l->path, O_WRONLY | O_CREAT | flags, 0644);
    bool failed;

    if (fd < 0)
        return -1;
    failed = write(fd, value_of(l->seq), value_bytes) != (ssize_t)value_bytes;
    return close(fd) || failed ? -1 : 0;
}

static int op_own(struct load *l)
{
    file_path(l, (uint64_t)l->me);
    return put(l, O_TRUNC);
}

static int after_pause(struct load *l, int (*op)(struct load *))
{
    int64_t start;
    int rc;

    sleep(PAUSE_SECONDS);
    start = now_ns();
    rc = op(l);
    l->took_ns = now_ns() - start;
    return rc;
}

static int op_pause(struct load *l)
{
    return after_pause(l, op_own);
}

static int op_kept(struct load *l)
{
    if (l->fd < 0) {
        file_path(l, (uint64_t)l->me);
        l->fd = open(l->path, O_RDWR | O_CREAT, 0644);
    }
    return pwrite(l->fd, value_of(l->seq), VALUE_BYTES, 0) != VALUE_BYTES || fdatasync(l->fd) ? -1 : 0;
}

static int op_floor(struct load *l)
{
    if (l->fd < 0) {
        file_path(l, (uint64_t)l->me);
        l->fd = open(l->path, O_WRONLY | O_CREAT | O_APPEND, 0644);
    }
    return write(l->fd, value_of(l->seq), VALUE_BYTES) != VALUE_BYTES || fdatasync(l->fd) ? -1 : 0;
}

static int op_get(struct load *l)
{
    char buf[4096];
    ssize_t n;
    int fd;

    l->random = l->random * UINT64_C(6364136223846793005) + 1442695040888963407;
    file_path(l, (l->random >> 33) % l->files);
    fd = open(l->path, O_RDONLY);
    if (fd < 0)
        return -1;
    n = read(fd, buf, sizeof buf);
    return close(fd) || n != VALUE_BYTES ? -1 : 0;
}

static int op_pause_get(struct load *l)
{
    return after_pause(l, op_get);
}

static int op_busy(struct load *l)
{
    l->files = 1;
    return op_get(l);
}

static int op_create(struct load *l)
{
    snprintf(l->path, sizeof l->path, "%s/c%d-%" PRIu64, l->dir, l->me, l->seq);
    return put(l, 0);
}

static int op_unlink(struct load *l)
{
    snprintf(l->path, sizeof l->path, "%s/c%d-%" PRIu64, l->dir, l->me, l->seq);
    return unlink(l->path);
}

/* Begins a transaction, has `stage` fill it, commits it and forgets it. */
static int transact(struct load *l, int (*stage)(struct load *l, const char *txn))
{
    char txn[2048], commit[2100];
    int fd, rc;

    snprintf(txn, sizeof txn, "%s/.quorum/txn/treeload-%d-%d-%" PRIu64, l->dir, (int)getppid(), l->me, l->seq);
    snprintf(commit, sizeof commit, "%s/commit", txn);
    if (mkdir(txn, 0700))
        return -1;
    rc = stage(l, txn);
    fd = open(commit, O_WRONLY);
    if (fd < 0 || write(fd, "\n", 1) != 1)
        rc = -1;
    if (fd >= 0 && close(fd))
        rc = -1;
    return rmdir(txn) ? -1 : rc;
}

/* No client writes a file that another one writes, so no transaction is refused. */
static int stage_files(struct load *l, const char *txn)
{
    int rc = 0;

    for (uint64_t i = 0; i < (uint64_t)l->per_txn && !rc; i++) {
        uint64_t file = ((l->seq * (uint64_t)l->per_txn + i) * (uint64_t)l->clients + (uint64_t)l->me) % l->files;

        snprintf(l->path, sizeof l->path, "%s/tree/k/%032" PRIu64, txn, file);
        rc = put(l, O_TRUNC);
    }
    return rc;
}

static int op_txn(struct load *l)
{
    return transact(l, stage_files);
}

static int stage_archive(struct load *l, const char *txn)
{
    static char piece[128 << 10];
    ssize_t n;
    int fd;

    snprintf(l->path, sizeof l->path, "%s/tree.tar", txn);
    fd = open(l->path, O_WRONLY);
    if (fd < 0)
        return -1;
    for (off_t at = 0; (n = pread(STDIN_FILENO, piece, sizeof piece, at)) > 0 && (n = write(fd, piece, (size_t)n)) > 0;)
        at += n;
    return close(fd) || n < 0 ? -1 : 0;
}

/* The directory is moved away afterwards, which is not timed, so that the next import makes new files, too. */
static int op_import(struct load *l)
{
    const int64_t start = now_ns();
    int rc = transact(l, stage_archive);
    char away[2048];

    l->took_ns = now_ns() - start;
    snprintf(l->path, sizeof l->path, "%s/import", l->dir);
    snprintf(away, sizeof away, "%s/import-%d-%" PRIu64, l->dir, (int)getppid(), l->seq);
    return rename(l->path, away) ? -1 : rc;
}

static int op_lock(struct load *l)
{
    int fd;

    snprintf(l->path, sizeof l->path, "%s/.quorum/locks/treeload-%d", l->dir, l->me);
    fd = open(l->path, O_WRONLY);
    return fd < 0 || close(fd) ? -1 : 0;
}

static int op_lockc(struct load *l)
{
    int64_t before;
    int fd;

    snprintf(l->path, sizeof l->path, "%s/.quorum/locks/treeload", l->dir);
    fd = open(l->path, O_WRONLY);
    if (fd < 0)
        return -1;
    before = shared->released_ns;
    l->took_ns = before ? now_ns() - before : 1;
    shared->released_ns = now_ns();
    return close(fd);
}

static void lease_path(struct load *l, uint64_t i)
{
    snprintf(l->path, sizeof l->path, "%s/.quorum/leases/treeload-%d-%d-%" PRIu64, l->dir, (int)getppid(), l->me, i);
}

static int op_grant(struct load *l)
{
    lease_path(l, l->seq);
    return mkdir(l->path, 0755);
}

static int op_renew(struct load *l)
{
    lease_path(l, 0);
    if (l->seq == 0 && mkdir(l->path, 0755))
        return -1;
    return utimensat(AT_FDCWD, l->path, NULL, 0);
}

static const struct {
    const char *name;
    int (*op)(struct load *l);
} cases[] = {{"own", op_own},       {"kept", op_kept},     {"get", op_get}, {"floor", op_floor},
             {"create", op_create}, {"unlink", op_unlink}, {"txn", op_txn}, {"import", op_import},
             {"lock", op_lock},     {"lockc", op_lockc},   {"grant", op_grant}, {"renew", op_renew},
             {"pause", op_pause},   {"pause6k", op_pause}, {"busy", op_busy}, {"pauseget", op_pause_get}};
enum { N_CASES = sizeof cases / sizeof *cases };

/* Files 0 to FILES - 1, each written once, by all clients together. */
static int fill(struct load *l)
{
    for (int d = 1; d < l->depth; d++) {
        struct load up = *l;

        up.depth = d + 1;
        file_path(&up, 0);
        *strrchr(up.path, '/') = 0;
        if (mkdir(up.path, 0755) && errno != EEXIST)
            return -1;
    }
    for (uint64_t i = (uint64_t)l->me; i < l->files; i += (uint64_t)l->clients) {
        int64_t start = now_ns();
        int rc;

        file_path(l, i);
        rc = put(l, O_TRUNC);
        times_add(&shared->clients[l->me], now_ns() - start, rc != 0);
        l->seq++;
    }
    return 0;
}

static void client_main(struct load *l, int (*op)(struct load *l))
{
    int phase, rc;
    int64_t start;

    if (!op) {
        shared->n_ready++;
        while (shared->phase < 1)
            usleep(100);
        _exit(fill(l) ? 1 : 0);
    }
    shared->n_ready++;
    while ((phase = shared->phase) < 2) {
        start = now_ns();
        l->took_ns = 0;
        rc = op(l);
        if (rc && op == op_unlink)
            break; /* all that this client made is gone */
        if (phase == 1)
            times_add(&shared->clients[l->me], l->took_ns ? l->took_ns : now_ns() - start, rc != 0);
        else
            shared->clients[l->me].warm_up++;
        l->seq++;
    }
    _exit(0);
}

/* Starts the writer of the case `busy`, and adds its failures to `all`. It has a session of its own, so that it is a stranger to the readers. */
static void start_busy_writer(struct load l, struct times *all)
{
    all->failed += op_own(&l) != 0;
    if (fork() != 0)
        return;
    all->failed += setsid() < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (l.seq = 1; shared->phase < 2; l.seq++)
        all->failed += op_own(&l) != 0;
    _exit(0);
}

/* ---- A run ---------------------------------------------------------------------------------------------------------------------- */

static void run(const char *name, struct load *plan, int (*op)(struct load *l), double secs)
{
    struct times *all = &shared->clients[CLIENTS_MAX - 1];
    struct cpu before, after;
    int64_t start, end;

    if (op == op_busy)
        start_busy_writer(*plan, all);
    for (int i = 0; i < plan->clients; i++) {
        if (fork() == 0) {
            struct load l = *plan;

            l.me = i;
            l.random = (uint64_t)i * 977 + 1;
            client_main(&l, op);
        }
    }
    while (shared->n_ready < plan->clients)
        usleep(1000);
    if (op && op != op_unlink && op != op_create)
        usleep(WARM_UP_MS * 1000);
    before = cpu_now();
    start = now_ns();
    shared->phase = 1;
    if (op)
        usleep((useconds_t)(secs * 1e6));
    else
        while (wait(NULL) > 0)
            ;
    end = now_ns();
    shared->phase = op ? 2 : 1;
    while (wait(NULL) > 0)
        ;
    after = cpu_now();
    for (int i = 0; i < plan->clients; i++)
        times_merge(all, &shared->clients[i]);
    print_result(name, plan->clients, (double)(end - start) / 1e9, all, before, after);
}

int main(int argc, char **argv)
{
    struct load plan = {.clients = 1, .depth = 1, .files = 10000, .per_txn = 100, .fd = -1};
    const char *which = argc > 1 ? argv[1] : "", *name = which;
    double secs = 2;
    int opt, i = 0;

    optind = 2;
    while (argc > 1 && (opt = getopt(argc, argv, "n:d:k:l:t:N:")) != -1) {
        switch (opt) {
        case 'n': plan.clients = atoi(optarg); break;
        case 'd': secs = atof(optarg); break;
        case 'k': plan.files = strtoull(optarg, NULL, 10); break;
        case 'l': plan.depth = atoi(optarg); break;
        case 't': plan.per_txn = atoi(optarg); break;
        case 'N': name = optarg; break;
        default: return 2;
        }
    }
    while (i < N_CASES && strcmp(cases[i].name, which))
        i++;
    if (!strcmp(which, "pause6k"))
        value_bytes = LARGE_VALUE_BYTES;
    if (optind + 1 != argc || (i == N_CASES && strcmp(which, "fill")) || plan.clients < 1 || plan.clients >= CLIENTS_MAX || plan.files < 1) {
        fprintf(stderr, "usage: treeload own|pause|pause6k|kept|get|pauseget|busy|floor|create|unlink|txn|fill [-n CLIENTS] [-d SECONDS] [-k FILES] [-l DEPTH] [-t FILES] "
                        "[-N NAME] DIR\n");
        return 2;
    }
    plan.dir = argv[optind];
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED) {
        perror("treeload");
        return 1;
    }
    run(name, &plan, i < N_CASES ? cases[i].op : NULL, secs);
    return 0;
}
