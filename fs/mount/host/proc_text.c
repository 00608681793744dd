/* Reads small files of /proc. */
#include "fs/mount/host/proc_text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Not by openat(2): see kept_open. The kernel makes such a text at once, so one read has all that fits. */
ssize_t proc_read_text(pid_t tid, const char *file, char *out, size_t size)
{
    char path[64];
    ssize_t n;
    int fd, err;

    snprintf(path, sizeof path, "/proc/%d/%s", (int)tid, file);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    n = read(fd, out, size - 1);
    err = errno;
    close(fd);
    errno = err;
    out[n < 0 ? 0 : n] = 0;
    return n;
}

FILE *proc_open_lines(pid_t tid, const char *file)
{
    char path[64];

    snprintf(path, sizeof path, "/proc/%d/%s", (int)tid, file);
    return fopen(path, "re");
}

bool proc_find_field(const char *text, const char *key, int base, uint64_t *out)
{
    const char *p = strstr(text, key);

    if (!p)
        return false;
    *out = strtoull(p + strlen(key), NULL, base);
    return true;
}
