#include "fs/cmd/follow/dir_watch.h"

#include <assert.h>
#include <errno.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/common/mounts.h"
#include "replica/tokens.h"

/* A write through a mapping shows only as IN_CLOSE_WRITE. */
enum {
    EVENTS = IN_MODIFY | IN_CLOSE_WRITE | IN_ATTRIB | IN_CREATE | IN_DELETE | IN_MOVE |
             IN_MOVE_SELF | IN_DELETE_SELF,
    READ_BYTES = 16 << 10,
    READS_MAX = 64, /* another program may write its own files there without a pause */
    ZFS_MAGIC = 0x2fc12fc1,
};

struct place {
    const char *root; /* "" for "/" */
    uint64_t hash;
};

static bool add_mount(void *data, const struct mount_line *m)
{
    struct place *p = data;
    const uint64_t facts[] = {p->hash, m->major, m->minor, listing_hash(m->point, strlen(m->point)),
                              listing_hash(m->root, strlen(m->root))};

    if (path_is_within(m->point, p->root))
        p->hash = listing_hash(facts, sizeof facts);
    return false;
}

/* A mount, or a rename above the root, puts other files in place without an event. 0: unknown. */
static uint64_t place_of(const char *root)
{
    struct place p = {.root = root[1] ? root : ""};
    struct stat st;

    if (lstat(root, &st))
        return 0;
    p.hash = listing_hash((uint64_t[]){st.st_dev, st.st_ino}, 2 * sizeof(uint64_t));
    return mounts_each(add_mount, &p) ? 0 : p.hash;
}

/* The user's other programs need watches too, so a follower takes at most a quarter. */
static size_t allowed_watches(void)
{
    FILE *file = fopen("/proc/sys/fs/inotify/max_user_watches", "re");
    char line[32];
    const size_t n = file && fgets(line, sizeof line, file) ? strtoul(line, NULL, 10) : 0;

    if (file)
        fclose(file);
    return n / 4;
}

int dir_watch_start(struct dir_watch *w, const char *root)
{
    assert(!w->is_on);
    w->place = place_of(root);
    w->max_dirs = allowed_watches();
    w->fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    w->is_on = w->fd >= 0;
    return w->is_on ? 0 : errno;
}

static int check_file_system(const char *path)
{
    static const uint32_t local[] = {EXT4_SUPER_MAGIC,     XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                     F2FS_SUPER_MAGIC,     ZFS_MAGIC,       TMPFS_MAGIC,
                                     OVERLAYFS_SUPER_MAGIC};
    struct statfs fs;

    if (statfs(path, &fs))
        return errno;
    for (size_t i = 0; i < sizeof local / sizeof *local; i++)
        if ((uint32_t)fs.f_type == local[i])
            return 0;
    return EREMOTE;
}

static int add_watch(struct dir_watch *w, const char *path)
{
    const int wd =
        inotify_add_watch(w->fd, path, EVENTS | IN_ONLYDIR | IN_DONT_FOLLOW | IN_EXCL_UNLINK);

    if (wd < 0)
        return errno;
    if ((size_t)wd != w->n_dirs + 1) /* a bind mount shows one directory twice */
        return EEXIST;
    return w->n_dirs < w->max_dirs ? check_file_system(path) : ENOSPC;
}

int dir_watch_add(struct dir_watch *w, const char *root, const char *dir)
{
    char *path = path_concat(root, dir);
    const int error = add_watch(w, path);

    free(path);
    if (error)
        return error;
    client_memory(ARRAY_RESERVE(w->dirs, w->cap_dirs, w->n_dirs + 1) ? NULL : w);
    w->dirs[w->n_dirs++] = client_memory(strdup(dir));
    return 0;
}

/* False: a directory has changed, or events were lost. */
static bool take_events(struct dir_watch *w, const struct manifest *m, const char *events,
                        size_t len)
{
    struct inotify_event e;

    for (size_t at = 0; at < len; at += sizeof e + e.len) {
        char *path;

        memcpy(&e, events + at, sizeof e);
        if (e.len == 0 || e.mask & IN_ISDIR)
            return false;
        assert(e.wd > 0 && (size_t)e.wd <= w->n_dirs);
        path = path_concat(w->dirs[e.wd - 1], events + at + sizeof e);
        if (manifest_find(m, path))
            manifest_add(&w->touched, path);
        free(path);
    }
    return true;
}

bool dir_watch_read(struct dir_watch *w, const struct manifest *m)
{
    char events[READ_BYTES];

    for (int i = 0; w->is_on && i < READS_MAX; i++) {
        const ssize_t n = read(w->fd, events, sizeof events);

        if (n < 0 && errno == EAGAIN && w->place && w->place == place_of(m->root))
            return true;
        if (n <= 0 || !take_events(w, m, events, (size_t)n))
            break;
    }
    dir_watch_stop(w);
    return false;
}

void dir_watch_stop(struct dir_watch *w)
{
    if (w->is_on)
        close(w->fd);
    for (size_t i = 0; i < w->n_dirs; i++)
        free(w->dirs[i]);
    free(w->dirs);
    manifest_fini(&w->touched);
    *w = (struct dir_watch){0};
}
