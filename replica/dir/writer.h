/* writer: changes the log in the background. It knows neither libraft nor an event loop.
 *
 * The thread qfs-log takes the jobs in order. Any number may be in flight; appends that have waited
 * share one write. It hands all other work to the thread qfs-log-files, and waits only for a
 * truncation or for a marker that replaces the log. So other markers can end after later appends.
 *
 * After the first error nothing more is begun, and all other jobs fail too. */
#ifndef QFS_REPLICA_WRITER_H
#define QFS_REPLICA_WRITER_H

#include "replica/dir/log_files.h"

enum writer_kind { WRITER_APPEND, WRITER_TRUNCATE, WRITER_MARK, WRITER_CLOSE /* its own */ };

/* The writer borrows a job, and all that it points to, until writer_take returns it. */
struct writer_job {
    enum writer_kind kind;
    const struct segment_entry *entries; /* APPEND: behind those of the jobs before */
    size_t n_entries;
    uint64_t index;               /* TRUNCATE: the first entry that goes */
    struct segment_marker marker; /* MARK: as for log_files_mark */
    uint64_t trailing;
    struct open_segment segment; /* CLOSE */
    int err;                     /* the result; 0: it is durable */
    struct writer_job *prev, *next;
};

struct writer_failure {
    int err;
    const char *what; /* "writing the log" */
    struct buf why;
};

struct writer;

/* After log_files_load. Any thread calls `wake` when a job has ended or the writer has failed; it
 * must not call the writer. 0 or QE_NOMEM. */
int writer_start(const char *dir, uint64_t next_index, void (*wake)(void *data), void *data,
                 struct writer **out);
void writer_submit(struct writer *w, struct writer_job *job);
struct writer_job *writer_take(struct writer *w);              /* all that have ended, by `next` */
const struct writer_failure *writer_failure(struct writer *w); /* the first one, or NULL */

/* Waits for all jobs, closes the segments, and ends the threads. */
void writer_stop(struct writer *w);
void writer_free(struct writer *w); /* after writer_stop; NULL is allowed */
/* Instead of these two: nothing more is begun. The disk may hang, so this waits only a moment for
 * what is under way, and all memory has to stay. */
void writer_abandon(struct writer *w);

#endif
