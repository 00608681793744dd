#include "fs/common/settings/carried.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "fs/common/settings/opts_table.h"
#include "store/base/err.h"
#include "store/base/log.h"

#define TEMPORARY CARRIED_FILE ".tmp"

static bool write_whole(int dir_fd, const char *text)
{
    const int fd = openat(dir_fd, TEMPORARY, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    const bool written = fd >= 0 && dprintf(fd, "%s", text) >= 0 && !fsync(fd);

    if (fd >= 0)
        close(fd);
    return written && !renameat(dir_fd, TEMPORARY, dir_fd, CARRIED_FILE);
}

static int put(const char *dir, const char *text, struct buf *why)
{
    const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool done = fd >= 0;

    if (done && *text)
        done = write_whole(fd, text);
    else if (done)
        done = !unlinkat(fd, CARRIED_FILE, 0) || errno == ENOENT;
    done = done && !fsync(fd);
    if (!done)
        buf_printf(why, "cannot write \"%s/" CARRIED_FILE "\": %s", dir, strerror(errno));
    if (fd >= 0) {
        (void)unlinkat(fd, TEMPORARY, 0);
        close(fd);
    }
    return done ? 0 : QE_IO;
}

int carried_save(const char *dir, const char *text, struct buf *was, struct buf *why)
{
    struct buf path = {0}, ignored = {0};
    const int err = buf_printf(&path, "%s/" CARRIED_FILE, dir);
    const int unread = err ? err : opts__conf_read(buf_cstr(&path), was, &ignored);

    if (unread)
        buf_clear(was); /* A damaged file is not worth putting back. */
    buf_fini(&path);
    buf_fini(&ignored);
    return err || (unread == QE_NOENT && !*text) ? err : put(dir, text, why);
}

void carried_unsave(const char *dir, struct buf *was)
{
    struct buf why = {0};

    if (put(dir, buf_cstr(was), &why))
        log_warn("init",
                 "cannot put the earlier settings back, so those of the new join token stay: %s",
                 buf_cstr(&why));
    buf_fini(&why);
}
