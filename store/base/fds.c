#include "store/base/fds.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "store/base/err.h"
#include "store/base/failpoint.h"

void fds_close(unsigned first, unsigned last)
{
    struct dirent *e;
    DIR *d;

#ifdef SYS_close_range
    if (syscall(SYS_close_range, first, last, 0) == 0)
        return;
#endif
    d = opendir(FDS_PATH);
    while (d && (e = readdir(d))) {
        unsigned long fd = strtoul(e->d_name, NULL, 10);

        if (isdigit((unsigned char)*e->d_name) && fd >= first && fd <= last && (int)fd != dirfd(d))
            close((int)fd);
    }
    if (d)
        closedir(d);
}

/* Where the file system has no O_TMPFILE. */
static int open_and_unlink(const char *dir)
{
    char path[PATH_MAX];
    int fd;

    if ((size_t)snprintf(path, sizeof path, "%s/snapshot.XXXXXX", dir) >= sizeof path)
        return -1;
    fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0)
        (void)unlink(path);
    return fd;
}

bool fds_is_full(int error)
{
    return error == ENOSPC || error == EDQUOT;
}

int fds_unnamed(const char *dir, int *fd)
{
    const bool no_tmpfile = FAILPOINT("replica.passing.named");

    *fd = no_tmpfile ? -1 : open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (*fd < 0 && (no_tmpfile || errno == EOPNOTSUPP || errno == EISDIR))
        *fd = open_and_unlink(dir);
    return *fd >= 0 ? 0 : fds_is_full(errno) ? QE_DISKFULL : QE_IO;
}

int fds_write_all(int fd, const void *data, size_t len)
{
    for (size_t at = 0; at < len;) {
        const ssize_t n = write(fd, (const char *)data + at, len - at);

        if (n < 0 && errno == EINTR)
            continue;
        if (n == 0)
            errno = EIO;
        if (n <= 0)
            return errno;
        at += (size_t)n;
    }
    return 0;
}

int fds_sync_dir(const char *dir)
{
    const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int error = fd < 0 || fsync(fd) ? errno : 0;

    if (fd >= 0)
        close(fd);
    return error;
}

int fds_sync_parent(const char *path)
{
    char copy[PATH_MAX];
    int error;

    if ((size_t)snprintf(copy, sizeof copy, "%s", path) >= sizeof copy) {
        errno = ENAMETOOLONG;
        return ENAMETOOLONG;
    }
    error = fds_sync_dir(dirname(copy));
    return error == EACCES || error == EINVAL ? 0 : error;
}
