/* Keeps reads from holding up the loop.
 *
 * One read on the loop looks at LOOP_ROWS rows at most. A longer one goes to a worker. The short
 * reads of a turn share a budget, and those beyond it wait for a later turn, in order. */
#include <utlist.h>

#include "fs/etcd/keys/keys_parts.h"

enum {
    TURN_ROWS = 8 * LOOP_ROWS,
    ROWS_A_LEVEL = 4,   /* a check of rights reads each directory above a key several times */
    LONG_READS_MAX = 2, /* at work at once */
};

bool task_is_abandoned(const struct task *task)
{
    return task->call ? rpc_is_canceled(task->call) : atomic_load(&task->server->closing);
}

/* ---- Short reads ---- */

void keys_spend(struct api_server *server, int64_t rows)
{
    server->keyspace->rows_spent += rows;
    if (server->keyspace->rows_spent >= TURN_ROWS)
        server->is_busy = true;
}

int64_t rows_of_rights(const struct store_user *user, struct store_bytes key)
{
    const char *bytes = key.data;
    int64_t levels = 1, path_len = 0;

    if (user->uid == 0)
        return 0;
    for (size_t i = 0; i < key.len; i++) {
        const bool is_escaped = bytes[i] == 0 || bytes[i] == '%' || bytes[i] == '~';

        levels += bytes[i] == '/';
        path_len += is_escaped ? 3 : 1;
    }
    return (levels + path_len / STORE_NAME_MAX) * ROWS_A_LEVEL;
}

void task_defer(struct task *task, task_cb then)
{
    task->then = then;
    DL_APPEND2(task->server->keyspace->deferred, task, prev_read, next_read);
    task->server->n_waiting_tasks++;
}

void task_read_short(struct task *task, task_cb then)
{
    if (task->server->is_busy)
        task_defer(task, then);
    else
        then(task);
}

static void run_deferred(struct keyspace *ks)
{
    while (ks->deferred && ks->rows_spent < TURN_ROWS) {
        struct task *task = ks->deferred;

        DL_DELETE2(ks->deferred, task, prev_read, next_read);
        task->server->n_waiting_tasks--;
        ks->rows_spent++;
        task->then(task);
    }
}

/* ---- Long reads ---- */

static void read_on_worker(struct api_job *job, struct store_reader *reader)
{
    struct task *task = API_OWNER(job, struct task, job);

    task->err = task->read(task, reader);
}

static void long_read_done(struct api_job *job)
{
    struct task *task = API_OWNER(job, struct task, job);

    task->server->keyspace->n_long_reads--;
    task->server->n_waiting_tasks--;
    task->then(task);
}

void task_read_long(struct task *task, task_read_cb read, task_cb then)
{
    task->read = read;
    task->then = then;
    DL_APPEND2(task->server->keyspace->long_reads, task, prev_read, next_read);
    task->server->n_waiting_tasks++;
}

static void start_long_reads(struct api_server *server)
{
    struct keyspace *ks = server->keyspace;

    while (ks->long_reads && ks->n_long_reads < LONG_READS_MAX) {
        struct task *task = ks->long_reads;
        const bool is_abandoned = task_is_abandoned(task);

        if (!is_abandoned && rpc_unsent_all(server) > API_UNSENT_MAX)
            break;
        DL_DELETE2(ks->long_reads, task, prev_read, next_read);
        ks->n_long_reads++;
        task->job = (struct api_job){.run = read_on_worker, .done = long_read_done};
        task->err = QE_INTR;
        if (is_abandoned)
            long_read_done(&task->job);
        else
            api_work(server, &task->job);
    }
}

void reads_turn_ends(struct api_server *server)
{
    struct keyspace *ks = server->keyspace;

    run_deferred(ks);
    start_long_reads(server);
    ks->rows_spent = 0;
    server->is_busy = ks->deferred != NULL;
    if (server->is_busy)
        api_loop_wake(server->loop);
}
