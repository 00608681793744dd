#include "replica/dir/pin.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/base/err.h"
#include "store/base/fds.h"

static char *path_of(int fd)
{
    char *path;

    return asprintf(&path, FDS_PATH "%d", fd) < 0 ? NULL : path;
}

/* The name that the kernel has for the directory now. Asks no file system. "": unknown. */
static void name_now(const struct dir *d, char out[PATH_MAX])
{
    ssize_t n = readlink(d->path, out, PATH_MAX - 1);

    out[n > 0 ? n : 0] = 0;
}

static int open_both(struct dir *d, struct buf *why)
{
    const int flags = O_PATH | O_DIRECTORY | O_CLOEXEC;

    d->pin.fd = open(d->path, flags);
    d->pin.raft_fd = d->pin.fd < 0 ? -1 : openat(d->pin.fd, "raft", flags);
    if (d->pin.raft_fd < 0) {
        buf_printf(why, "cannot open \"%s\": %s", d->pin.fd < 0 ? d->path : d->raft,
                   strerror(errno));
        return QE_IO;
    }
    if (pin_is_taken(d)) {
        buf_printf(why, "\"%s\" was replaced while the member started: start it again", d->path);
        return QE_IO;
    }
    return 0;
}

int pin_dir(struct dir *d, struct buf *why)
{
    char now[PATH_MAX], *path, *raft;
    int err;

    d->pin.name = strdup(d->path);
    if (!d->pin.name)
        return QE_NOMEM;
    err = open_both(d, why);
    if (err)
        return err;
    path = path_of(d->pin.fd);
    raft = path_of(d->pin.raft_fd);
    if (!path || !raft) {
        free(path);
        free(raft);
        return QE_NOMEM;
    }
    free(d->path);
    free(d->raft);
    d->path = path;
    d->raft = raft;
    name_now(d, now);
    if (!*now) {
        buf_printf(why, "cannot reach \"%s\" through /proc: %s; check that /proc is mounted",
                   d->pin.name, strerror(errno));
        return QE_IO;
    }
    d->pin.real_name = strdup(now);
    return d->pin.real_name ? 0 : QE_NOMEM;
}

/* The length of `path` if the text begins with it, else 0. */
static size_t begins_with(const char *text, const char *path)
{
    size_t len = strlen(path);

    return !strncmp(text, path, len) && !isdigit((unsigned char)text[len]) ? len : 0;
}

void pin_translate(const struct dir *d, struct buf *text)
{
    struct buf out = {0};
    int err = 0;

    if (!d->pin.real_name)
        return;
    for (const char *at = buf_cstr(text); *at && !err;) {
        size_t top = begins_with(at, d->path), raft = begins_with(at, d->raft);

        if (top || raft)
            err = buf_printf(&out, "%s%s", d->pin.name, raft ? "/raft" : "");
        else
            err = buf_append(&out, at, 1);
        at += top || raft ? top + raft : 1;
    }
    if (!err)
        buf_move(text, &out);
    buf_fini(&out);
}

bool pin_is_removed(const struct dir *d)
{
    return faccessat(d->pin.raft_fd, "epoch", F_OK, 0) && errno == ENOENT;
}

bool pin_is_taken(const struct dir *d)
{
    struct stat there, ours;

    return !fstatat(d->pin.fd, "lock", &there, 0) && !fstat(d->lock_fd, &ours) &&
           (there.st_dev != ours.st_dev || there.st_ino != ours.st_ino);
}

bool pin_is_moved(const struct dir *d)
{
    char now[PATH_MAX];

    name_now(d, now);
    return *now && strcmp(now, d->pin.real_name) != 0;
}
