/* The file .quorum/followers. A write is the report of one follower on this machine. A read is a
 * roll call that collects the reports of all machines (readers.c). */
#include <stdlib.h>
#include <string.h>

#include "fs/mount/control/tree.h"
#include "fs/common/report/series.h"

enum { SILENT_AFTER_S = 60 };

int control__command_followers(const struct service *sv, const char *child, const char *line,
                               struct control_command *cmd, struct buf *why)
{
    const size_t len = strlen(line);

    (void)sv, (void)child;
    if (cmd->is_report) {
        buf_printf(why, "one write is one report: write each line by itself");
        return QE_INVAL;
    }
    if (len == 0 || *line == '\t' || len > REPLICA_REPORT_MAX) {
        buf_printf(why, "a report begins with a name, and has at most %d bytes: this one has %zu",
                   REPLICA_REPORT_MAX, len);
        return QE_INVAL;
    }
    cmd->is_report = true;
    return buf_append(&cmd->hold, line, len);
}

/* A line begins with the user, the age, the follower's name and its state. */
void control__series_of_followers(struct fs *fs, struct buf *out)
{
    struct buf all = {0};
    int64_t n = 0, refused = 0, silent = 0;

    (void)replica_own_reports(fs->replica, &all); /* without memory there are no metrics anyway */
    for (const char *line = buf_cstr(&all), *end; (end = strchr(line, '\n')); line = end + 1) {
        char *name;
        const int64_t age_s = strtoll(strchr(line, '\t') + 1, &name, 10);
        const char *state = strchr(name + 1, '\t');

        n++;
        refused += !strncmp(state, "\trefused\t", strlen("\trefused\t"));
        silent += age_s > SILENT_AFTER_S && strncmp(state, "\tbusy\t", strlen("\tbusy\t")) != 0;
    }
    buf_fini(&all);
    series_gauge(out, "quorumfs_followers", "Followers that report to this mount.", n);
    series_gauge(out, "quorumfs_followers_refused",
                 "Followers of this mount that have refused the newest revision.", refused);
    series_gauge(out, "quorumfs_followers_silent",
                 "Followers of this mount that have not reported for a minute.", silent);
}
