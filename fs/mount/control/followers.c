/* The file .quorum/followers. A write is the report of one follower on this machine. A read is a
 * status poll that collects the reports of all machines (readers.c). */
#include <string.h>

#include "fs/mount/control/tree.h"
#include "fs/mount/wait/work.h"

int control__command_followers(const struct service *sv, const char *child, const char *line,
                               struct control_command *cmd, struct buf *why)
{
    const size_t len = strlen(line);

    (void)sv, (void)child;
    if (cmd->is_report) {
        buf_printf(why, "a write can hold only one report: write each line by itself");
        return QE_INVAL;
    }
    if (len == 0 || *line == '\t' || len > REPLICA_REPORT_MAX) {
        buf_printf(why,
                   "a follower's report must begin with a name, and have at most %d bytes: this "
                   "one has %zu",
                   REPLICA_REPORT_MAX, len);
        return QE_INVAL;
    }
    cmd->is_report = true;
    return buf_append(&cmd->hold, line, len);
}

static int save_reports(struct fs *fs, struct store_reader *reader, void *data)
{
    (void)reader, (void)data;
    replica_save_delayed(fs->replica);
    return 0;
}

/* The report counts even if it is not saved. */
static void saved(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *size)
{
    (void)fs, (void)err, (void)rev, (void)ino;
    if (req)
        fuse_reply_write(req, (uintptr_t)size);
}

void control__save_reports(fuse_req_t req, size_t size)
{
    work_start_long(fs_of(req), save_reports, req, saved, (void *)(uintptr_t)size);
}
