#include "fs/cmd/base/symlinks.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"

const char *symlinks_read(struct client *c, const char *path)
{
    char target[PATH_MAX];
    const ssize_t len = readlink(path, target, sizeof target);

    return len < 0 ? NULL : client_format(c, "%.*s", (int)len, target);
}

const char *symlinks_follow_by(struct client *c, const char *absolute, symlinks_read_cb read_link,
                               void *data)
{
    char *rest = client_format(c, "%s", absolute), *done = client_format(c, "%s", "");
    int n_links = 0;

    for (const char *name; n_links < SYMLINKS_MAX && (name = strsep(&rest, "/"));) {
        char *next = client_format(c, "%s/%s", done, name);
        const char *target;

        if (!strcmp(name, "..") && *done)
            *strrchr(done, '/') = 0;
        if (!*name || !strcmp(name, ".") || !strcmp(name, ".."))
            continue;
        target = read_link(c, next, data);
        if (!target) {
            done = next;
            continue;
        }
        n_links++;
        rest = client_format(c, "%s/%s", target, rest ? rest : "");
        if (*target == '/')
            *done = 0;
    }
    return done;
}

struct visit {
    void (*each)(struct client *c, const char *link, void *data);
    void *data;
};

static const char *read_and_visit(struct client *c, const char *path, void *data)
{
    const struct visit *v = data;
    const char *target = symlinks_read(c, path);

    if (target)
        v->each(c, path, v->data);
    return target;
}

const char *symlinks_follow(struct client *c, const char *absolute,
                            void (*each)(struct client *c, const char *link, void *data),
                            void *data)
{
    return symlinks_follow_by(c, absolute, read_and_visit, &(struct visit){each, data});
}

/* Anybody can put a link into a directory like /tmp. */
bool symlinks_is_protected(const struct stat *link, const struct stat *dir, uid_t follower)
{
    return dir->st_mode & S_ISVTX && dir->st_mode & S_IWOTH && link->st_uid != follower &&
           link->st_uid != dir->st_uid;
}

static void note_protected(struct client *c, const char *link, void *is_protected)
{
    struct stat dir, st;

    if (lstat(link, &st)) /* it has just gone, and may have been anybody's */
        st.st_uid = (uid_t)-1;
    if (stat(client_format(c, "%.*s/", (int)(strrchr(link, '/') - link), link), &dir) ||
        symlinks_is_protected(&st, &dir, geteuid()))
        *(bool *)is_protected = true;
}

const char *symlinks_follow_unprotected(struct client *c, const char *absolute)
{
    bool is_protected = false;
    const char *end = symlinks_follow(c, absolute, note_protected, &is_protected);

    errno = EACCES;
    return is_protected ? NULL : end;
}

struct trust_check {
    uid_t owner;           /* of the directory, or of the nearest one above it that exists */
    const char *untrusted; /* a link; NULL: there is none */
};

static void check_owner(struct client *c, const char *link, void *data)
{
    struct trust_check *t = data;
    struct stat st;

    (void)c;
    if (lstat(link, &st) || !S_ISLNK(st.st_mode) ||
        (st.st_uid != 0 && st.st_uid != geteuid() && st.st_uid != t->owner))
        t->untrusted = link;
}

static uid_t nearest_owner(struct client *c, const char *resolved)
{
    char *path = client_format(c, "%s", resolved);
    struct stat st = {0};

    while (*path && lstat(path, &st))
        *strrchr(path, '/') = 0;
    return *path ? st.st_uid : 0;
}

int symlinks_resolve_trusted(struct client *c, const char *absolute, const char **out)
{
    const char *resolved = path_resolve(c, absolute, true), *end;
    struct trust_check t = {0};

    if (!resolved)
        return client_fail(c, "cannot look at \"%s\": %s", absolute, strerror(errno));
    t.owner = nearest_owner(c, resolved);
    end = symlinks_follow(c, absolute, check_owner, &t);
    if (strcmp(*end ? end : "/", resolved) != 0)
        return client_fail(c, "a symbolic link in \"%s\" leads to \"%s\", which does not exist",
                           absolute, end);
    if (t.untrusted)
        return client_fail(c,
                           "the symbolic link \"%s\" belongs to another user, and is not followed "
                           "because that user does not own \"%s\": to put the files there, give "
                           "that path in place of the link",
                           t.untrusted, resolved);
    *out = resolved;
    return 0;
}

int symlinks_open_parent(struct client *c, const char *resolved)
{
    const int flags = O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    char *const names = client_format(c, "%s", resolved + 1), *rest = names;
    int fd = open("/", flags);

    for (const char *name; fd >= 0 && (name = strsep(&rest, "/")) && rest;) {
        const int above = fd;
        int error;

        fd = openat(above, name, flags);
        if (fd < 0 && errno == ENOENT && (!mkdirat(above, name, 0755) || errno == EEXIST)) {
            path_flush_name(client_format(c, "%.*s", (int)(rest - names), resolved));
            fd = openat(above, name, flags);
        }
        error = errno;
        close(above);
        errno = error;
    }
    return fd;
}
