#include "fs/cmd/client/served.h"
#include "fs/cmd/client/line.h"
#include "fs/cmd/client/place.h"
#include "store/base/clock.h"
#include "store/base/units.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum { HEAD_MAX = 1024 };

/* The static functions return 0 or an errno. */
static int connect_to(int fd, const char *dir)
{
    const int dir_fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    const struct sockaddr_un address = served_address(dir_fd);
    int error;

    if (dir_fd < 0)
        return errno;
    error = connect(fd, (const struct sockaddr *)&address, sizeof address) ? errno : 0;
    close(dir_fd);
    return error == ENOENT || error == ECONNREFUSED ? ESRCH : error;
}

static int send_request(int fd, const char *request, size_t left)
{
    while (left) {
        const ssize_t n = send(fd, request, left, MSG_NOSIGNAL);

        if (n < 0)
            return ENOTCONN;
        request += n;
        left -= (size_t)n;
    }
    return shutdown(fd, SHUT_WR) ? ENOTCONN : 0;
}

static int parse_head(struct client *c, const char *head)
{
    char *reason;
    const long error = strtol(head, &reason, 10);
    const int len = *reason ? (int)strcspn(reason + 1, "\n") : 0;

    c->reason = len ? client_format(c, "%.*s", len, reason + 1) : NULL;
    return (int)error;
}

/* Byte by byte, so that the content stays in the socket. */
static int read_head(struct client *c, int fd)
{
    char head[HEAD_MAX];
    size_t len = 0;

    for (char byte = 0; byte != '\n'; len += len < sizeof head - 1) {
        if (read(fd, &byte, 1) != 1)
            return ENOTCONN;
        head[len] = byte;
    }
    head[len - 1] = 0;
    return parse_head(c, head);
}

bool served_is_outage(int error)
{
    return error == ETIMEDOUT || error == ENOTCONN || error == ESRCH || error == ESHUTDOWN ||
           error == ECONNABORTED || error == EAGAIN;
}

struct exchange {
    struct store_bytes request;
    int fd; /* a socket; with a token, a file that gets the content */
    bool was_sent, is_repeatable;
};

static int ask_socket(struct client *c, struct exchange *x)
{
    int error = connect_to(x->fd, c->mount);

    x->was_sent = !error;
    if (!error)
        error = send_request(x->fd, x->request.data, x->request.len);
    return error ? error : read_head(c, x->fd);
}

/* ---- With a token ---- */

static int ask_member(struct client *c, struct exchange *x)
{
    struct line *l = c->token;
    struct buf head = {0}, why = {0};
    int error, err;

    if (ftruncate(x->fd, 0) || lseek(x->fd, 0, SEEK_SET))
        return errno;
    err = part_request(l->caller, x->request, &head, x->fd, &why);
    x->was_sent = err != QE_BUSY && err != QE_NOTSUP;
    error = !err              ? parse_head(c, buf_cstr(&head))
            : err == QE_NOSPC ? ENOSPC
            : err == QE_BUSY  ? EAGAIN
                              : ENOTCONN;
    buf_fini(&head);
    if (err == QE_NOSPC)
        client_explain(c, "cannot save the answer: %s", buf_cstr(&why));
    if (!err && served_is_outage(error))
        buf_printf(&why, "%s", client_strerror(error));
    if (err || served_is_outage(error))
        (void)line_fail(l, QE_IO, &why);
    else if (error == EACCES && c->reason)
        client_explain(c, "%s", c->reason);
    return error || !lseek(x->fd, 0, SEEK_SET) ? error : errno;
}

/* It goes on for as long as some member takes the token, but not for ever. */
static int ask_members(struct client *c, struct exchange *x)
{
    enum { TRIES = 6, PAUSE_MS = 200 };
    const int64_t until_ns = clock_boottime_ns() + 60 * SECOND;
    const size_t said = c->why->len;
    struct line *l = c->token;

    for (int tries = 1;; tries++) {
        const int status = l->caller ? 0 : line_read(l) ? OPTS_EXIT_USAGE : line_connect(l);
        const int error = status ? 0 : ask_member(c, x);

        if (status)
            return status == CLIENT_EXIT_TOKEN ? EKEYREVOKED
                   : status == OPTS_EXIT_USAGE ? EINVAL
                                               : ENOTCONN;
        if (!served_is_outage(error) || (x->was_sent && !x->is_repeatable) ||
            (error == EAGAIN ? clock_boottime_ns() > until_ns : tries >= TRIES))
            return error;
        c->why->len = said;
        (void)poll(NULL, 0, tries > 1 ? PAUSE_MS : 0);
    }
}

/* ---- By either way ---- */

static int ask(struct client *c, struct exchange *x)
{
    int error;

    c->reason = NULL;
    if (x->fd < 0)
        x->fd = c->token ? memfd_create("answer", MFD_CLOEXEC)
                         : socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    error = x->fd < 0 ? errno : c->token ? ask_members(c, x) : ask_socket(c, x);
    c->outage = error == EKEYREVOKED      ? CLIENT_EXIT_TOKEN
                : served_is_outage(error) ? CLIENT_EXIT_UNREACHABLE
                                          : 0;
    return error;
}

static struct exchange of_file(struct client *c, const char *path, const char *text, int fd)
{
    const char *request =
        client_format(c, "%s %s\n%s", text ? "write" : "read", path, text ? text : "");

    return (struct exchange){{request, strlen(request)}, fd, .is_repeatable = !text};
}

int served_ask(struct client *c, const char *path, const char *text)
{
    struct exchange x = of_file(c, path, text, -1);
    const int error = ask(c, &x);

    if (error && x.fd >= 0)
        close(x.fd);
    errno = error;
    return error ? -1 : x.fd;
}

int served_download(struct client *c, const char *path, int to)
{
    struct exchange x = of_file(c, path, NULL, to);

    assert(c->token);
    return ask(c, &x);
}

static int read_reply(int fd, Qfr__Reply **reply)
{
    struct buf bytes = {0};

    *reply = place_read_all(fd, &bytes) ? NULL : qfr__reply__unpack(NULL, bytes.len, bytes.data);
    buf_fini(&bytes);
    if (*reply && (*reply)->revision > 0)
        return 0;
    if (*reply)
        qfr__reply__free_unpacked(*reply, NULL);
    *reply = NULL;
    return ENOTCONN;
}

int served_call(struct client *c, const Qfr__Request *request, Qfr__Reply **reply, bool *was_sent)
{
    const size_t len = strlen(SERVED_CALL) + qfr__request__get_packed_size(request);
    char *bytes = client_memory(malloc(len + 1));
    struct exchange x = {{bytes, len}, -1, .is_repeatable = !was_sent};
    int error;

    *reply = NULL;
    qfr__request__pack(request, (uint8_t *)stpcpy(bytes, SERVED_CALL));
    error = len > PART_REQUEST_MAX ? E2BIG : ask(c, &x);
    free(bytes);
    if (error == EINVAL && !c->reason && !c->token && !was_sent)
        (void)place_too_old(c);
    if (!error)
        error = read_reply(x.fd, reply);
    if (x.fd >= 0)
        close(x.fd);
    if (was_sent)
        *was_sent = x.was_sent;
    return error;
}
