#include "fs/cmd/base/symlinks.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"

const char *symlinks_follow(struct client *c, const char *absolute,
                            void (*each)(struct client *c, const char *link, void *data),
                            void *data)
{
    char *rest = client_format(c, "%s", absolute), *done = client_format(c, "%s", "");
    char target[PATH_MAX];
    int n_links = 0;

    for (const char *name; n_links < SYMLINKS_MAX && (name = strsep(&rest, "/"));) {
        char *next = client_format(c, "%s/%s", done, name);
        const ssize_t len = readlink(next, target, sizeof target);

        if (!strcmp(name, "..") && *done)
            *strrchr(done, '/') = 0;
        else if (len <= 0 && *name && strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
            done = next;
        if (len <= 0)
            continue;
        n_links++;
        each(c, next, data);
        rest = client_format(c, "%.*s/%s", (int)len, target, rest ? rest : "");
        if (*target == '/')
            *done = 0;
    }
    return done;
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
                           "the symbolic link \"%s\" belongs to another user, who does not own "
                           "\"%s\": if the files are to go there, give that path",
                           t.untrusted, resolved);
    *out = resolved;
    return 0;
}

int symlinks_open_parent(struct client *c, const char *resolved)
{
    const int flags = O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    char *rest = client_format(c, "%s", resolved + 1);
    int fd = open("/", flags);

    for (const char *name; fd >= 0 && (name = strsep(&rest, "/")) && rest;) {
        const int above = fd;
        int error;

        fd = openat(above, name, flags);
        if (fd < 0 && errno == ENOENT && (!mkdirat(above, name, 0755) || errno == EEXIST))
            fd = openat(above, name, flags);
        error = errno;
        close(above);
        errno = error;
    }
    return fd;
}
