/* log_io: libraft's `struct raft_io` on top of writer.h, with its clock and its timer. network.c
 * adds the messages. All of it belongs to the raft loop.
 *
 * Unlike libraft's, `set_term` writes nothing. `set_vote` has to follow, and writes both with one
 * flush. */
#ifndef QFS_REPLICA_LOG_IO_H
#define QFS_REPLICA_LOG_IO_H

#include <raft.h>
#include <uv.h>

#include "store/base/buf.h"

/* Tells of the writer's failure, which may belong to no request, before any request fails by it.
 * io->errmsg has the details. */
typedef void (*log_io_failed_cb)(struct raft_io *io, const char *what, int status);

/* Fills `io`, and borrows `dir`. 0 or RAFT_NOMEM. */
int log_io_init(struct raft_io *io, uv_loop_t *loop, const char *dir, log_io_failed_cb failed);
/* One of these two follows the end of the loop. Both accept an `io` that is all zeros. */
void log_io_fini(struct raft_io *io);
void log_io_abandon(struct raft_io *io); /* the guard was not closed: see writer_abandon */

/* Makes a log with this term in an empty directory. Its only entry is `conf`, unless that is NULL.
 */
int log_io_create(const char *dir, uint64_t term, const struct raft_configuration *conf,
                  struct buf *why);

#endif
