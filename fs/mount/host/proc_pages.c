#include "fs/mount/host/proc_pages.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/mount/host/proc.h"

#ifndef SYS_close_range
#define SYS_close_range 436
#endif

static dev_t dev_of(const char *text)
{
    char *colon;
    const unsigned major = (unsigned)strtoul(text, &colon, 10);

    return makedev(major, (unsigned)strtoul(colon + 1, NULL, 10));
}

enum proc_mapping proc_mapping(pid_t tid, const char *dev)
{
    char path[64], wanted[32], rights[5], its_dev[32], *line = NULL;
    enum proc_mapping found = PROC_MAPS_NOTHING;
    size_t size = 0;
    FILE *f;

    snprintf(path, sizeof path, "/proc/%d/maps", (int)tid);
    snprintf(wanted, sizeof wanted, "%02x:%02x", major(dev_of(dev)), minor(dev_of(dev)));
    if (!(f = fopen(path, "re")))
        return PROC_MAPS_UNKNOWN;
    while (found != PROC_MAPS_TO_WRITE && getline(&line, &size, f) > 0)
        if (sscanf(line, "%*s %4s %*s %31s", rights, its_dev) == 2 && !strcmp(its_dev, wanted))
            found = rights[1] == 'w' && rights[3] == 's' ? PROC_MAPS_TO_WRITE : PROC_MAPS_TO_READ;
    free(line);
    fclose(f);
    return found;
}

bool proc_is_socket(pid_t tid, int fd)
{
    char path[64], text[sizeof "socket:" - 1];

    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)tid, fd);
    return readlink(path, text, sizeof text) == sizeof text &&
           !memcmp(text, "socket:", sizeof text);
}

bool proc_may_serve(pid_t tid)
{
    enum { FDS_SEARCHED = 256 };

    for (int fd = STDERR_FILENO + 1; fd < FDS_SEARCHED; fd++)
        if (proc_is_socket(tid, fd))
            return true;
    return false;
}

/* In the child. O_DIRECT changes nothing else for a file of ours. */
static bool set_direct(pid_t tgid, int fd, dev_t dev, struct statx *stx)
{
    const long pidfd = syscall(SYS_close_range, 0, ~0U, 0) ? -1 : syscall(SYS_pidfd_open, tgid, 0);
    const int copy = pidfd < 0 ? -1 : (int)syscall(SYS_pidfd_getfd, pidfd, fd, 0);

    return copy >= 0 && !statx(copy, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, stx) &&
           makedev(stx->stx_dev_major, stx->stx_dev_minor) == dev &&
           !fcntl(copy, F_SETFL, fcntl(copy, F_GETFL) | O_DIRECT);
}

/* A child does it. The close of the copy can be a request, and a daemon that was killed with such a
 * descriptor would wait for its own answer for ever. */
bool proc_make_direct(pid_t tid, int fd, const char *dev, int64_t *size)
{
    const pid_t tgid = proc_tgid(tid);
    const dev_t number = dev_of(dev);
    struct statx stx = {0}; /* the child shares it */
    int status = -1;
    /* NOLINTBEGIN(clang-analyzer-*fork): the child makes only system calls */
    const pid_t child = vfork();

    if (child == 0)
        _exit(!set_direct(tgid, fd, number, &stx));
    /* NOLINTEND(clang-analyzer-*fork) */
    *size = (int64_t)stx.stx_size;
    return child > 0 && TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) == child && status == 0;
}
