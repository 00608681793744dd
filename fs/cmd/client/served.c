#include "fs/cmd/client/served.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { HEAD_MAX = 1024 };

/* These three return 0 or an errno. */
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

static int send_request(int fd, const char *request)
{
    for (size_t left = strlen(request); left;) {
        const ssize_t n = send(fd, request, left, MSG_NOSIGNAL);

        if (n < 0)
            return ENOTCONN;
        request += n;
        left -= (size_t)n;
    }
    return shutdown(fd, SHUT_WR) ? ENOTCONN : 0;
}

/* Byte by byte, so that the content stays in the socket. */
static int read_head(struct client *c, int fd)
{
    char head[HEAD_MAX], *reason;
    size_t len = 0;
    long error;

    for (char byte = 0; byte != '\n'; len += len < sizeof head - 1) {
        if (read(fd, &byte, 1) != 1)
            return ENOTCONN;
        head[len] = byte;
    }
    head[len - 1] = 0;
    error = strtol(head, &reason, 10);
    c->reason = *reason && reason[1] ? client_format(c, "%s", reason + 1) : NULL;
    return (int)error;
}

int served_ask(struct client *c, const char *path, const char *text)
{
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int error = fd < 0 ? errno : connect_to(fd, c->mount);

    if (!error)
        error = send_request(
            fd, client_format(c, "%s %s\n%s", text ? "write" : "read", path, text ? text : ""));
    if (!error)
        error = read_head(c, fd);
    if (!error)
        return fd;
    if (fd >= 0)
        close(fd);
    errno = error;
    return -1;
}
