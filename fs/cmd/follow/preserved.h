/* --preserve keeps the permissions that were chosen on this machine, and no others. So the state
 * directory records for each file which permissions the follower has given it, and which local ones
 * it had last. The local ones outlast the file, since a rollback may bring it back.
 *
 * Permissions are the mode, the owner, the group and the ACL together. If a record is lost, those
 * of the file count as local, which lets nobody else read it. */
#ifndef QFS_FS_CMD_FOLLOW_PRESERVED_H
#define QFS_FS_CMD_FOLLOW_PRESERVED_H

#include "fs/cmd/follow/plain_internal.h"

/* Whether this installation, or the way back from it, needs the records. */
bool preserved_is_on(const struct install *in);
/* Whether the regular file at `path` of DIR has the permissions that the follower gave it. */
bool preserved_is_given(struct install *in, const char *path);
/* Whether the last regular file of that name had them. */
bool preserved_was_given(struct install *in, const char *path);
/* Whether the follower has narrowed the local permissions since a file last had them. */
bool preserved_was_narrowed(struct install *in, const char *path);
/* The path of an empty file with the last local permissions, which `st` gets. NULL: it had none. */
const char *preserved_find_local(struct install *in, const char *path, struct stat *st);

/* The following ones do nothing unless preserved_is_on. */

/* Records the permissions of the files that the plan replaces or removes. 0 or an exit status. */
int preserved_record_found(struct install *in);
/* For a temporary file with the follower's permissions. preserved_flush has to follow before it is
 * renamed to `path`, and preserved_note_renamed after that. */
void preserved_note_staged(struct install *in, const char *path, const struct side_entry *file);
void preserved_flush(struct install *in);
void preserved_note_renamed(struct install *in, const char *path);
/* For a file that was removed, or that has got local permissions. */
void preserved_forget_given(struct install *in, const char *path);

#endif
