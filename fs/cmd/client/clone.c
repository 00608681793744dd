#include "fs/cmd/client/clone.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

enum { OPEN_DIRECTORY = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC };

int clone_each(int above, const char *name,
               int (*each)(void *data, int dir, const struct dirent *e), void *data)
{
    const int fd = openat(above, name, OPEN_DIRECTORY);
    DIR *all = fd < 0 ? NULL : fdopendir(fd);
    int error = 0;

    if (!all) {
        error = errno;
        if (fd >= 0)
            close(fd);
        return error;
    }
    while (!error) {
        const struct dirent *e;

        errno = 0;
        e = readdir(all);
        error = errno;
        if (!e)
            break;
        error = strcmp(e->d_name, ".") && strcmp(e->d_name, "..") ? each(data, fd, e) : 0;
    }
    closedir(all);
    return error;
}

static int remove_entry(void *data, int dir, const struct dirent *e)
{
    (void)data;
    return clone_remove(dir, e->d_name);
}

int clone_remove(int dir, const char *name)
{
    int error = unlinkat(dir, name, 0) ? errno : 0;

    if (error != EISDIR)
        return error == ENOENT ? 0 : error;
    /* It may be read-only. One of another user may be removable all the same. */
    if (geteuid() != 0 && fchmodat(dir, name, 0700, 0) && errno != EPERM)
        return errno;
    error = clone_each(dir, name, remove_entry, NULL);
    return error ? error : unlinkat(dir, name, AT_REMOVEDIR) ? errno : 0;
}

/* 0 or an errno, like the functions below. */
static int set_owner_and_mode(int fd, const struct stat *st)
{
    if (geteuid() == 0 && fchown(fd, st->st_uid, st->st_gid))
        return errno;
    return fchmod(fd, compare_plain_mode(st->st_mode) & 07777) ? errno : 0;
}

/* ---- The copy before ---- */

/* 0: the type cannot be read, and errno says why. */
static mode_t type_of(int dir, const struct dirent *e)
{
    struct stat st;

    if (e->d_type != DT_UNKNOWN)
        return (mode_t)DTTOIF(e->d_type);
    return fstatat(dir, e->d_name, &st, AT_SYMLINK_NOFOLLOW) ? 0 : st.st_mode & S_IFMT;
}

static int count_entry(void *data, int dir, const struct dirent *e)
{
    size_t *left = data;

    if (--*left == 0)
        return ECANCELED;
    return S_ISDIR(type_of(dir, e)) ? clone_each(dir, e->d_name, count_entry, left) : 0;
}

bool clone_has_names(int dir, const char *name, size_t n)
{
    return n == 0 || clone_each(dir, name, count_entry, &n) == ECANCELED;
}

static int link_entry(void *data, int dir, const struct dirent *e)
{
    const int to = *(const int *)data;
    const mode_t type = type_of(dir, e);

    if (!type)
        return errno;
    if (!S_ISDIR(type))
        return linkat(dir, e->d_name, to, e->d_name, 0) ? errno : 0;
    return mkdirat(to, e->d_name, 0700) ? errno : clone_link(dir, e->d_name, to, e->d_name);
}

int clone_link(int from, const char *from_name, int to, const char *to_name)
{
    int fd = openat(to, to_name, OPEN_DIRECTORY);
    int error = fd < 0 ? errno : clone_each(from, from_name, link_entry, &fd);
    struct stat st;

    if (!error)
        error = fstatat(from, from_name, &st, AT_SYMLINK_NOFOLLOW) ? errno
                                                                   : set_owner_and_mode(fd, &st);
    if (fd >= 0)
        close(fd);
    return error;
}

/* ---- Changes ---- */

static int write_all(int fd, const struct buf *content)
{
    for (size_t at = 0; at < content->len;) {
        const ssize_t n = write(fd, content->data + at, content->len - at);

        if (n < 0)
            return errno;
        at += (size_t)n;
    }
    return 0;
}

/* A file is never written in place, because the copy before shares it. */
static int put(const struct side_entry *e, const struct stat *st, struct buf *content)
{
    const bool is_dir = S_ISDIR(st->st_mode);
    int fd, error = is_dir ? 0 : clone_remove(e->dir, e->name);

    if (error)
        return error;
    if (S_ISLNK(st->st_mode)) {
        if (symlinkat(buf_cstr(content), e->dir, e->name))
            return errno;
        if (geteuid() == 0 &&
            fchownat(e->dir, e->name, st->st_uid, st->st_gid, AT_SYMLINK_NOFOLLOW))
            return errno;
        return 0;
    }
    if (is_dir && mkdirat(e->dir, e->name, 0700) && errno != EEXIST)
        return errno;
    fd = openat(e->dir, e->name, is_dir ? OPEN_DIRECTORY : O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                0600);
    if (fd < 0)
        return errno;
    error = is_dir ? 0 : write_all(fd, content);
    if (!error)
        error = set_owner_and_mode(fd, st);
    return close(fd) && !error ? errno : error;
}

/* `st` NULL: removes the name. A read-only directory is made writable meanwhile. */
static int change(struct side *to, const char *path, const struct stat *st, struct buf *content)
{
    struct side_entry e;
    struct stat above;
    bool opened;
    int error = side_find(to, path, &e);

    if (error)
        return error == ENOENT && !st ? 0 : error; /* it went with its directory */
    opened = geteuid() != 0 && !fstat(e.dir, &above) && !(above.st_mode & S_IWUSR) &&
             !fchmodat(e.dir, ".", (above.st_mode & 07777) | S_IWUSR, 0);
    error = st ? put(&e, st, content) : clone_remove(e.dir, e.name);
    if (opened && fchmodat(e.dir, ".", above.st_mode & 07777, 0) && !error)
        error = errno;
    return error;
}

int clone_change(struct comparison *k, struct side *to)
{
    const char *path = to->top;
    int error = 0;

    for (size_t i = 0; !error && i < k->changes.n; i++) {
        const struct change *x = &k->changes.list[i];
        const bool removes = x->kind == CHANGE_REMOVED;
        struct side_entry e;
        struct stat st;

        path = x->path;
        error = removes ? 0 : side_stat(k->new, path, &e, &st);
        if (!error && !removes && !S_ISDIR(st.st_mode))
            error = side_content(&e, st.st_mode, &k->new_bytes);
        if (error)
            return compare_unreadable(k, k->new, path, error);
        error = change(to, path, removes ? NULL : &st, &k->new_bytes);
    }
    return error ? client_fail(k->c, "cannot copy \"%s\" to \"%s\": %s", path, to->said,
                               strerror(error))
                 : 0;
}
