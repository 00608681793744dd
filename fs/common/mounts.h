/* The mounts of this machine, from /proc/self/mountinfo: a stat would ask the mounts themselves,
 * and could wait for ever. */
#ifndef QFS_FS_MOUNTS_H
#define QFS_FS_MOUNTS_H

#include <stdint.h>

#define MOUNTS_OUR_TYPE "fuse.quorumfs"
#define MOUNTS_DOWN_TYPE "fuse.quorumfs-down" /* the dead mount of `quorumfs protect` */

struct mount_table;

struct mount_line {
    const char *point; /* borrowed for the call */
    const char *root;  /* the directory of the file system that is shown there; borrowed */
    const char *options; /* of this mount, with commas; borrowed */
    unsigned major, minor;
    char type[64];
    int id, parent;
    const struct mount_table *table; /* of which it is a line */
};
/* Calls `cb` for each mount until it returns true. A later mount lies above an earlier one at the
 * same place. 0 or QE_IO. */
int mounts_each(bool (*cb)(void *data, const struct mount_line *m), void *data);
/* For such a callback: whether the mount's path leads elsewhere, because a directory above its mount
 * point has been mounted over. It reads the table a few times, so test the path first. */
bool mounts_is_hidden(const struct mount_line *m);
/* Whether the mount is on that path, and the path leads there. Others may lie on top of it. */
bool mounts_is_on(const struct mount_line *m, const char *path);

/* The inode number of this process's pid namespace. A pid means the same process only within one
 * namespace. 0: unknown. */
int64_t mounts_pid_namespace(void);

#endif
