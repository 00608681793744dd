/* The changes of a path between two revisions, as a stream would show them. A line has
 * these columns, with tabs between them; a column that is not known is empty:
 *
 *     revision, time, event, path, old path, member, uid, pid, command, cause,
 *     and the names of the author, in the order of enum store_author_name
 *
 * One more column, LOG_UNFINISHED, follows if the event has left a file unfinished.
 *
 * One read looks at a bounded number of events. So the last line is "end" and the revision up to
 * which the file is complete.
 *
 * The range 0..0 asks how far the log goes back. The answer is "floor", the revision behind which
 * it is complete, and the busy entry that is the cause, as store_floor names it. */
#ifndef QFS_FS_SERVICE_LOG_LOG_H
#define QFS_FS_SERVICE_LOG_LOG_H

#include "fs/service/log/feed_block.h"
#include "fs/service/service.h"

#define LOG_UNFINISHED "unfinished"

struct log_range {
    int64_t after, last;
};

/* False: the name is not FROM..TO, or TO is before FROM. */
bool log_range_parse(const char *name, struct log_range *out);

struct log_query {
    struct replica *replica;
    struct log_range range;
    struct feed_filter filter;
    struct cancel cancel;
    /* If this is not NULL, no line is made. It gets the last revision with --now, the range that
     * was read, and the rollbacks. */
    struct log_hurried {
        int64_t rev, after, end;
        struct store_rollbacks rollbacks;
    } * hurried;
};

/* Appends the lines. QE_STALE: the changes have been compacted. */
int log_read(struct store_reader *reader, const struct log_query *query, struct buf *out);

#endif
