#include "fs/cmd/follow/shelf.h"
#include "fs/cmd/base/path.h"
#include "fs/cmd/follow/clone.h"
#include "fs/cmd/follow/state_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define SHELF_XATTR "user.quorumfs.shelf" /* of DIR: the last shelf in a state directory */

static const char is_mount_point[] = "it is a mount point";

/* Whatever keeps users out of DIR has to keep them out of the shelf. And a new copy has to inherit
 * the group, the ACL and the label that it would get in DIR. 0 or an errno. */
static int make_alike(int shelf, int dir, const struct stat *st)
{
    static const char *const names[] = {"system.posix_acl_access", "system.posix_acl_default",
                                        "security.selinux"};
    const bool has_group = fchown(shelf, (uid_t)-1, st->st_gid) == 0;
    const mode_t kept = has_group ? S_ISGID | S_IRGRP | S_IXGRP | S_IROTH | S_IXOTH
                                  : (st->st_mode & S_IXGRP ? S_IXOTH : 0);
    char value[XATTR_SIZE_MAX];

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const ssize_t len = fgetxattr(dir, names[i], value, sizeof value);

        if (len < 0)
            (void)fremovexattr(shelf, names[i]); /* there is mostly none */
        else if (fsetxattr(shelf, names[i], value, (size_t)len, 0))
            return errno;
    }
    return fchmod(shelf, S_IRWXU | (st->st_mode & kept)) ? errno : 0;
}

/* A bind mount, a subvolume or a project quota may lie between the two. 0 or an errno. */
static int try_move(int shelf, int dir, const char *probe)
{
    int error = 0;

    (void)unlinkat(dir, probe, 0); /* a switch that failed may have left it */
    (void)unlinkat(shelf, probe, 0);
    if (mkdirat(shelf, probe, 0700) && errno != EEXIST)
        return errno == ENOSPC ? 0 : errno; /* the way back from a switch needs no room */
    if (renameat(shelf, probe, dir, probe))
        error = errno;
    (void)unlinkat(error ? shelf : dir, probe, AT_REMOVEDIR);
    return error;
}

/* NULL, or why there is none. */
static const char *prepare(struct client *c, struct shelf *s, int dir, const char *probe)
{
    struct stat st, other;
    int error;

    if (fstat(dir, &st) || fstatat(dir, "..", &other, 0))
        return strerror(errno);
    if (st.st_dev != other.st_dev || st.st_ino == other.st_ino)
        return is_mount_point;
    if (path_make_dir(s->path, 0700))
        return client_format(c, "cannot make \"%s\": %s", s->path, strerror(errno));
    s->fd = open(s->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (s->fd < 0 || fstat(s->fd, &other))
        return client_format(c, "cannot open \"%s\": %s", s->path, strerror(errno));
    if (other.st_uid != geteuid())
        return client_format(c, "\"%s\" belongs to another user", s->path);
    error = make_alike(s->fd, dir, &st);
    if (!error)
        error = try_move(s->fd, dir, probe);
    if (!error)
        return NULL;
    (void)rmdir(s->path);
    return error == EXDEV ? is_mount_point
                          : client_format(c, "cannot use \"%s\": %s", s->path, strerror(error));
}

/* Whether the nearest directory at or above the path that exists is on the file system of `dir`. */
static bool is_on_same_device(struct client *c, const char *path, int dir)
{
    char *above = client_format(c, "/%s", path);
    struct stat st, other;

    while (stat(above, &other)) {
        if (errno != ENOENT)
            return false;
        *strrchr(above, '/') = 0;
    }
    return !fstat(dir, &st) && st.st_dev == other.st_dev;
}

static bool has_closed_parent(struct client *c, const char *dir)
{
    struct stat st;

    for (const char *slash = strchr(dir + 1, '/'); slash; slash = strchr(slash + 1, '/'))
        if (stat(client_format(c, "%.*s", (int)(slash - dir), dir), &st) || !(st.st_mode & S_IXOTH))
            return true;
    return false;
}

static bool open_in_state(struct client *c, struct shelf *s, const char *dir, int fd,
                          const char *path, const char *probe)
{
    struct shelf there = {.path = client_format(c, "%s", path), .fd = -1};

    if (prepare(c, &there, fd, probe) || (has_closed_parent(c, dir) && fchmod(there.fd, 0700))) {
        if (there.fd >= 0)
            close(there.fd);
        return false;
    }
    (void)fsetxattr(fd, SHELF_XATTR, path, strlen(path), 0); /* not each file system has them */
    *s = there;
    return true;
}

/* Another --state or --check gives the shelf another place. It has to move there, since it knows
 * the way back from an interrupted switch. DIR's owner can write the attribute, so only a shelf of
 * this DIR and of this user is moved. Returns the last shelf if that has such a way back and cannot
 * move, so that it has to be used where it is; else NULL. */
static const char *move_last_shelf(struct client *c, int dir, const char *state, const char *place)
{
    char last[PATH_MAX] = "";
    struct stat st;
    int error;

    if (!state || fgetxattr(dir, SHELF_XATTR, last, sizeof last - 1) <= 0 ||
        !state_dir_is_same_follower(last, state) || lstat(last, &st) || !S_ISDIR(st.st_mode) ||
        st.st_uid != geteuid())
        return NULL;
    error = rename(last, place) ? errno : 0;
    if (!error || lstat(client_format(c, "%s/" SHELF_BACK, last), &st))
        return NULL;
    client_warn("\"%s\" is needed to undo an interrupted switch to a new revision, and cannot be "
                "moved to \"%s\" (%s): keep it until the follower's next start",
                last, place, strerror(error));
    return client_format(c, "%s", last);
}

/* A shelf beside DIR, as older releases have it, is the newer one, and moves there. */
static bool use_state(struct client *c, struct shelf *s, const char *dir, int fd, const char *state,
                      const char *probe)
{
    const char *last;
    struct stat st;
    mode_t mask;

    if (!is_on_same_device(c, state, fd))
        return false;
    /* There it would have to be private, but a check may run as one of the users who can reach DIR.
     */
    if (c->option[CLIENT_CHECK] && !c->option[CLIENT_STATE] && has_closed_parent(c, dir))
        return false;
    mask = umask(0);
    state_dir_make_parents(c, state, 0711);
    umask(mask);
    if (!lstat(s->path, &st) && (!S_ISDIR(st.st_mode) || st.st_uid != geteuid() ||
                                 clone_remove(AT_FDCWD, state) || rename(s->path, state)))
        return false;
    last = move_last_shelf(c, fd, state, state);
    return open_in_state(c, s, dir, fd, last ? last : state, probe);
}

void shelf_open(struct client *c, const char *dir, int fd, const char *state, const char *probe,
                struct shelf *s)
{
    const char *name = strrchr(dir, '/') + 1, *trouble = NULL;

    *s = (struct shelf){.path = client_format(c, "%.*s.%s.quorumfs", (int)(name - dir), dir, name),
                        .fd = -1,
                        .is_beside = true};
    if (!state || !use_state(c, s, dir, fd, state, probe)) {
        const char *last = move_last_shelf(c, fd, state, s->path);

        if (!last || !open_in_state(c, s, dir, fd, last, probe))
            trouble = prepare(c, s, fd, probe);
    }
    s->path = client_memory(strdup(trouble ? dir : s->path));
    if (!trouble)
        return;
    if (s->fd >= 0)
        close(s->fd);
    s->trouble = client_memory(strdup(trouble));
    s->fd = fd;
}

void shelf_close(struct shelf *s)
{
    if (s->path && !s->trouble) {
        close(s->fd);
        (void)rmdir(s->path);
    }
    free(s->path);
    free(s->trouble);
    *s = (struct shelf){.fd = -1};
}

int shelf_move(int from, int to, const char *name)
{
    return from == to || !renameat(from, name, to, name) ? 0 : errno;
}
