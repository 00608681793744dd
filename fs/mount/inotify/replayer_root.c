#include "fs/mount/inotify/replayer_root.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/mount.h>
#include <poll.h>
#include <sched.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fs/common/mounts.h"

enum { CHILD_STACK = 64 << 10, CHILD_FAILED = 255 };

/* The worker's copy of the mount. */
static struct {
    int root;  /* -1: there is none */
    int table; /* the mount table, for poll(2); open as long as `root` is */
    unsigned major, minor;
    bool refused; /* the system allows no copy */
} copy = {.root = -1, .table = -1};

/* Returns `fd` if it is on the file system of the order. Else closes it, and returns -1. */
static int if_ours(int fd, const struct replayer_order *o)
{
    struct statx stx;

    if (fd < 0)
        return -1;
    if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &stx) == 0 &&
        stx.stx_dev_major == o->major && stx.stx_dev_minor == o->minor)
        return fd;
    close(fd);
    errno = ENODEV;
    return -1;
}

static int open_plain(const struct replayer_place *place, const struct replayer_order *o)
{
    const int flags = O_PATH | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW;

    return if_ours(openat(place->parent, place->base, flags), o);
}

static int clone_mount(int dir, const char *name)
{
    const int flags = OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT;

    return (int)syscall(SYS_open_tree, dir, name, flags);
}

/* The exit status of a child that has tried to make a copy. */
static int status_of(int fd)
{
    if (fd >= CHILD_FAILED)
        close(fd);
    return fd >= 0 && fd < CHILD_FAILED ? fd : CHILD_FAILED;
}

/* A child: an ordinary user may copy a mount only in namespaces of their own. */
static int clone_as_user(void *data)
{
    const struct replayer_place *place = data;

    if (fchdir(place->parent) || unshare(CLONE_NEWUSER | CLONE_NEWNS))
        return CHILD_FAILED;
    return status_of(clone_mount(AT_FDCWD, place->base));
}

/* A child: copies a read-only mount without that flag. A change of flags never propagates to other
 * namespaces. mount_setattr(2) would need no child, but Linux 5.12. */
static int clone_writable(void *data)
{
    const unsigned long flags = MS_REMOUNT | MS_BIND | MS_NOSUID | MS_NODEV;
    const struct replayer_place *place = data;

    if (fchdir(place->parent) || unshare(CLONE_NEWNS) ||
        syscall(SYS_mount, NULL, place->base, NULL, flags, NULL))
        return CHILD_FAILED;
    return status_of(clone_mount(AT_FDCWD, place->base));
}

/* Returns the copy that a child makes, or -1. The child shares the worker's descriptors. A worker
 * that went into a namespace itself would keep all mounts of the machine alive. */
static int clone_by_child(int (*child_main)(void *), const struct replayer_place *place)
{
    static alignas(max_align_t) char stack[CHILD_STACK];
    struct replayer_place own = *place;
    const pid_t child = clone(child_main, stack + sizeof stack, CLONE_FILES, &own);
    int status = 0;

    if (child < 0 || waitpid(child, &status, (int)__WCLONE) != child || !WIFEXITED(status))
        return -1;
    return WEXITSTATUS(status) == CHILD_FAILED ? -1 : WEXITSTATUS(status);
}

void replayer_root_reconfigure(int root, const char *flag)
{
    const int fd = (int)syscall(SYS_fspick, root, "", FSPICK_EMPTY_PATH | FSPICK_CLOEXEC);

    if (fd < 0)
        return;
    if (flag)
        syscall(SYS_fsconfig, fd, FSCONFIG_SET_FLAG, flag, NULL, 0);
    syscall(SYS_fsconfig, fd, FSCONFIG_CMD_RECONFIGURE, NULL, NULL, 0);
    close(fd);
}

/* mount(2) has made the file system read-only too, which holds for all its mounts. They keep their
 * own flags. After a failure, the orders fail with EROFS, and the daemon logs that. */
static void make_file_system_writable(int root)
{
    struct statvfs st;

    if (fstatvfs(root, &st) == 0 && (st.f_flag & ST_RDONLY))
        replayer_root_reconfigure(root, "rw");
}

static void drop_copy(void)
{
    if (copy.root >= 0)
        close(copy.root);
    if (copy.table >= 0)
        close(copy.table);
    copy.root = copy.table = -1;
}

/* The table is opened first, so that no unmount is missed. */
static void make_copy(const struct replayer_place *place, const struct replayer_order *o)
{
    int fd;

    copy.table = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC);
    if (copy.table < 0)
        return;
    fd = o->read_only ? clone_by_child(clone_writable, place)
                      : clone_mount(place->parent, place->base);
    if (fd < 0 && !o->read_only && errno == EPERM) {
        fd = clone_by_child(clone_as_user, place);
        copy.refused = fd < 0;
    }
    copy.root = if_ours(fd, o);
    copy.major = o->major;
    copy.minor = o->minor;
    if (copy.root < 0)
        drop_copy();
    else if (o->read_only)
        make_file_system_writable(copy.root);
}

int replayer_root_open(const struct replayer_place *place, const struct replayer_order *o)
{
    if (copy.root < 0 && !copy.refused)
        make_copy(place, o);
    if (copy.root < 0)
        return open_plain(place, o);
    return fcntl(copy.root, F_DUPFD_CLOEXEC, 0);
}

static bool note_ours(void *data, const struct mount_line *m)
{
    bool *found = data;

    *found = m->major == copy.major && m->minor == copy.minor;
    return *found;
}

static bool is_mounted(void)
{
    bool found = false;

    return mounts_each(note_ours, &found) == 0 && found;
}

void replayer_root_wait(int sock)
{
    struct pollfd fds[] = {{.fd = sock, .events = POLLIN}, {.fd = copy.table, .events = POLLPRI}};

    while (copy.root >= 0 && !fds[0].revents) {
        const int n = poll(fds, 2, -1);

        if ((n < 0 && errno != EINTR) || (n > 0 && fds[1].revents && !is_mounted()))
            drop_copy();
    }
}
