/* `quorumfs announce` on a mount. The file is attached to a lease, which lives while its file
 * `alive` is open. Without a check the command inherits that descriptor, so the file stays if only
 * its keeper is killed. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/cmd/base/cleanup.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/mount/control.h"
#include "fs/cmd/endpoint/mount/mount.h"
#include "fs/cmd/run/announce.h"
#include "store/base/units.h"

struct leased_file {
    struct announcement a;
    int64_t ttl_ns;
    char *lease;    /* its directory; the last six characters differ from one lease to the next */
    int alive;      /* -1: the lease is not held */
    bool may_exist; /* the lease, which outlasts `alive` if the member is restarted */
    bool was_put;   /* only the first put takes the file from another announcer */
};

/* The functions below return 0, an errno or MOUNT_NO_LEASE. */

static int make_directories(struct leased_file *f)
{
    for (const char *slash = strchr(f->a.path, '/'); slash; slash = strchr(slash + 1, '/')) {
        const char *dir = client_format(f->a.c, "%s/%.*s", endpoint_rules(f->a.c)->root,
                                        (int)(slash - f->a.path), f->a.path);

        if (mkdir(dir, 0777) && errno != EEXIST)
            return errno;
    }
    return 0;
}

static int put(struct leased_file *f)
{
    const char *line = client_format(f->a.c, "%s\n", f->a.c->words[1]);
    const int fd = open(client_format(f->a.c, "%s/keys/%s", f->lease, f->a.path),
                        O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    int error = fd < 0 ? errno : 0;

    for (ssize_t n = 0; !error && *line; line += n > 0 ? n : 0)
        error = (n = write(fd, line, strlen(line))) < 0 ? errno : 0;
    if (!error && fsync(fd))
        error = errno;
    if (fd >= 0)
        close(fd);
    f->was_put |= !error;
    return error;
}

static void drop_lease(struct leased_file *f)
{
    cleanup_remove(CLEANUP_CONTROL);
    if (f->alive >= 0)
        close(f->alive);
    f->alive = -1;
}

/* The directory is opened first, since ENOENT must not come from a mount that is missing. */
static int end_lease(struct leased_file *f)
{
    int error = 0;

    if (f->may_exist) {
        const char *control = mount_control(f->a.c);
        const int dir = open(control, O_PATH | O_CLOEXEC);

        if (dir < 0)
            error = errno == ENOENT ? ENOTCONN : errno;
        else if (unlinkat(dir, f->lease + strlen(control) + 1, AT_REMOVEDIR) && errno != ENOENT)
            error = errno;
        if (dir >= 0)
            close(dir);
    }
    f->may_exist = error != 0;
    cleanup_forget(CLEANUP_CONTROL);
    drop_lease(f);
    return error;
}

static int announce(struct leased_file *f)
{
    struct client *c = f->a.c;
    const size_t mark = client_mark(c);
    int error = make_directories(f);

    memset(f->lease + strlen(f->lease) - 6, 'X', 6);
    if (!error)
        error = mount_make_lease(c, f->lease);
    if (!error) {
        cleanup_note(CLEANUP_CONTROL, f->lease);
        error = mount_write(c, f->lease, "ttl", client_format(c, "%" PRId64 "ms", f->ttl_ns / MS));
    }
    if (!error) {
        f->alive = open(client_format(c, "%s/alive", f->lease), O_WRONLY | O_CLOEXEC);
        f->may_exist = f->alive >= 0;
        error = f->alive < 0 ? errno : put(f);
    }
    if (error)
        drop_lease(f);
    client_release(c, mark);
    return error;
}

static bool has_lease(const struct leased_file *f)
{
    return f->alive >= 0 && poll(&(struct pollfd){f->alive, 0, 0}, 1, 0) == 0;
}

/* 0: the file has a lease, which may be that of another announcer. ENODATA: it has none. */
static int look_at_file(const struct leased_file *f)
{
    const char *file = client_format(f->a.c, "%s/%s", endpoint_rules(f->a.c)->root, f->a.path);

    return getxattr(file, "user.quorum.lease", NULL, 0) < 0 ? errno : 0;
}

/* A restart of the member ends `alive`, but not the lease. A second restart may fail the open that
 * follows the first one. */
static bool holds_lease(struct leased_file *f)
{
    enum { OPENS_MAX = 3 };
    bool may_open = f->may_exist;

    for (int opens = 0; !has_lease(f); opens++) {
        if (!may_open || opens == OPENS_MAX)
            return false;
        if (f->alive >= 0)
            close(f->alive);
        f->alive = open(client_format(f->a.c, "%s/alive", f->lease), O_WRONLY | O_CLOEXEC);
        may_open = f->alive >= 0 || endpoint_has_restarted(errno);
    }
    return true;
}

/* The lease ends if the member is away for too long. The file may be removed or replaced.
 * EEXIST: there was nothing to do. */
static int repair(struct leased_file *f)
{
    int error;

    if (!holds_lease(f)) {
        error = end_lease(f);
        if (error)
            return error;
        if (access(mount_control(f->a.c), F_OK))
            return ENOTCONN;
    }
    error = f->was_put ? look_at_file(f) : ENOENT;
    if (error != ENOENT && error != ENODATA)
        return error ? error : EEXIST;
    if (f->alive < 0)
        return announce(f);
    error = make_directories(f);
    return error ? error : put(f);
}

/* ---- What announce.c calls ---- */

/* Whether `put` has the permission, as far as that can be told without it. */
static int may_put(struct leased_file *f)
{
    char *file = client_format(f->a.c, "%s/%s", endpoint_rules(f->a.c)->root, f->a.path);
    struct stat st;

    if (stat(file, &st))
        *strrchr(file, '/') = 0;
    else if (S_ISDIR(st.st_mode))
        return EISDIR;
    return faccessat(AT_FDCWD, file, W_OK, AT_EACCESS) ? errno : 0;
}

static int begin(struct announcement *a, bool lists)
{
    struct leased_file *f = (struct leased_file *)a;
    int error = lists ? announce(f) : make_directories(f);

    if (!error && !lists)
        error = may_put(f);
    a->held = f->alive;
    if (!error)
        return 0;
    return client_fail(a->c, "\"%s\" cannot be announced: %s", a->c->words[0],
                       mount_strerror(error));
}

static int keep_file(struct announcement *a)
{
    const int error = repair((struct leased_file *)a);

    a->is_lost |= !error && a->is_listed;
    return error && error != EEXIST ? client_fail(a->c, "%s", mount_strerror(error)) : 0;
}

static int withdraw(struct announcement *a)
{
    struct leased_file *f = (struct leased_file *)a;
    int error;

    if (has_lease(f) && look_at_file(f) == ENODATA) /* it was replaced since the last look */
        (void)put(f);
    error = end_lease(f);
    return error ? client_fail(a->c, "%s", mount_strerror(error)) : 0;
}

int announce_open_mount(struct client *c, struct announcement **out)
{
    struct leased_file *f = client_keep(c, malloc(sizeof *f));
    int status;

    *f = (struct leased_file){
        .a = {.c = c, .begin = begin, .put = keep_file, .withdraw = withdraw, .pause_ns = SECOND},
        .ttl_ns = 10 * SECOND,
        .alive = -1};
    *out = &f->a;
    status = client_time(c, CLIENT_TTL, &f->ttl_ns);
    if (!status && f->ttl_ns < SECOND)
        status = client_usage(c, "bad value \"%s\" for --ttl: allowed is 1s or more",
                              c->option[CLIENT_TTL]);
    if (!status)
        status = mount_open_path(c, c->words[0], true, &f->a.path);
    if (!status)
        f->lease = client_format(c, "%s/leases/service-XXXXXX", mount_control(c));
    return status;
}
