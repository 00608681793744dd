#include "replica/dir/successor.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "store/base/failpoint.h"
#include "store/base/fds.h"

static bool has(const struct dir *d, const char *name)
{
    char *path = path_join(d->path, name);
    const bool there = path && access(path, F_OK) == 0;

    free(path);
    return there;
}

static int fail(const struct dir *d, const char *name, struct buf *why)
{
    buf_printf(why, "cannot move \"%s/%s\": %s", d->path, name, strerror(errno));
    return QE_IO;
}

/* A new name in a subdirectory is durable before the removal of the old one is. */
static int move(const struct dir *d, const char *from, const char *to, struct buf *why)
{
    char *old_path = path_join(d->path, from), *new_path = path_join(d->path, to);
    const bool is_moved = old_path && new_path && !rename(old_path, new_path) &&
                          !(strchr(to, '/') && fds_sync_parent(new_path)) && !dir_sync(d->path);
    const int err = is_moved ? 0 : fail(d, from, why);

    free(old_path);
    free(new_path);
    return err;
}

int successor_seal(const struct dir *d, struct buf *why)
{
    return move(d, DIR_NEXT, DIR_NEXT_READY, why);
}

int successor_seal_keeping(const struct dir *d, struct buf *why)
{
    char *path = path_join(d->path, DIR_REPLACED);
    const int err = path ? dir_make(path, why) : QE_NOMEM;

    free(path);
    return err ? err : successor_seal(d, why);
}

bool successor_keeps_old(const struct dir *d)
{
    return has(d, DIR_REPLACED "/raft");
}

/* raft/ goes last, so that an interrupted call is repeated. */
int successor_drop_old(const struct dir *d, struct buf *why)
{
    char *path = path_join(d->path, DIR_REPLACED);
    struct dir old = {.lock_fd = -1};
    int err = path ? dir_init(&old, path) : QE_NOMEM;

    if (!err)
        err = dir_remove_database(path, why);
    if (!err)
        err = dir_wipe(&old, why);
    if (!err)
        (void)rmdir(path); /* a user's files stay */
    dir_fini(&old);
    free(path);
    return err;
}

static int move_aside(const struct dir *d, struct buf *why)
{
    DIR *list = opendir(d->path);
    const struct dirent *e;
    int err = 0;

    if (!list)
        return fail(d, ".", why);
    while (!err && (e = readdir(list)) != NULL) {
        char to[sizeof DIR_REPLACED + sizeof e->d_name];

        snprintf(to, sizeof to, DIR_REPLACED "/%s", e->d_name);
        if (dir_is_own_file(e->d_name))
            err = FAILPOINT("replica.successor.aside") ? QE_IO : move(d, e->d_name, to, why);
    }
    closedir(list);
    return err;
}

bool successor_waits(const struct dir *d)
{
    return has(d, DIR_NEXT_READY) || has(d, DIR_NEXT_MOVING);
}

/* The lock of DIR is held, so that file stays. */
static int move_up(const struct dir *d, DIR *list, struct buf *why)
{
    const struct dirent *e;
    int err = 0;

    (void)unlinkat(dirfd(list), "lock", 0); /* if it stays, the rmdir fails */
    while (!err && (e = readdir(list)) != NULL) {
        char from[sizeof DIR_NEXT_MOVING + sizeof e->d_name];

        if (e->d_name[0] == '.' || strcmp(e->d_name, "lock") == 0)
            continue;
        snprintf(from, sizeof from, DIR_NEXT_MOVING "/%s", e->d_name);
        err = FAILPOINT("replica.successor.move") ? QE_IO : move(d, from, e->d_name, why);
    }
    return err;
}

static int empty_out(const struct dir *d, struct buf *why)
{
    char *path = path_join(d->path, DIR_NEXT_MOVING);
    DIR *list = path ? opendir(path) : NULL;
    int err = list ? move_up(d, list, why) : fail(d, DIR_NEXT_MOVING, why);

    if (list)
        closedir(list);
    if (list && !err && rmdir(path))
        err = fail(d, DIR_NEXT_MOVING, why);
    free(path);
    return err ? err : dir_sync(d->path);
}

int successor_take(const struct dir *d, struct buf *why)
{
    int err = 0;

    if (has(d, DIR_NEXT_READY)) {
        err = has(d, DIR_REPLACED) ? move_aside(d, why) : dir_wipe(d, why);
        if (!err)
            err = FAILPOINT("replica.successor.wiped")
                      ? QE_IO
                      : move(d, DIR_NEXT_READY, DIR_NEXT_MOVING, why);
    }
    return err || !has(d, DIR_NEXT_MOVING) ? err : empty_out(d, why);
}
