/* The life of the services on keys and leases. A door turns the keys on: when it opens, or when the
 * cluster comes to their level.
 *
 * A reader's door is shut until it has passed one barrier. A reader flushes nothing, so a power cut
 * may have taken its store back behind revisions that clients have seen. */
#include "fs/etcd/keys/keyspace.h"

#include <assert.h>
#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>

#include "fs/etcd/keys/encode.h"
#include "fs/etcd/keys/memo.h"
#include "fs/etcd/keys/watchers.h"
#include "store/base/le.h"
#include "store/base/log.h"

enum { RETRY_MS = 200 };

const struct rpc_method *const keyspace_methods[] = {
    kv_methods,      watch_methods,   lease_methods,   keepalive_methods,
    contend_methods, observe_methods, hash_kv_methods, NULL};

int keys_read_begin(struct store_reader *reader, struct store_kv_span *span)
{
    int err = store_read_begin(reader, NULL);

    if (!err)
        err = store_kv_span(reader, span);
    if (!err && !span->floor)
        err = KEYS_OFF;
    if (err)
        store_read_end(reader);
    return err;
}

static struct store_glance glance_of(struct door *door)
{
    struct store_glance glance;

    replica_glance(door->replica, &glance);
    return glance;
}

bool keys_are_on(struct door *door)
{
    return glance_of(door).keys;
}

int64_t keys_revision(struct door *door)
{
    return glance_of(door).rev;
}

void keys_reply_header(struct rpc_call *call, int64_t rev)
{
    struct encoder e = {0};

    encode_header(&e, rpc_door(call), rev);
    if (e.err)
        rpc_fail(call, QE_TIMEDOUT); /* something may have been written */
    else
        rpc_reply_encoded(call, &e.bytes);
    buf_fini(&e.bytes);
}

void task_reply_header(struct task *task)
{
    keys_reply_header(task->call, task->rev);
    free(task);
}

void task_submit_steps(struct task *task, enum store_op_kind kind, struct store_bytes steps,
                       task_cb then)
{
    const struct door_client *client = door_client(task->call);
    const size_t n_groups = client->uid ? client->n_groups : 0;
    struct buf groups = {0};
    /* Below the level of the keys, a member of an older release would stop at this command. */
    int err = keys_are_on(task->door) ? buf_resize(&groups, 4 * n_groups) : KEYS_OFF;

    if (err) {
        task_resume(task, err, then);
        return;
    }
    for (size_t i = 0; i < n_groups; i++)
        le32_put(groups.data + 4 * i, client->groups[i]);
    task_submit(task, &(struct store_op){.kind = kind, .bytes = steps, .name2 = bytes_in(&groups)},
                then);
    buf_fini(&groups);
}

void keys_tell_left_out(struct door *door, uint32_t uid, struct store_bytes key)
{
    struct keyspace *ks = door->keyspace;

    for (size_t i = 0; i < ks->n_told_uids; i++)
        if (ks->told_uids[i] == uid)
            return;
    if (ks->n_told_uids == TOLD_UIDS_MAX)
        return;
    ks->told_uids[ks->n_told_uids++] = uid;
    log_info("etcd",
             "user %u may not read the key \"%.*s\": its ranges and watches leave such keys out",
             uid, key.len < 200 ? (int)key.len : 200, (const char *)key.data);
}

/* ---- Turning the keys on ---- */

static const struct store_op turn_on = {.kind = STORE_OP_KEYS, .flags = 1};
static const struct store_command turn_on_command = {
    .comm = "quorumfs", .ops = &turn_on, .n_ops = 1};

static void tried(struct task *task)
{
    struct keyspace *ks = DOOR_OWNER(task, struct keyspace, turning_on);

    if (task->err == QE_NOSPC)
        log_warn("etcd", "the quota is too small for etcd's keys: raise it, then run "
                         "quorumfs config set etcd-keys on");
    task->door->turns_keys_on =
        task->err && task->err != QE_NOSPC && task->err != QE_ROFS && !ks->closing;
    if (task->door->turns_keys_on)
        door_timer_start(task->door->loop, &ks->retry, RETRY_MS);
}

static void barrier_passed(struct task *task)
{
    task->door->is_shut = task->err != 0;
    task->err = KEYS_OFF; /* the next try looks at the keys */
    tried(task);
}

static void try_again(struct door_timer *timer)
{
    struct task *task = &DOOR_OWNER(timer, struct keyspace, retry)->turning_on;
    const struct store_glance glance = glance_of(task->door);

    task->err = glance.keys ? 0 : KEYS_OFF;
    if (task->door->is_shut)
        task_await_newest(task, barrier_passed);
    else if (glance.keys || glance.level < STORE_KEYS_LEVEL)
        tried(task);
    else /* also a read-only member does this: it changes no file */
        replica_submit(task->door->replica, task_request(task, tried), &turn_on_command);
}

struct first_answer {
    sem_t given;
    int err;
};

static void first_answered(struct replica_request *request, int err, int64_t rev, uint64_t ino)
{
    struct first_answer *answer = request->data;

    (void)rev, (void)ino;
    answer->err = err;
    sem_post(&answer->given);
}

/* Waits for a command, or for a barrier if there is none. The loop does not run yet. */
static int ask_and_wait(struct door *door, const struct store_command *command)
{
    struct first_answer answer = {0};
    struct replica_request request = {.data = &answer, .cb = first_answered};

    sem_init(&answer.given, 0, 0);
    if (command)
        replica_submit(door->replica, &request, command);
    else
        replica_barrier(door->replica, &request);
    while (sem_wait(&answer.given) && errno == EINTR)
        continue;
    sem_destroy(&answer.given);
    return answer.err;
}

/* Runs before the first client is served. If there is a quorum, a reader passes its first barrier
 * here, and the keys are turned on. Otherwise a timer tries both again. */
static void open_at_once(struct door *door)
{
    const int refusal = replica_writable(door->replica);
    struct store_glance glance;

    if (replica_is_reader(door->replica))
        door->is_shut = door_is_leaderless(door) || ask_and_wait(door, NULL);
    glance = glance_of(door);
    if (!door->is_shut && !refusal && !glance.keys && glance.level >= STORE_KEYS_LEVEL)
        ask_and_wait(door, &turn_on_command);
}

/* ---- Life ---- */

int keyspace_open(struct door *door)
{
    struct keyspace *ks = door->keyspace = calloc(1, sizeof *ks);

    if (!ks)
        return QE_NOMEM;
    ks->kept = INT64_MAX;
    ks->turning_on.door = door;
    ks->retry.fire = try_again;
    ks->memo = memo_new();
    if (!ks->memo || watchers_open(door) || sweep_open(door)) {
        keyspace_close(door);
        return QE_NOMEM;
    }
    open_at_once(door);
    door->turns_keys_on = door->is_shut || !keys_are_on(door);
    if (door->turns_keys_on)
        door_timer_start(door->loop, &ks->retry, RETRY_MS);
    return 0;
}

void keyspace_turn_ends(struct door *door)
{
    struct keyspace *ks = door->keyspace;

    if (door->rights_changed)
        watch_check_rights(door);
    door->rights_changed = false;
    if (watchers_serve(ks->watchers))
        watch_report_progress(door);
    reads_turn_ends(door);
    tasks_update_keep(door);
}

void keyspace_changed(struct door *door)
{
    watchers_changed(door->keyspace->watchers);
}

void keyspace_closing(struct door *door)
{
    door->keyspace->closing = true;
    door_timer_stop(door->loop, &door->keyspace->retry);
    sweep_stop(door);
}

void keyspace_close(struct door *door)
{
    struct keyspace *ks = door->keyspace;

    if (!ks)
        return;
    assert(!ks->keeping && !ks->streams && !ks->long_reads && !ks->deferred);
    replica_keep(door->replica, INT64_MAX);
    memo_free(ks->memo);
    watchers_close(ks->watchers);
    free(ks->sweep);
    free(ks);
    door->keyspace = NULL;
}
