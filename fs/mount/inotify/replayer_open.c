/* openat2(2) does it in one call. Some seccomp filters refuse that call. Then the path is walked
 * name by name, and the mount of each step is checked. */
#include "fs/mount/inotify/replayer_open.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "store/base/failpoint.h"

enum { NAME_SIZE = 1024 }; /* FUSE takes no longer name */

/* The kernel refuses a structure of size 0 with EINVAL. A filter gives another error. */
static bool has_openat2(void)
{
    const int error = errno;
    const bool has = syscall(SYS_openat2, -1, "", NULL, 0) < 0 && errno == EINVAL;

    errno = error;
    return has;
}

static int close_failing(int fd, int error)
{
    close(fd);
    errno = error;
    return -1;
}

/* Asks the kernel alone: no request comes to the daemon. */
static int describe(int fd, struct statx *out)
{
    return statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_MNT_ID | STATX_TYPE, out);
}

/* Opens one name with O_PATH, if it is on the mount of `dir`. */
static int open_step(int dir, const char *name, int flags)
{
    const int fd = openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC | (flags & O_DIRECTORY));
    struct statx above, found;

    if (fd < 0)
        return -1;
    if (describe(dir, &above) || describe(fd, &found))
        return close_failing(fd, errno);
    if (!(found.stx_mask & STATX_MNT_ID))
        return close_failing(fd, ENOSYS);
    if (found.stx_mnt_id != above.stx_mnt_id)
        return close_failing(fd, EXDEV);
    return S_ISLNK(found.stx_mode) && !(flags & O_PATH) ? close_failing(fd, ELOOP) : fd;
}

/* Opens the last name of a path. With O_EXCL the kernel enters neither a link nor a mount. */
static int open_last(int dir, const char *name, int flags, mode_t mode)
{
    char link[32];
    int found, fd;

    if (flags & O_CREAT)
        return openat(dir, name, flags | O_CLOEXEC, mode);
    found = open_step(dir, name, flags);
    if (found < 0 || (flags & O_PATH))
        return found;
    snprintf(link, sizeof link, "/proc/self/fd/%d", found);
    fd = open(link, flags | O_CLOEXEC);
    close_failing(found, errno);
    return fd;
}

static int open_by_steps(int start, const char *path, int flags, mode_t mode)
{
    int dir = start, fd;

    for (const char *slash; (slash = strchr(path, '/')); path = slash + 1, dir = fd) {
        char name[NAME_SIZE];

        snprintf(name, sizeof name, "%.*s", (int)(slash - path), path);
        fd = open_step(dir, name, O_DIRECTORY);
        if (dir != start)
            close_failing(dir, errno);
        if (fd < 0)
            return -1;
    }
    fd = open_last(dir, path, flags, mode);
    if (dir != start)
        close_failing(dir, errno);
    return fd;
}

int replayer_open(int dir, const char *path, int flags, mode_t mode)
{
    const struct open_how how = {.flags = (unsigned)(flags | O_NOFOLLOW | O_CLOEXEC),
                                 .mode = mode,
                                 .resolve =
                                     RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
    const bool refused = FAILPOINT("replayer.openat2");
    const int fd = refused ? -1 : (int)syscall(SYS_openat2, dir, path, &how, sizeof how);

    assert(*path != '/' && (!(flags & O_CREAT) || (flags & O_EXCL)));
    if (fd >= 0 || (!refused && has_openat2()))
        return fd;
    return open_by_steps(dir, path, flags, mode);
}
