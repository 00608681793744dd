#include "replica/net/bind.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "replica/net/address.h"
#include "replica/replica.h"
#include "store/base/err.h"
#include "store/base/log.h"
#include "store/base/sockets.h"

struct resolved {
    struct address name;
    bool is_local_by_choice; /* digits or localhost: a loopback address is what the user meant */
    struct sockaddr_storage addresses[BIND_MAX]; /* in the resolver's order, each once */
    size_t n;
};

static const struct sockaddr *address_at(const struct resolved *r, size_t i)
{
    return (const struct sockaddr *)&r->addresses[i];
}

static int refuse(const char *listen, int err, const char *cause, struct buf *why)
{
    buf_printf(why, "cannot listen on \"%s\": %s", listen, cause);
    return err;
}

/* ---- Addresses ---- */

static void add_address(struct resolved *r, const struct addrinfo *a)
{
    for (size_t i = 0; i < r->n; i++)
        if (!memcmp(&r->addresses[i], a->ai_addr, a->ai_addrlen))
            return;
    if (r->n == 0 || (r->n < BIND_MAX && !address_is_any(a->ai_addr))) /* "*" has two of those */
        memcpy(&r->addresses[r->n++], a->ai_addr, a->ai_addrlen);
}

static int resolve(const char *listen, enum bind_scope scope, struct resolved *r, struct buf *why)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
                                   .ai_flags = AI_NUMERICSERV | AI_PASSIVE};

    *r = (struct resolved){.n = 0};
    if (address_parse(listen, &r->name))
        return refuse(listen, QE_INVAL, "it is not HOST:PORT", why);
    if (address_literal(&r->name, r->addresses)) {
        r->n = 1;
        r->is_local_by_choice = true;
    } else {
        struct addrinfo *list;
        const int rv = getaddrinfo(r->name.host, r->name.port, &hints, &list);

        if (rv)
            return refuse(listen, QE_INVAL, gai_strerror(rv), why);
        for (const struct addrinfo *a = list; a; a = a->ai_next)
            add_address(r, a);
        freeaddrinfo(list);
        r->is_local_by_choice = strstr(r->name.host, "localhost") != NULL;
    }
    if (scope == BIND_LOOPBACK && !sockets_is_loopback(address_at(r, 0)))
        return refuse(listen, QE_PERM,
                      "without TLS everybody who reaches that address could read and change the "
                      "tree, and insecure = yes is not set",
                      why);
    return 0;
}

/* Other machines know the name by other addresses than this one does. Debian's /etc/hosts gives the
 * own name a loopback address, and systemd's nss-myhostname begins with a link-local one. */
static bool is_placeholder(const struct resolved *r)
{
    return !r->is_local_by_choice &&
           (sockets_is_loopback(address_at(r, 0)) || address_is_link_local(address_at(r, 0)));
}

static void warn_of_unreached(const struct resolved *r)
{
    const char *host = r->name.host, *port = r->name.port;
    char first[INET6_ADDRSTRLEN + sizeof "[]:65535"];

    if (r->is_local_by_choice)
        return;
    address_text(address_at(r, 0), first, sizeof first);
    if (sockets_is_loopback(address_at(r, 0)))
        log_warn("peer",
                 "\"%s\" is a loopback address on this machine: other machines do not reach it; "
                 "with listen = 0.0.0.0:%s and advertise = %s:%s they can ([::] for IPv6 too)",
                 host, port, host, port);
    else if (r->n > 1)
        log_warn("peer",
                 "\"%s\" has %zu addresses, and this member listens only on %s; set advertise = "
                 "%s:%s, and set listen to that address, or to [::]:%s for all interfaces",
                 host, r->n, first, host, port, port);
}

/* ---- Sockets ---- */

static bool set_option(int fd, int level, int name, int value)
{
    return !setsockopt(fd, level, name, &value, sizeof value);
}

/* Returns the socket, or a negative errno. [::] means both families whatever net.ipv6.bindv6only
 * says, and IPv4 alone in a kernel without IPv6. */
static int bind_one(struct sockaddr_storage sa, unsigned port, bool may_be_absent)
{
    int fd = socket(sa.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0), error;

    if (fd < 0 && errno == EAFNOSUPPORT && address_is_any((struct sockaddr *)&sa)) {
        sa = (struct sockaddr_storage){.ss_family = AF_INET};
        fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    }
    if (fd < 0)
        return -errno;
    address_set_port(&sa, port);
    address_limit_packets(fd, (struct sockaddr *)&sa);
    if (may_be_absent) /* a sandbox may lack it; bind then tells */
        (void)set_option(fd, IPPROTO_IP, IP_FREEBIND, 1);
    if (set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1) &&
        (sa.ss_family != AF_INET6 || set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0)) &&
        !bind(fd, (struct sockaddr *)&sa, sizeof sa))
        return fd;
    error = errno;
    close(fd);
    return -error;
}

static void close_all(struct bind_sockets *s)
{
    while (s->n)
        close(s->fds[--s->n]);
}

/* Returns 0 or an errno. The first address must be this machine's. The others may come later, as
 * those of IPv6 do at boot, or never, where IPv6 is disabled. */
static int bind_all(const struct resolved *r, unsigned port, struct bind_sockets *out)
{
    *out = (struct bind_sockets){.port = port};
    for (size_t i = 0; i < r->n; i++) {
        const int fd = bind_one(r->addresses[i], out->port, i > 0);
        struct sockaddr_storage own = {0};

        /* EINVAL: a link-local address without its interface, as DNS gives it. */
        if (i > 0 && (fd == -EAFNOSUPPORT || fd == -EADDRNOTAVAIL || fd == -EINVAL))
            continue;
        if (fd < 0) {
            close_all(out);
            return -fd;
        }
        out->fds[out->n++] = fd;
        if (!out->port && !getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof own}))
            out->port = address_port(&own);
    }
    return 0;
}

int bind_open(const char *listen, enum bind_scope scope, struct bind_sockets *out, struct buf *why)
{
    struct resolved r;
    unsigned port;
    int err = resolve(listen, scope, &r, why);

    if (err)
        return err;
    port = address_port(r.addresses);
    if (scope != BIND_EACH) {
        warn_of_unreached(&r);
        r.n = 1;
    } else if (is_placeholder(&r)) {
        log_info("peer",
                 "this machine does not know the addresses that \"%s\" has for others: this member "
                 "listens on all interfaces",
                 r.name.host);
        r.addresses[0] = (struct sockaddr_storage){.ss_family = AF_INET6};
        r.n = 1;
    }
    err = bind_all(&r, port, out);
    return err ? bind_failure(listen, err, why) : 0;
}

int bind_failure(const char *listen, int error, struct buf *why)
{
    return refuse(listen,
                  error == EADDRINUSE      ? QE_BUSY
                  : error == EADDRNOTAVAIL ? QE_INVAL
                                           : QE_IO,
                  uv_strerror(uv_translate_sys_error(error)), why);
}

/* ---- Checks before a start ---- */

bool bind_await_call(const char *address, enum bind_scope scope, int ms)
{
    struct bind_sockets sockets = {.n = 0};
    struct pollfd fds[BIND_MAX];
    struct buf ignored = {0};
    bool is_called = !bind_open(address, scope, &sockets, &ignored);

    for (size_t i = 0; i < sockets.n; i++)
        fds[i] = (struct pollfd){listen(sockets.fds[i], 1) ? -1 : sockets.fds[i], POLLIN, 0};
    is_called = is_called && poll(fds, sockets.n, ms) > 0;
    close_all(&sockets);
    buf_fini(&ignored);
    return is_called;
}

int replica_may_listen(const char *listen, bool insecure, struct buf *why)
{
    struct resolved r;
    int err = resolve(listen, insecure ? BIND_FIRST : BIND_LOOPBACK, &r, why), fd;

    if (err)
        return err;
    fd = bind_one(r.addresses[0], 0, false);
    if (fd == -EADDRNOTAVAIL)
        return refuse(listen, QE_INVAL,
                      "it is not an address of this machine; behind NAT, put it into the setting "
                      "advertise, and listen on 0.0.0.0; if this machine's address has changed, "
                      "see \"Move a member\" in quorumfs(7)",
                      why);
    if (fd < 0)
        return refuse(listen, QE_INVAL, strerror(-fd), why);
    close(fd);
    return 0;
}

bool replica_port_is_taken(const char *listen)
{
    struct bind_sockets sockets = {.n = 0};
    struct buf ignored = {0};
    struct resolved r;
    const bool taken = !resolve(listen, BIND_EACH, &r, &ignored) &&
                       bind_all(&r, address_port(r.addresses), &sockets) == EADDRINUSE;

    close_all(&sockets);
    buf_fini(&ignored);
    return taken;
}
