/* Keeps the revisions that tasks and watchers will read from being compacted on this member. */
#include <assert.h>
#include <stdlib.h>
#include <utlist.h>

#include "fs/etcd/keys/watchers.h"

static void keep(struct api_server *server, int64_t rev)
{
    server->keyspace->kept = rev;
    replica_keep(server->replica, rev);
}

void task_keep(struct task *task, int64_t rev)
{
    struct keyspace *ks = task->server->keyspace;
    const int64_t newest = keys_revision(task->server);

    assert(!task->keeps && rev > 0);
    task->keeps = rev < newest ? rev : newest;
    DL_APPEND(ks->keeping, task);
    if (task->keeps < ks->kept)
        keep(task->server, task->keeps);
}

void task_keep_nothing(struct task *task)
{
    struct keyspace *ks = task->server->keyspace;

    if (!task->keeps)
        return;
    ks->keep_may_rise = ks->keep_may_rise || task->keeps == ks->kept;
    task->keeps = 0;
    DL_DELETE(ks->keeping, task);
}

void tasks_update_keep(struct api_server *server)
{
    struct keyspace *ks = server->keyspace;
    int64_t lowest = watchers_keep(ks->watchers);
    const struct task *task;

    if (!ks->keep_may_rise && lowest >= ks->kept)
        return;
    ks->keep_may_rise = false;
    DL_FOREACH(ks->keeping, task)
        if (task->keeps < lowest)
            lowest = task->keeps;
    keep(server, lowest);
}

void task_fail(struct task *task, int err)
{
    task_keep_nothing(task);
    rpc_fail(task->call, err);
    free(task);
}
