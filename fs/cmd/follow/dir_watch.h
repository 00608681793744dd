/* Learns from inotify which names of a manifest may have changed, so that the follower need not
 * look at all of them. Whenever that is in doubt, the watch stops, and the follower does.
 * An edit through a new hard link or an open mapping has no event here, so it can stay until a
 * SIGHUP or the next start. */
#ifndef QFS_FS_CMD_FOLLOW_DIR_WATCH_H
#define QFS_FS_CMD_FOLLOW_DIR_WATCH_H

#include "fs/cmd/follow/manifest.h"

struct dir_watch {
    bool is_on;
    int fd;
    char **dirs; /* owned; the path below the root for each watch descriptor, which begin at 1 */
    size_t n_dirs, cap_dirs;
    size_t max_dirs;
    uint64_t place;          /* a hash of the root's inode and of the mounts below it */
    struct manifest touched; /* only its names count; the caller may add to it, and empties it */
};

/* These return 0 or an errno. EREMOTE: the file system may change without an event. */
int dir_watch_start(struct dir_watch *w, const char *root);
int dir_watch_add(struct dir_watch *w, const char *root, const char *dir);

/* Adds the names of the events so far to w->touched. Returns w->is_on. */
bool dir_watch_read(struct dir_watch *w, const struct manifest *m);
void dir_watch_stop(struct dir_watch *w); /* it may be off */

#endif
