#include "fs/mount/host/below.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <mntent.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/common/mounts.h"
#include "fs/mount/host/proc.h"
#include "store/base/err.h"
#include "store/base/log.h"

/* In the background the log is not on the terminal, and both should have it. */
static void __attribute__((format(printf, 2, 3)))
warn(const struct fs_options *o, const char *fmt, ...)
{
    char text[1024];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    log_warn("mount", "%s", text);
    if (!o->foreground && o->dead_mount)
        fprintf(stderr, "quorumfs: warning: %s\n", text);
}

/* Only the lines of quorumfs are followed: another mount point may hang. */
static bool is_in_fstab(const char *mountpoint)
{
    FILE *fstab = setmntent("/etc/fstab", "re");
    bool found = false;
    struct mntent line;
    char text[4096];

    while (fstab && !found && getmntent_r(fstab, &line, text, sizeof text)) {
        bool ours = strstr(line.mnt_type, "quorumfs") || !strncmp(line.mnt_fsname, "quorumfs#", 9);
        char *real = ours ? realpath(line.mnt_dir, NULL) : NULL;

        found = real && !strcmp(real, mountpoint);
        free(real);
    }
    if (fstab)
        endmntent(fstab);
    return found;
}

static bool is_wanted(const struct fs_options *o)
{
    if (o->protect != OPTS_PROTECT_FSTAB)
        return o->protect == OPTS_PROTECT_YES;
    return o->from_mount8 && geteuid() == 0 && is_in_fstab(o->mountpoint);
}

/* 0 or an errno. */
static int make_immutable(int fd)
{
    int flags = 0;

    if (ioctl(fd, FS_IOC_GETFLAGS, &flags))
        return errno;
    if (flags & FS_IMMUTABLE_FL)
        return 0;
    flags |= FS_IMMUTABLE_FL;
    return ioctl(fd, FS_IOC_SETFLAGS, &flags) && errno != EROFS ? errno : 0;
}

static const char *first_entry(DIR *d)
{
    for (const struct dirent *e; (e = readdir(d));)
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 &&
            strcmp(e->d_name, "lost+found") != 0)
            return e->d_name;
    return NULL;
}

static void warn_of_entries(const struct fs_options *o, DIR *d)
{
    const char *name = first_entry(d);

    if (name)
        warn(o,
             "the mount point \"%s\" is not empty: it holds \"%s\", which is not in the tree "
             "and is hidden now. Programs may have written there while nothing was mounted: "
             "unmount, %sand move it away",
             o->mountpoint, name, is_wanted(o) ? "run chattr -i on the mount point, " : "");
}

bool below_is_in_use(const char *mountpoint)
{
    char dev[32], type[64];
    bool has_entry;
    DIR *d;

    if (proc_find_mount(mountpoint, dev, type))
        return true;
    d = opendir(mountpoint);
    if (!d)
        return false;
    has_entry = first_entry(d) != NULL;
    closedir(d);
    return has_entry;
}

void below_guard(const struct fs_options *o)
{
    DIR *d;
    int err;

    if (below_has_cover(o->mountpoint))
        return;
    d = opendir(o->mountpoint);
    err = !is_wanted(o) ? 0 : d ? make_immutable(dirfd(d)) : EACCES;
    if (err)
        warn(o,
             "cannot make the mount point \"%s\" immutable (%s): programs can write into it "
             "while the member is down",
             o->mountpoint, strerror(err));
    if (!d)
        return;
    warn_of_entries(o, d);
    closedir(d);
}

struct cover_search {
    const char *mountpoint;
    bool is_covered;
};

static bool note_cover(void *data, const struct mount_line *m)
{
    struct cover_search *s = data;

    if (mounts_is_on(m, s->mountpoint) && strcmp(m->type, MOUNTS_OUR_TYPE) != 0)
        s->is_covered = !strcmp(m->type, MOUNTS_DOWN_TYPE);
    return false; /* a later mount may hide it */
}

bool below_has_cover(const char *mountpoint)
{
    struct cover_search s = {mountpoint, false};

    return !mounts_each(note_cover, &s) && s.is_covered;
}

int below_cover(const char *mountpoint, struct buf *why)
{
    const int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    char data[96];
    int err;

    /* Without default_permissions, inotify would accept a watch that never hears anything. */
    snprintf(data, sizeof data,
             "fd=%d,rootmode=%o,user_id=0,group_id=0,allow_other,default_permissions", fd, S_IFDIR);
    err = fd < 0 || mount("quorumfs", mountpoint, MOUNTS_DOWN_TYPE, MS_NOSUID | MS_NODEV, data)
              ? QE_IO
              : 0;
    if (err)
        buf_printf(why, "cannot mount on \"%s\": %s", mountpoint, strerror(errno));
    if (fd >= 0)
        close(fd);
    return err;
}
