/* high_water: how far the log of each other member was seen to be on its disk. A member that comes
 * back with less is an old copy, or its disk has lost flushed writes. It must not vote, because it
 * could elect a leader that lacks acknowledged writes.
 *
 * Every number here was true at some moment, and a sound member never goes back behind it. So an
 * outdated or missing record accuses nobody, and the file DIR/witnessed needs no flush:
 *
 *   member ID TERM ACKNOWLEDGED COMMITTED
 *   crc HEX        of the lines above, beginning with the epoch of this directory */
#ifndef QFS_REPLICA_HIGH_WATER_H
#define QFS_REPLICA_HIGH_WATER_H

#include "replica/dir/dir.h"

enum { HIGH_WATER_MAX = 2 * STORE_MEMBERS_MAX };

struct high_water_mark {
    uint32_t id;
    uint64_t term;
    uint64_t acknowledged; /* to the leader of that term; only a later term can remove it */
    uint64_t committed;    /* stored and committed, so it stays for ever */
};

struct high_water {
    struct high_water_mark records[HIGH_WATER_MAX];
    unsigned n;
    bool is_unsaved;
};

void high_water_note(struct high_water *w, const struct high_water_mark *seen);
void high_water_forget(struct high_water *w, unsigned at); /* that record's member was removed */
/* Whether a member that is in `term`, with a log up to `last`, has lost something. If so, `text`
 * gets a sentence. */
bool high_water_is_outdated(const struct high_water *w, uint32_t id, uint64_t term, uint64_t last,
                            char *text, size_t size);

void high_water_load(struct high_water *w, const char *dir, uint64_t epoch);
int high_water_save(const struct high_water *w, const char *dir, uint64_t epoch); /* may block */

#endif
