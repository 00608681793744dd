/* witness: how far the log of each other member was seen to be on its disk. A member that comes
 * back with less is an old copy, or its disk has lost flushed writes. It must not vote, because it
 * could elect a leader that lacks acknowledged writes.
 *
 * Every number here was true at some moment, and a sound member never goes back behind it. So an
 * outdated or missing record accuses nobody, and the file DIR/witnessed needs no flush:
 *
 *   member ID TERM ACKNOWLEDGED COMMITTED
 *   crc HEX        of the lines above, beginning with the epoch of this directory */
#ifndef QFS_REPLICA_WITNESS_H
#define QFS_REPLICA_WITNESS_H

#include "replica/dir/dir.h"

enum { WITNESS_MAX = 2 * STORE_MEMBERS_MAX };

struct witness_record {
    uint32_t id;
    uint64_t term;
    uint64_t acknowledged; /* to the leader of that term; only a later term can remove it */
    uint64_t committed;    /* stored and committed, so it stays for ever */
};

struct witness {
    struct witness_record records[WITNESS_MAX];
    unsigned n;
    bool is_unsaved;
};

void witness_note(struct witness *w, const struct witness_record *seen);
void witness_forget(struct witness *w, unsigned at); /* that record's member was removed */
/* Whether a member that is in `term`, with a log up to `last`, has lost something. If so, `text`
 * gets a sentence. */
bool witness_is_outdated(const struct witness *w, uint32_t id, uint64_t term, uint64_t last,
                         char *text, size_t size);

void witness_load(struct witness *w, const char *dir, uint64_t epoch);
int witness_save(const struct witness *w, const char *dir, uint64_t epoch); /* may block */

#endif
