/* Checks before a mount: paths that do not fit, a device that is missing. Called before there is
 * any thread. Nothing here waits for a quorumfs that does not answer. What returns an int returns
 * 0, or a code of err.h with a sentence in `why`, unless it says otherwise. */
#ifndef QFS_FS_PREFLIGHT_H
#define QFS_FS_PREFLIGHT_H

#include "fs/common/settings/opts.h"

/* Replaces *path by an absolute one without symbolic links. The last component may be missing. */
int preflight_dir(char **path, struct buf *why);
/* The same for a mount point, which has to be a directory without a member's data. With *make a
 * missing one is made, and *make tells whether it was. A live mount of ours on it is refused. A
 * dead one stays, and *dead tells of it: it keeps programs out of the directory below. One that
 * lingers for the data directory `dir`, which may be NULL, counts as dead. */
int preflight_mountpoint(char **path, const char *dir, bool *make, bool *dead, struct buf *why);
/* below_has_cover, for a path as it was typed. */
bool preflight_is_covered(const char *path);
/* Takes that mount away, when the new one is ready. The only function here that may be called
 * beside other threads. */
int preflight_unmount_dead(const char *path, struct buf *why);
/* Makes the directories in which a new DIR will be, and returns how many. preflight_unmake_parents
 * removes them again. */
int preflight_make_parents(const char *dir);
void preflight_unmake_parents(const char *dir, int made);
/* DIR and MOUNTPOINT (absolute both) must not lie in each other. */
int preflight_apart(const char *dir, const char *mountpoint, struct buf *why);
/* A new DIR (absolute) must not lie in the data directory of another member. */
int preflight_not_nested(const char *dir, struct buf *why);
/* DIR (absolute), or its parent if it is missing, must not lie on a mount of ours. */
int preflight_elsewhere(const char *dir, struct buf *why);
/* Makes DIR unless it exists. */
int preflight_make_dir(const char *dir, struct buf *why);
/* DIR exists and can be written. */
int preflight_writable(const char *dir, struct buf *why);
/* /dev/fuse is there and we have the right to mount. */
int preflight_fuse(struct buf *why);
/* Warns of missing rights and of limits of the kernel with which a mount works, but not as it
 * should. */
void preflight_warn(void);
#endif
