/* Whether a conditional commit (wait/commit_wait.h) would overwrite a newer write.
 *
 * The store only tests that the file has not changed since the commit began to wait. Three kinds of
 * change are no conflict: one that leaves the content alone, such as a chmod; one that makes an
 * empty file, or leaves it empty; and a commit of this mount that began earlier. After those the
 * commit is sent again, with a later revision in its condition. FUSE loop only. */
#ifndef QFS_FS_CONFLICT_H
#define QFS_FS_CONFLICT_H

#include "fs/mount/commit/commit.h"
#include "fs/mount/wait/commit_wait.h"

struct conflict_check {
    struct conflict_check *prev, *next; /* in inode_table.conflict_checks */
    struct commit_wait wait;
    uint64_t ino;
    uint64_t name;   /* of a new file: store_name_hash; else 0 */
    int64_t rev;     /* up to this revision, the file has no conflict */
    int64_t version; /* what the file has at `rev`, plus the earlier commits since */
};

/* Begins the wait of a call, or continues `call->waited`. */
void conflict_begin(struct conflict_check *c, const struct handle *h,
                    const struct commit_call *call);
void conflict_end(struct conflict_check *c);
/* The commit is about to be sent, and overwrites the file `ino`. 0: it overwrites nothing. */
void conflict_set_target(struct conflict_check *c, uint64_t ino);
/* The commit has given the file `ino` a new version at revision `rev`. */
void conflict_note_stored(const struct conflict_check *c, uint64_t ino, int64_t rev);
/* The store has canceled the commit at revision `rev`. 0: it may be sent again. QE_NOENT: the same,
 * and the file is deleted. QE_CANCELED: the file has a newer write. Or another QE_*. */
int conflict_find(struct conflict_check *c, int64_t rev);

#endif
