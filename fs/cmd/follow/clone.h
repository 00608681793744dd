/* Copies of a directory on a local disk. A new copy shares its unchanged files with the one before
 * it, by hard links. No symbolic link is followed. */
#ifndef QFS_FS_CMD_FOLLOW_CLONE_H
#define QFS_FS_CMD_FOLLOW_CLONE_H

#include "fs/cmd/endpoint/compare.h"

/* Makes k->changes in `to`, which is equal to k->old. 0 or an exit status. */
int clone_change(struct comparison *k, struct side *to);
/* Gives the present time to what these changes name in the copy, and to its directory. */
void clone_stamp(const struct changes *changes, struct side *copy);
/* Whether at least `n` names are below the directory `name`. */
bool clone_has_names(int dir, const char *name, size_t n);

void clone_await_end_of_second(int64_t second); /* one that clone_outdate has noted */

/* An older release may have left directories that keep their own follower out. */
void clone_open_to_owner(int dir, const char *name);

/* These return 0 or an errno. */

/* For a file that was just put back. Caches such as Python's know a file by its size and its time
 * in whole seconds. If both equal those of `replaced`, it gets the next second: waiting for that
 * would keep refused files in use. If the size is equal, `latest_s` rises to the file's second,
 * which the next switch has to avoid. */
void clone_outdate(const struct side_entry *e, const struct stat *replaced, int64_t *latest_s);
/* Makes a name with that owner and mode. A directory that exists is kept, and anything else is
 * removed first. */
int clone_put(const struct side_entry *e, const struct stat *st, struct buf *content);

/* Fills the empty directory `to_name` with all that is in `from_name`, and flushes it. */
int clone_link(int from, const char *from_name, int to, const char *to_name);
/* Makes these changes, which name no directory, by links to the files of `from`. */
int clone_link_changes(const struct changes *changes, struct side *from, struct side *to);
/* Flushes what clone_change has written. The root of the side must not be opened with O_PATH. */
int clone_flush(const struct changes *changes, struct side *copy);
/* Removes a name with all that is below it. */
int clone_remove(int dir, const char *name);

#endif
