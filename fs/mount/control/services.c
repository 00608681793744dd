/* What the mount hands to fs/service. */
#include <stdatomic.h>

#include "fs/mount/host/proc.h"
#include "fs/mount/locks/client.h"
#include "fs/mount/control/tree.h"
#include "fs/mount/wait/work.h"

void control__describe(struct fs *fs, struct control_facts *out)
{
    out->failed_commits = atomic_load(&fs->failed_commits);
    out->old_reads = atomic_load(&fs->old_reads);
    out->dropped_writes = atomic_load(&fs->dropped_writes);
    out->lock_repairs = locks_repairs(fs);
    out->keeper = fs->keeper;
}

void control__find_caller(fuse_req_t req, struct control_caller *out)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    const struct store_command as = {
        .uid = ctx->uid, .gid = ctx->gid, .pid = proc_tgid(ctx->pid), .comm = out->comm};

    proc_comm(ctx->pid, out->comm);
    out->as = pending_with_names(&as, &out->names);
}

static bool stops(void *fs)
{
    return work_stopping(fs);
}

struct cancel control__until_stop(struct fs *fs)
{
    return (struct cancel){stops, fs};
}
