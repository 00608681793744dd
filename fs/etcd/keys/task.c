/* Tasks: requests to the member that are answered on the door's loop. */
#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#include "fs/etcd/ask.h"
#include "fs/etcd/keys/keys_parts.h"
#include "fs/etcd/keys/keyspace.h"
#include "fs/etcd/keys/watchers.h"
#include "store/base/le.h"

void *task_for_call(struct rpc_call *call, size_t size)
{
    struct task *task = calloc(1, size);

    assert(size >= sizeof *task);
    if (!task) {
        rpc_fail(call, QE_NOMEM);
        return NULL;
    }
    task->door = rpc_door(call);
    task->call = call;
    rpc_set_data(call, task);
    return task;
}

void task_fail(struct task *task, int err)
{
    task_keep_nothing(task);
    rpc_fail(task->call, err);
    free(task);
}

void task_reply_header(struct task *task)
{
    keys_reply_header(task->call, task->rev);
    free(task);
}

/* ---- Waiting ---- */

static void resume(struct door_mail *mail)
{
    struct task *task = DOOR_OWNER(mail, struct task, mail);

    task->door->keyspace->n_waiting--;
    if (task->writes && (task->err == QE_TIMEDOUT || task->err == KEYS_NO_LEADER))
        task->door->n_failed_writes++;
    task->writes = false;
    task->then(task);
}

static struct task *note_result(struct replica_request *request, int err, int64_t rev, uint64_t ino)
{
    struct task *task = request->data;

    task->err = err;
    task->rev = rev;
    task->ino = ino;
    return task;
}

static void answered(struct replica_request *request, int err, int64_t rev, uint64_t ino)
{
    struct task *task = note_result(request, err, rev, ino);

    door_loop_post(task->door->loop, &task->mail);
}

static void answered_soon(struct replica_request *request, int err, int64_t rev, uint64_t ino)
{
    struct task *task = note_result(request, err, rev, ino);

    door_loop_post_expected(task->door->loop, &task->mail);
}

struct replica_request *task_request(struct task *task, task_cb then)
{
    task->door->keyspace->n_waiting++;
    task->then = then;
    task->mail = (struct door_mail){.run = resume};
    task->request = (struct replica_request){.data = task, .cb = answered};
    return &task->request;
}

struct replica_request *task_quick_request(struct task *task, task_cb then)
{
    task_request(task, then)->cb = answered_soon;
    door_loop_expect(task->door->loop);
    return &task->request;
}

void task_resume(struct task *task, int err, task_cb then)
{
    answered(task_request(task, then), err, 0, 0);
}

void task_await_newest(struct task *task, task_cb then)
{
    task->err = 0;
    if (ask_has_newest(task->door))
        then(task);
    else
        replica_barrier(task->door->replica, task_request(task, then));
}

/* ---- Commands ---- */

int keyspace_may_write(struct door *door)
{
    const int err = replica_writable(door->replica);

    if (door->read_only)
        return KEYS_READ_ONLY;
    return err == QE_TIMEDOUT ? KEYS_NO_LEADER : err == QE_ROFS ? err : 0;
}

void task_submit_command(struct task *task, const struct store_command *cmd, task_cb then)
{
    const int err = keyspace_may_write(task->door);

    task->writes = task->call != NULL;
    if (err)
        task_resume(task, err, then);
    else
        replica_submit(task->door->replica, task_request(task, then), cmd);
}

struct store_command task_command(const struct task *task, const struct store_op *op)
{
    struct store_command cmd = door_command(task->call);

    cmd.ops = op;
    cmd.n_ops = 1;
    return cmd;
}

void task_submit(struct task *task, const struct store_op *op, task_cb then)
{
    const struct store_command cmd = task_command(task, op);

    task_submit_command(task, &cmd, then);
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

/* ---- Keeping revisions ---- */

static void keep(struct door *door, int64_t rev)
{
    door->keyspace->kept = rev;
    replica_keep(door->replica, rev);
}

void task_keep(struct task *task, int64_t rev)
{
    struct keyspace *ks = task->door->keyspace;
    const int64_t newest = keys_revision(task->door);

    assert(!task->keeps && rev > 0);
    task->keeps = rev < newest ? rev : newest;
    DL_APPEND(ks->keeping, task);
    if (task->keeps < ks->kept)
        keep(task->door, task->keeps);
}

void task_keep_nothing(struct task *task)
{
    struct keyspace *ks = task->door->keyspace;

    if (!task->keeps)
        return;
    ks->keep_may_rise = ks->keep_may_rise || task->keeps == ks->kept;
    task->keeps = 0;
    DL_DELETE(ks->keeping, task);
}

void tasks_update_keep(struct door *door)
{
    struct keyspace *ks = door->keyspace;
    int64_t lowest = watchers_keep(ks->watchers);
    const struct task *task;

    if (!ks->keep_may_rise && lowest >= ks->kept)
        return;
    ks->keep_may_rise = false;
    DL_FOREACH(ks->keeping, task)
        if (task->keeps < lowest)
            lowest = task->keeps;
    keep(door, lowest);
}
