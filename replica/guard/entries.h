/* libraft knows only the term of each entry. This is the log with its payloads, in memory.
 *
 * A write or a message may still use a payload when its entry leaves the log. So payloads are
 * counted references: `batch` of an entry points to the count. */
#ifndef QFS_REPLICA_ENTRIES_H
#define QFS_REPLICA_ENTRIES_H

#include <raft.h>
#include <stdint.h>

struct entries {
    struct raft_entry *list; /* list[0] has the index offset + 1 */
    size_t n, cap;
    uint64_t offset;
};

uint64_t entries_last(const struct entries *log);
const struct raft_entry *entries_at(const struct entries *log, uint64_t index); /* or NULL */

/* Appends entries whose payloads all lie in `memory`. It takes that, also if it fails with
 * RAFT_NOMEM. */
int entries_append(struct entries *log, const struct raft_entry *entries, unsigned n, void *memory);
void entries_drop_from(struct entries *log, uint64_t index);
void entries_drop_upto(struct entries *log, uint64_t index);
void entries_reset(struct entries *log, uint64_t offset); /* frees all */

/* Copies `n` entries to `out`. Their payloads stay until entries_release. */
void entries_acquire(const struct entries *log, uint64_t first, unsigned n, struct raft_entry *out);
void entries_release(const struct raft_entry *entries, size_t n);

#endif
