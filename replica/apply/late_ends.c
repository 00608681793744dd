#include "replica/apply/late_ends.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "replica/member.h"
#include "store/base/log.h"

enum { RANGES = 16384 };

static const int64_t AWAITED = INT64_MAX; /* as `until` in the file */

struct range {           /* the file is an array of these, in little endian, and may be shorter */
    int64_t from, until; /* 0 and 0: it is empty */
};

struct late_ends {
    struct buf dir, path;
    int fd; /* -1: nothing has been written */
    bool has_warned;
    struct range ranges[RANGES]; /* by the remainder of the inode */
    uint32_t n_awaited[RANGES];
};

static void warn(struct late_ends *l, const char *why)
{
    if (!l->has_warned)
        log_warn("replica",
                 "watch --since may miss a file that was being written before a restart: cannot "
                 "use \"%s\": %s; check the disk of the data directory",
                 buf_cstr(&l->path), why);
    l->has_warned = true;
}

static void save(struct late_ends *l, size_t i)
{
    const uint64_t both[] = {htole64((uint64_t)l->ranges[i].from),
                             htole64((uint64_t)(l->n_awaited[i] ? AWAITED : l->ranges[i].until))};

    if (l->fd < 0)
        l->fd = open(buf_cstr(&l->path), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (l->fd < 0 || pwrite(l->fd, both, sizeof both, (off_t)(i * sizeof both)) != sizeof both)
        warn(l, strerror(errno));
}

static void load(struct late_ends *l, int64_t rev)
{
    struct buf saved = {0};
    const int err = dir_read_file(buf_cstr(&l->dir), DIR_LATE_ENDS, sizeof l->ranges, &saved);
    uint64_t both[2];

    if (err && err != QE_NOENT)
        warn(l, qfs_strerror(err));
    for (size_t i = 0; !err && i < MIN(saved.len / sizeof both, RANGES); i++) {
        memcpy(both, saved.data + i * sizeof both, sizeof both);
        l->ranges[i] = (struct range){(int64_t)le64toh(both[0]), (int64_t)le64toh(both[1])};
        if (l->ranges[i].until != AWAITED)
            continue;
        l->ranges[i].until = rev;
        save(l, i);
    }
    buf_fini(&saved);
}

struct late_ends *late_ends_open(const char *dir, int64_t rev)
{
    struct late_ends *l = calloc(1, sizeof *l);

    if (!l)
        return nullptr;
    l->fd = -1;
    if (buf_printf(&l->dir, "%s", dir) || buf_printf(&l->path, "%s/" DIR_LATE_ENDS, dir)) {
        late_ends_close(l);
        return nullptr;
    }
    load(l, rev);
    return l;
}

void late_ends_flush(struct late_ends *l)
{
    if (l && l->fd >= 0 && (fdatasync(l->fd) || dir_sync(buf_cstr(&l->dir))))
        warn(l, "it could not be flushed");
}

void late_ends_close(struct late_ends *l)
{
    if (!l)
        return;
    if (l->fd >= 0)
        close(l->fd);
    buf_fini(&l->dir);
    buf_fini(&l->path);
    free(l);
}

void late_ends_await(struct late_ends *l, uint64_t ino, int64_t from)
{
    const size_t i = ino % RANGES;

    if (!l)
        return;
    l->ranges[i].from = l->ranges[i].until || l->n_awaited[i] ? MIN(l->ranges[i].from, from) : from;
    l->n_awaited[i]++;
    save(l, i);
}

void late_ends_settle(struct late_ends *l, uint64_t ino, int64_t until)
{
    const size_t i = ino % RANGES;

    if (!l)
        return;
    invariant(l->n_awaited[i] > 0);
    l->n_awaited[i]--;
    l->ranges[i].until = MAX(l->ranges[i].until, until);
    save(l, i);
}

bool late_ends_have(const struct late_ends *l, uint64_t ino, int64_t rev)
{
    return l && rev >= l->ranges[ino % RANGES].from && rev <= l->ranges[ino % RANGES].until;
}
