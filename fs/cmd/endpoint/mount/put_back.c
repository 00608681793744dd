/* What a rollback puts back after its archive. An archive removes no attribute, and sets a group
 * only for root. */
#include <errno.h>
#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/cmd/endpoint/mount/txn.h"

/* The owner of a read-only file makes it writable meanwhile. 0 or an errno. */
static int remove_xattr(const struct side_entry *e, const char *name)
{
    const int fd = side_open(e);
    int error = fd < 0 || fremovexattr(fd, name) ? errno : 0;
    struct stat st;

    if (fd < 0)
        return error;
    if (error == EACCES && !fstat(fd, &st) && !fchmod(fd, (st.st_mode & 07777) | S_IWUSR))
        error = fremovexattr(fd, name) || fchmod(fd, st.st_mode & 07777) ? errno : 0;
    close(fd);
    return error;
}

/* 0 or an errno. */
static int remove_later_xattrs(struct update *u, struct comparison *k, struct side *before,
                               const struct change *x)
{
    struct side_entry then, now;
    struct side_xattr has, had;
    struct stat st;
    int error = side_stat(before, x->path, &now, &st);

    if (!error && now.known) /* it has none */
        return 0;
    if (!error)
        error = side_find(k->new, x->path, &then);
    if (!error)
        error = side_find(&u->tree, x->path, &now);
    if (!error)
        error = side_xattrs(&now, x->type, &k->old_bytes);
    if (!error && k->old_bytes.len > 0)
        error = side_xattrs(&then, x->type, &k->new_bytes);
    for (size_t at = 0; !error && side_next_xattr(&k->old_bytes, &at, &has);)
        error = side_find_xattr(&k->new_bytes, has.name, &had) ? 0 : remove_xattr(&now, has.name);
    return error;
}

/* Counts the name in `n_others` if it keeps another owner or group than it had. 0 or an errno. */
static int put_group_back(struct update *u, struct comparison *k, const char *path,
                          size_t *n_others)
{
    struct side_entry e;
    struct stat then, now;
    int error = side_stat(k->new, path, &e, &then);

    if (!error)
        error = side_stat(&u->tree, path, &e, &now);
    if (error)
        return error;
    if (!compare_may_regroup(&now, then.st_gid)) {
        *n_others += now.st_uid != then.st_uid || now.st_gid != then.st_gid;
        return 0;
    }
    *n_others += now.st_uid != then.st_uid;
    if (fchownat(e.dir, e.name, (uid_t)-1, then.st_gid, AT_SYMLINK_NOFOLLOW))
        return errno;
    if (then.st_mode & (S_ISUID | S_ISGID)) /* chown has cleared these bits */
        return fchmodat(e.dir, e.name, then.st_mode & 07777, 0) ? errno : 0;
    return 0;
}

int mount_put_back(struct update *u, struct comparison *k, struct side *before)
{
    size_t n_others = 0;

    for (size_t i = 0; i < k->changes.n; i++) {
        const struct change *x = &k->changes.list[i];
        int error = 0;

        if (x->same || x->kind == CHANGE_REMOVED)
            continue;
        if (x->kind == CHANGE_CHANGED)
            error = remove_later_xattrs(u, k, before, x);
        if (!error && !k->owners)
            error = put_group_back(u, k, x->path, &n_others);
        if (error)
            return update_fail(u, "put back", x->path, error);
    }
    if (n_others > 0)
        client_warn("only root can give %zu of the files their old owner and group", n_others);
    return 0;
}
