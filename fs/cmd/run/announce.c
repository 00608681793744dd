/* `quorumfs announce`. The file is attached to a lease, which lives while its file `alive` is open.
 * The command inherits that descriptor, so the file stays if only its keeper is killed. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/cmd/base/child.h"
#include "fs/cmd/base/cleanup.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/mount/control.h"
#include "fs/cmd/endpoint/mount/mount.h"
#include "fs/cmd/endpoint/open.h"
#include "store/base/units.h"

enum { LOOK_MS = 1000 }; /* between two looks at the file */

struct announcement {
    struct client *c;
    const char *path; /* in the tree */
    int64_t ttl_ns;
    char *lease; /* its directory; the last six characters differ from one lease to the next */
    int alive;   /* -1: there is no lease */
    int done;    /* an eventfd that ends the watcher */
};

/* The functions below return 0, an errno or MOUNT_NO_LEASE. */

static int make_directories(struct announcement *a)
{
    for (const char *slash = strchr(a->path, '/'); slash; slash = strchr(slash + 1, '/')) {
        const char *dir = client_format(a->c, "%s/%.*s", endpoint_rules(a->c)->root,
                                        (int)(slash - a->path), a->path);

        if (mkdir(dir, 0777) && errno != EEXIST)
            return errno;
    }
    return 0;
}

static int put(struct announcement *a)
{
    const char *line = client_format(a->c, "%s\n", a->c->words[1]);
    const int fd = open(client_format(a->c, "%s/keys/%s", a->lease, a->path),
                        O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    int error = fd < 0 ? errno : 0;

    for (ssize_t n = 0; !error && *line; line += n > 0 ? n : 0)
        error = (n = write(fd, line, strlen(line))) < 0 ? errno : 0;
    if (!error && fsync(fd))
        error = errno;
    if (fd >= 0)
        close(fd);
    return error;
}

static void withdraw(struct announcement *a)
{
    cleanup_remove(CLEANUP_CONTROL);
    if (a->alive >= 0)
        close(a->alive);
    a->alive = -1;
}

static int announce(struct announcement *a)
{
    struct client *c = a->c;
    const size_t mark = client_mark(c);
    int error = make_directories(a);

    memset(a->lease + strlen(a->lease) - 6, 'X', 6);
    if (!error)
        error = mount_make_lease(c, a->lease);
    if (!error) {
        cleanup_note(CLEANUP_CONTROL, a->lease);
        error = mount_write(c, a->lease, "ttl", client_format(c, "%" PRId64 "ms", a->ttl_ns / MS));
    }
    if (!error) {
        a->alive = open(client_format(c, "%s/alive", a->lease), O_WRONLY | O_CLOEXEC);
        error = a->alive < 0 ? errno : put(a);
    }
    if (error)
        withdraw(a);
    client_release(c, mark);
    return error;
}

static bool has_lease(const struct announcement *a)
{
    return a->alive >= 0 && poll(&(struct pollfd){a->alive, 0, 0}, 1, 0) == 0;
}

/* 0: the file has a lease, which may be that of another announcer. ENODATA: it has none. */
static int look_at_file(const struct announcement *a)
{
    const char *file = client_format(a->c, "%s/%s", endpoint_rules(a->c)->root, a->path);

    return getxattr(file, "user.quorum.lease", NULL, 0) < 0 ? errno : 0;
}

/* A restart of the member ends `alive`, but not the lease. A second restart may fail the open that
 * follows the first one. */
static bool holds_lease(struct announcement *a)
{
    enum { OPENS_MAX = 3 };
    bool may_exist = a->alive >= 0;

    for (int opens = 0; !has_lease(a); opens++) {
        if (!may_exist || opens == OPENS_MAX)
            return false;
        if (a->alive >= 0)
            close(a->alive);
        a->alive = open(client_format(a->c, "%s/alive", a->lease), O_WRONLY | O_CLOEXEC);
        may_exist = a->alive >= 0 || endpoint_has_restarted(errno);
    }
    return true;
}

/* The lease ends if the member is cut off or mounted anew. The file may be removed or replaced.
 * EEXIST: there was nothing to do. */
static int repair(struct announcement *a)
{
    int error;

    if (!holds_lease(a)) {
        withdraw(a);
        return access(mount_control(a->c), F_OK) ? ENOTCONN : announce(a);
    }
    error = look_at_file(a);
    if (error != ENOENT && error != ENODATA)
        return error ? error : EEXIST;
    error = make_directories(a);
    return error ? error : put(a);
}

/* A thread, because no call returns while the member is stopped. */
static void *watch_file(void *data)
{
    struct announcement *a = data;
    bool warned = false;

    while (poll(&(struct pollfd){a->done, POLLIN, 0}, 1, LOOK_MS) <= 0) {
        const size_t mark = client_mark(a->c);
        const int error = repair(a);
        const bool fails = error && error != EEXIST;

        if (fails && !warned)
            client_warn("\"%s\" is not announced for now: %s", a->path, mount_strerror(error));
        else if (!error || (!fails && warned))
            client_warn("\"%s\" is announced again", a->path);
        warned = fails;
        client_release(a->c, mark);
    }
    return NULL;
}

static int keep(struct child *child, void *data)
{
    struct announcement *a = data;
    pthread_t watcher = 0;
    int error;

    a->done = eventfd(0, EFD_CLOEXEC);
    error = a->done < 0 ? errno : pthread_create(&watcher, NULL, watch_file, a);
    if (error) {
        client_warn("\"%s\" cannot be kept announced, so its command has to end: %s", a->path,
                    strerror(error));
        (void)child_end(child);
    }
    while (!error && !child_wait(child, 60 * SECOND))
        ;
    if (!error) {
        (void)eventfd_write(a->done, 1);
        pthread_join(watcher, NULL);
    }
    if (has_lease(a) && look_at_file(a) == ENODATA) /* it was replaced since the last look */
        (void)put(a);
    withdraw(a);
    return error ? OPTS_EXIT_FAILED : 0;
}

static int announce_on_mount(struct client *c)
{
    struct announcement a = {.c = c, .ttl_ns = 10 * SECOND, .alive = -1};
    int error, status = client_time(c, CLIENT_TTL, &a.ttl_ns);

    if (!status && a.ttl_ns < SECOND)
        status = client_usage(c, "bad value \"%s\" for --ttl: allowed is 1s or more",
                              c->option[CLIENT_TTL]);
    if (!status)
        status = mount_open_path(c, c->words[0], true, &a.path);
    if (!status)
        status = child_check(c); /* or a mistyped COMMAND would cost the file that is there */
    if (status)
        return status;
    a.lease = client_format(c, "%s/leases/service-XXXXXX", mount_control(c));
    error = announce(&a);
    if (error)
        return client_fail(c, "\"%s\" cannot be announced: %s", c->words[0], mount_strerror(error));
    return child_run(c, (int[]){a.alive, -1}, CHILD_SURVIVES, keep, &a);
}

int client_announce(struct client *c)
{
    return endpoint_takes_token(c, c->words[0]) ? client_announce_by_token(c)
                                                : announce_on_mount(c);
}
