/* Puts a new mount in the place of an old one, so that no path meets the bare mount point. */
#ifndef QFS_FS_BENEATH_H
#define QFS_FS_BENEATH_H

struct beneath_mount { /* the arguments of mount(2); `target` is absolute and has no links */
    const char *source, *target, *type;
    unsigned long flags;
    const char *data;
};

/* Detaches the mount on `target`, as umount -l does, and mounts `m` there. It sends no request to
 * either. Only root can do it. Returns as mount(2) does. */
int beneath_replace(const struct beneath_mount *m);

#endif
