/* The sweep removes empty directories that were made for keys.
 *
 * No delete removes a directory: an inotify watch on it would be deaf for ever. But programs that
 * name their keys by dates or ids would fill the tree. So when there are many empty ones, those go
 * that have been empty for long. When they take too much of the quota, the older half goes whatever
 * its age. `touch` keeps a directory for good.
 *
 * A sweep reads all inodes. So it runs seldom, or when the counters of the store say that many
 * directories may have become empty. It runs again at once if it has left some that are due. */
#include <stdlib.h>
#include <string.h>

#include "fs/etcd/keys/aside.h"
#include "fs/etcd/keys/keys_parts.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/units.h"

enum {
    PERIOD_MS = 10 * 60 * 1000,
    INODES_PAGE = 8192, /* that one read of the store covers */
    TICK_MS = 1000,
    HURRIED_MS = 100,
    QUOTA_PARTS = 16,     /* empty directories may take one such part of the quota, */
    BYTES_MAX = 16 << 20, /* and so many bytes at most */
    EMPTY_FOR_S = 3600,
    TOLERATED = 1000,  /* empty directories */
    ROUND_MAX = 20000, /* that one sweep removes */
    COMMAND_MAX =
        50, /* that one command removes; if one has changed, all wait for the next sweep */
};

struct doomed {
    uint64_t ino, parent;
    int64_t rev; /* at which it was seen */
    int64_t mtime_ns;
    size_t name_len;
    char name[STORE_NAME_MAX];
};

struct dir_sweep {
    struct task task;
    struct api_timer timer;
    struct api_job job;
    struct aside_sweep aside;
    atomic_bool stopped;
    int64_t swept_ns;       /* when the last sweep began */
    int64_t lowest_surplus; /* of directories over files, since then */
    /* Of the sweep under way. */
    bool leaves_some; /* that may be due */
    bool goes_on;     /* it does, and has removed others */
    int64_t empty_bytes;
    int64_t rev, empty_before_ns;
    size_t n_empty;
    struct doomed *doomed; /* owned */
    size_t n_doomed, cap_doomed;
};

static bool hurried(void)
{
    return FAILPOINT("etcd.sweep.now");
}

static void rest(struct dir_sweep *s)
{
    free(s->doomed);
    s->doomed = NULL;
    s->n_empty = s->n_doomed = s->cap_doomed = 0;
    s->empty_bytes = 0;
    if (!s->stopped)
        api_timer_start(s->task.server->loop, &s->timer,
                        hurried() || s->goes_on ? HURRIED_MS : TICK_MS);
}

/* ---- Looking, on a worker ---- */

static int by_age(const void *a, const void *b)
{
    const struct doomed *x = a, *y = b;

    return (x->mtime_ns > y->mtime_ns) - (x->mtime_ns < y->mtime_ns);
}

static void keep_oldest(struct dir_sweep *s, size_t n)
{
    if (s->n_doomed > 1)
        qsort(s->doomed, s->n_doomed, sizeof *s->doomed, by_age);
    if (s->n_doomed > n)
        s->n_doomed = n;
}

static int note_dir(void *data, const struct store_kv_dir *dir)
{
    struct dir_sweep *s = data;
    struct doomed *d;

    if (!dir->is_empty)
        return 0;
    s->n_empty++;
    s->empty_bytes += STORE_ENTRY_COST + (int64_t)dir->name.len;
    if (s->n_doomed == 2 * (size_t)ROUND_MAX)
        keep_oldest(s, ROUND_MAX);
    if (dir->name.len > sizeof d->name)
        return QE_CORRUPT;
    if (ARRAY_RESERVE(s->doomed, s->cap_doomed, s->n_doomed + 1))
        return QE_NOMEM;
    d = &s->doomed[s->n_doomed++];
    *d = (struct doomed){dir->ino, dir->parent, s->rev, dir->mtime_ns, dir->name.len, ""};
    memcpy(d->name, dir->name.data, dir->name.len);
    return 0;
}

/* After an error it has seen fewer directories, which does no harm. */
static void look(struct api_job *job, struct store_reader *reader)
{
    struct dir_sweep *s = API_OWNER(job, struct dir_sweep, job);
    uint64_t after = 0;
    int err = 0;

    do {
        if (s->stopped || store_read_begin(reader, &s->rev))
            return;
        err = store_kv_dirs(reader, &after, INODES_PAGE, note_dir, s);
        store_read_end(reader);
    } while (!err && after);
    keep_oldest(s, ROUND_MAX);
}

/* ---- Removing ---- */

static void removed(struct task *task);

static void remove_some(struct task *task)
{
    struct dir_sweep *s = (struct dir_sweep *)task;
    struct store_op ops[COMMAND_MAX];
    struct store_condition conditions[2 * COMMAND_MAX];
    struct store_command cmd = {
        .comm = "quorumfs", .cause = STORE_CAUSE_KEY, .ops = ops, .conditions = conditions};

    if (s->stopped || s->n_doomed == 0 || (task->err && task->err != QE_CANCELED)) {
        rest(s);
        return;
    }
    while (s->n_doomed && cmd.n_ops < COMMAND_MAX) {
        const struct doomed *d = &s->doomed[--s->n_doomed];

        ops[cmd.n_ops++] = (struct store_op){
            .kind = STORE_OP_RMDIR, .parent = d->parent, .name = {d->name, d->name_len}};
        conditions[cmd.n_conditions++] =
            (struct store_condition){.kind = STORE_IF_UNCHANGED, .ino = d->ino, .number = d->rev};
        conditions[cmd.n_conditions++] =
            (struct store_condition){.kind = STORE_IF_LIST, .ino = d->ino, .number = d->rev};
    }
    task_submit_command(task, &cmd, removed);
}

static void removed(struct task *task)
{
    struct dir_sweep *s = (struct dir_sweep *)task;

    s->goes_on = s->goes_on || (s->leaves_some && !task->err);
    remove_some(task);
}

static int64_t bytes_allowed(const struct store_glance *glance)
{
    return glance->quota / QUOTA_PARTS < BYTES_MAX ? glance->quota / QUOTA_PARTS : BYTES_MAX;
}

static void looked(struct api_job *job)
{
    struct dir_sweep *s = API_OWNER(job, struct dir_sweep, job);
    struct store_glance glance;
    size_t n_due = 0;

    replica_glance(s->task.server->replica, &glance);
    while (s->n_empty > TOLERATED && n_due < s->n_doomed &&
           s->doomed[n_due].mtime_ns <= s->empty_before_ns)
        n_due++;
    s->leaves_some = n_due == ROUND_MAX || s->empty_bytes > bytes_allowed(&glance);
    if (s->empty_bytes > bytes_allowed(&glance) && n_due < s->n_empty / 2)
        n_due = s->n_empty / 2;
    if (s->n_doomed > n_due)
        s->n_doomed = n_due;
    s->task.err = 0;
    remove_some(&s->task);
}

/* A directory that becomes empty raises the surplus by one. */
static bool is_due(struct dir_sweep *s)
{
    const int64_t now_ns = api_loop_now(s->task.server->loop);
    struct store_glance glance;
    int64_t surplus;
    bool due;

    replica_glance(s->task.server->replica, &glance);
    surplus = glance.n_dirs - glance.n_files;
    due =
        hurried() || s->goes_on || now_ns - s->swept_ns >= PERIOD_MS / 1000 * SECOND ||
        surplus - s->lowest_surplus > bytes_allowed(&glance) / (STORE_ENTRY_COST + STORE_NAME_MAX);
    if (due || surplus < s->lowest_surplus)
        s->lowest_surplus = surplus;
    if (due)
        s->swept_ns = now_ns;
    s->goes_on = false;
    return due;
}

static void begin(struct api_timer *timer)
{
    struct dir_sweep *s = API_OWNER(timer, struct dir_sweep, timer);

    aside_tick(&s->aside);
    /* A reader that has never written gets no session for this. */
    if (!is_due(s) || !keys_are_on(s->task.server) || !replica_session(s->task.server->replica)) {
        rest(s);
        return;
    }
    s->empty_before_ns = clock_realtime_ns() - (hurried() ? 0 : EMPTY_FOR_S * SECOND);
    s->job = (struct api_job){.run = look, .done = looked};
    api_work(s->task.server, &s->job);
}

int sweep_open(struct api_server *server)
{
    struct dir_sweep *s = calloc(1, sizeof *s);

    if (!s)
        return QE_NOMEM;
    s->task.server = server;
    aside_init(&s->aside, server, &s->stopped);
    s->timer.fire = begin;
    s->swept_ns = api_loop_now(server->loop);
    s->stopped = server->read_only;
    server->keyspace->sweep = s;
    rest(s);
    return 0;
}

void sweep_stop(struct api_server *server)
{
    server->keyspace->sweep->stopped = true;
    api_timer_stop(server->loop, &server->keyspace->sweep->timer);
}
