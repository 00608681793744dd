/* A backup is a copy of the database that somebody takes away, so it leaves a trace. It has to work
 * without a majority, and then only this machine's log and metrics know of it. */
#include <inttypes.h>
#include <stdlib.h>

#include "replica/member.h"
#include "store/base/log.h"

/* Any thread. */
static void recorded_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    (void)rev, (void)ino;
    if (err)
        log_info("replica", "the record of administration may lack that backup: %s",
                 qfs_strerror(err));
    free(req);
}

static void record(struct replica *r, const struct store_command *by, int64_t rev)
{
    const struct store_op op = {.kind = STORE_OP_BACKUP, .rev = rev};
    struct replica_request *req = malloc(sizeof *req);
    struct store_command cmd = *by;

    if (!req)
        return;
    *req = (struct replica_request){.cb = recorded_cb};
    cmd.ops = &op;
    cmd.n_ops = 1;
    replica_submit(r, req, &cmd);
}

static const char *name_of(const struct store_command *by, enum store_author_name which)
{
    return by->author.name[which] ? by->author.name[which] : "";
}

int replica_backup(struct replica *r, int fd, const struct store_command *by,
                   bool (*go_on)(void *data), void *data, struct store_export *out)
{
    const int err = replica_export(r, fd, go_on, data, out);

    if (err)
        return err;
    log_info("replica",
             "a backup is made revision=%" PRId64 " uid=%" PRIu32
             " user=\"%s\" login=\"%s\" etcd_user=\"%s\" from=\"%s\"",
             out->rev, by->uid, name_of(by, STORE_AUTHOR_USER), name_of(by, STORE_AUTHOR_LOGIN),
             name_of(by, STORE_AUTHOR_ETCD_USER), name_of(by, STORE_AUTHOR_ADDRESS));
    atomic_store(&r->backup_ns, steady_checked_ns(&r->steady));
    if (out->level >= STORE_ADMIN_LOG_LEVEL)
        record(r, by, out->rev);
    return 0;
}
