/* At which revisions a file was waiting for an end of its writer that then made no revision. A
 * watcher that has stopped at such a revision may have held the file back (writing.h).
 *
 * Files share a fixed number of ranges, so an answer may be yes too often, but nothing has to be
 * dropped. The ranges are written to the data directory at once, and flushed at a stop. So they
 * outlast a crash of the daemon, and may be lost with one of its machine.
 *
 * The caller has one lock for all of these. All but late_ends_open take NULL, which knows nothing.
 */
#ifndef QFS_REPLICA_APPLY_LATE_ENDS_H
#define QFS_REPLICA_APPLY_LATE_ENDS_H

#include <stdint.h>

/* `rev` is the newest revision: the writers that were awaited have ended with it. NULL: there is no
 * memory. */
struct late_ends *late_ends_open(const char *dir, int64_t rev);
void late_ends_flush(struct late_ends *l);
void late_ends_close(struct late_ends *l);

/* A writer goes on from that revision, for all that is known, until late_ends_settle. */
void late_ends_await(struct late_ends *l, uint64_t ino, int64_t from);
/* The file has waited up to `until`; 0: it has not, since its writer has ended with an event. */
void late_ends_settle(struct late_ends *l, uint64_t ino, int64_t until);
bool late_ends_have(const struct late_ends *l, uint64_t ino, int64_t rev);

#endif
