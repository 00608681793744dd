/* The new mount goes beneath the old one, and then the old one is detached. Linux has two ways:
 *
 *   - A mount that arrives by propagation goes beneath what is there. That needs a shared mount
 *     around the mount point, which systemd makes.
 *   - From Linux 6.5 on, move_mount(2) has a flag for it.
 *
 * Without both, the mount point is bare between two system calls. */
#include "fs/mount/host/beneath.h"

#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "fs/common/mounts.h"
#include "store/base/failpoint.h"
#include "store/base/log.h"

/* Older headers lack OPEN_TREE_CLONE, MOVE_MOUNT_F_EMPTY_PATH and MOVE_MOUNT_BENEATH. */
enum { TREE_CLONE = 1, MOVE_DESCRIPTOR = 4, MOVE_BENEATH = 0x200 };

struct attempt {
    const struct beneath_mount *mount;
    int tree;         /* the new mount, attached nowhere; -1: it was not made */
    unsigned n_there; /* mounts on the target, by the last count */
};

static int clone_tree(const char *path)
{
    return (int)syscall(SYS_open_tree, AT_FDCWD, path, TREE_CLONE | O_CLOEXEC);
}

static bool attach(int tree, const char *path, unsigned flags)
{
    return syscall(SYS_move_mount, tree, "", AT_FDCWD, path, MOVE_DESCRIPTOR | flags) == 0;
}

/* A thread with mounts of its own. Its clone of the directory around the target has the bare mount
 * point, and is the only mount here that still propagates to the other threads. It must not
 * if the old mount lies on another one, since the new one would go beneath both. */
static void *mount_aside(void *data)
{
    struct attempt *a = data;
    const struct beneath_mount *m = a->mount;
    const char *name = strrchr(m->target, '/') + 1, *around;
    char path[PATH_MAX];
    int clone;

    snprintf(path, sizeof path, "%s", m->target);
    around = dirname(path);
    clone = unshare(CLONE_NEWNS) ? -1 : clone_tree(around);
    if (clone < 0)
        return NULL;
    if (!mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) && attach(clone, around, 0) &&
        !fchdir(clone) && (a->n_there == 1 || !mount(NULL, ".", NULL, MS_PRIVATE, NULL)) &&
        !mount(m->source, name, m->type, m->flags, m->data))
        a->tree = clone_tree(name);
    close(clone);
    return NULL;
}

static bool count_one(void *data, const struct mount_line *line)
{
    struct attempt *a = data;

    a->n_there += mounts_is_on(line, a->mount->target);
    return false;
}

static unsigned count_mounts(struct attempt *a)
{
    a->n_there = 0;
    return mounts_each(count_one, a) ? 0 : a->n_there;
}

static bool put_beneath(struct attempt *a)
{
    const unsigned before = count_mounts(a);
    pthread_t thread;

    if (pthread_create(&thread, NULL, mount_aside, a))
        return false;
    pthread_join(thread, NULL);
    return count_mounts(a) > before || (a->tree >= 0 && !FAILPOINT("fs.beneath.flag") &&
                                        attach(a->tree, a->mount->target, MOVE_BENEATH));
}

int beneath_replace(const struct beneath_mount *m)
{
    struct attempt a = {.mount = m, .tree = -1};
    const bool is_beneath = put_beneath(&a);
    int bad = umount2(m->target, MNT_DETACH);

    (void)FAILPOINT("fs.beneath.detached");
    if (!bad && !is_beneath)
        bad = a.tree >= 0 ? !attach(a.tree, m->target, 0)
                          : mount(m->source, m->target, m->type, m->flags, m->data);
    if (!bad && !is_beneath)
        log_info("mount",
                 "\"%s\" was empty for a moment: Linux could not mount beneath the old mount",
                 m->target);
    if (a.tree >= 0)
        close(a.tree);
    return bad ? -1 : 0;
}
