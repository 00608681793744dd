/* Marks on files whose writes were lost to a failed commit or a restart.
 *
 * A shell ignores the result of close(2). The script then goes on as if the file had its new
 * content. So the next call that counts on that content fails instead. Each kind of call fails
 * once. A mark ends when the file gets a new content, and it outlasts a restart that keeps the
 * mount.
 *
 * A killed writer leaves no mark. Its parent has the exit status, and the next call is mostly a
 * second try, which must work. FUSE loop only. */
#ifndef QFS_FS_LOSS_H
#define QFS_FS_LOSS_H

#include "fs/mount/file/handle.h"
#include "fs/mount/host/notebook.h"

/* The notebook stores these bits. */
enum loss_call {
    LOSS_FSYNC = 1 << 0,  /* of the writer's user, with nothing to commit */
    LOSS_RENAME = 1 << 1, /* this one and the next two: of the writer's process session */
    LOSS_APPEND = 1 << 2,
    LOSS_RIGHTS = 1 << 3, /* a chmod or a chown that gives access */
};

enum { LOSSES_MAX = 1000 }; /* then old marks end; the log has them */

struct loss_of {
    int err;
    bool is_new_content; /* the writes began with a truncation to 0 */
    bool only_time;      /* nothing was written, and the file is as empty as it was meant to be */
    bool was_sent;       /* in a commit that has failed; else they were dropped */
    bool fsync_knows;    /* an fsync, or a write with O_SYNC, has returned the error */
    uint64_t name; /* of a file that was in the making under the last daemon: name_hash; or 0 */
};

/* What was written through `h` is lost. */
void loss_note(const struct handle *h, struct loss_of what);
/* The same for a writer in leases/NAME/keys, of which a restart leaves only the note. */
void loss_note_key(struct fs *fs, const struct note *n);
/* A commit through `h` has taken effect in the file `ino` of the store. It counts as a new content
 * unless it only appends. */
void loss_committed(const struct handle *h, uint64_t ino, bool is_new_content);
/* The open(2) of `h` has found the file empty, and has O_TRUNC. For its own script that is a new
 * content, even if no commit follows. */
void loss_emptied(const struct handle *h);

/* The errno that a call on the file `ino` has to return, or 0. */
int loss_take(struct fs *fs, uint64_t ino, enum loss_call call, const struct fuse_ctx *caller);

int loss_revive(struct fs *fs, struct note *n); /* 0 or QE_NOMEM */
void loss_close(struct fs *fs);                 /* frees the marks; their notes stay */

#endif
