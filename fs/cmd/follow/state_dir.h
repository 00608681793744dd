/* Where a follower keeps what its service must not see. */
#ifndef QFS_FS_CMD_FOLLOW_STATE_DIR_H
#define QFS_FS_CMD_FOLLOW_STATE_DIR_H

#include <sys/types.h>

#include "fs/cmd/base/client.h"

#define STATE_DIR_OPTIONS "options"         /* see plain_options.c */
#define STATE_DIR_PERMISSIONS "permissions" /* see preserved.c */
#define STATE_DIR_COPY "copy" /* the mirror of --plain, which its follower keeps locked */

/* An absolute path that belongs to `dir` and to `name`, below --state or its default. NULL: this
 * user has no home. */
const char *state_dir_path(struct client *c, const char *dir, const char *name);
/* Whether `other` is what state_dir_path gives in place of `own` with another --state. */
bool state_dir_is_same_follower(const char *other, const char *own);
/* Makes the missing directories above an absolute path. Returns 0 or the first errno, which says
 * why making the path then fails with ENOENT. */
int state_dir_make_parents(struct client *c, const char *path, mode_t mode);

/* Locks the directory above `state`, so that its followers take turns. Returns the descriptor, or
 * -1 after two seconds: another program's lock must only delay them. */
int state_dir_lock_all(struct client *c, const char *state);
/* Notes where the files have gone. Without that note, no sweep touches this state. */
void state_dir_note_target(struct client *c, const char *state, const char *dir);
/* Removes the states beside `own` whose follower has ended and whose DIR was removed, except for
 * their saved originals. It needs the lock. */
void state_dir_sweep(struct client *c, const char *own);

#endif
