/* `quorumfs announce`. The file is attached to a lease, which lives while its file `alive` is open.
 * The command inherits that descriptor, so the file stays if only this process is killed. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/client/child.h"
#include "fs/cmd/client/cleanup.h"
#include "fs/cmd/client/place.h"

static const int64_t SECOND_NS = 1000000000;

struct announcement {
    struct client *c;
    const char *path; /* in the tree */
    int64_t ttl_ns;
    char *lease; /* its directory; the last six characters differ from one lease to the next */
    int alive;   /* -1: there is no lease */
};

/* The functions below return 0 or an errno. */

static int make_directories(struct announcement *a)
{
    for (const char *slash = strchr(a->path, '/'); slash; slash = strchr(slash + 1, '/')) {
        const char *dir =
            client_format(a->c, "%s/%.*s", a->c->mount, (int)(slash - a->path), a->path);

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
    if (!error && !mkdtemp(a->lease))
        error = errno;
    if (!error) {
        cleanup_note(CLEANUP_CONTROL, a->lease);
        error =
            place_write(c, a->lease, "ttl", client_format(c, "%" PRId64 "ms", a->ttl_ns / 1000000));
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

static bool is_announced(const struct announcement *a)
{
    return a->alive >= 0 && poll(&(struct pollfd){a->alive, 0, 0}, 1, 0) == 0;
}

/* The lease ends if the member is cut off or mounted anew. The command goes on meanwhile. */
static void keep_announced(struct announcement *a, struct child *child)
{
    bool warned = false;

    while (!child_wait(child, SECOND_NS)) {
        int error;

        if (is_announced(a))
            continue;
        withdraw(a);
        error = access(a->c->control, F_OK) ? ENOTCONN : announce(a);
        if (error && !warned)
            client_warn("\"%s\" is not announced for now: %s", a->path, client_strerror(error));
        else if (!error)
            client_warn("\"%s\" is announced again", a->path);
        warned = error != 0;
    }
}

int client_announce(struct client *c)
{
    struct announcement a = {.c = c, .ttl_ns = 10 * SECOND_NS, .alive = -1};
    struct child child;
    int error, status = client_time(c, CLIENT_TTL, &a.ttl_ns);

    if (!status && a.ttl_ns < SECOND_NS)
        status = client_usage(c, "bad value \"%s\" for --ttl: allowed is 1s or more",
                              c->option[CLIENT_TTL]);
    if (!status)
        status = place_find_path(c, c->words[0], true, &a.path);
    if (status)
        return status;
    a.lease = client_format(c, "%s/leases/service-XXXXXX", c->control);
    error = announce(&a);
    if (error)
        return client_fail(c, "\"%s\" cannot be announced: %s", c->words[0],
                           client_strerror(error));
    status = child_start(c, &child, false, a.alive);
    if (!status) {
        keep_announced(&a, &child);
        status = child.status;
    }
    withdraw(&a);
    return status;
}
