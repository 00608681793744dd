/* Where others call us, and who may do it how often: a handshake costs the raft loop half a millisecond, so strangers get only some. */
#include "replica/net/listen.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replica/net/address.h"
#include "replica/replica.h"
#include "store/base/err.h"
#include "store/base/log.h"

enum {
    BACKLOG = 4096,          /* all followers of a member that has died come at once */
    KNOWN_MAX = 16,          /* machines of members that are remembered */
    STRANGERS_PER_SECOND = 50,
    COMPLAIN_MS = 60000,
    ADDRESS_TEXT = 64,
};

struct listener {
    uv_tcp_t tcp;
    const struct tls_side *side;   /* borrowed; NULL: in the clear */
    void (*accepted)(void *data, struct wire *c);
    void *data;
    void (*take_part)(void *data, int fd); /* NULL: none are taken */
    void *part_data;
    void (*closed)(void *data);
    void *closed_data;
    int64_t complained_ms;         /* when an accept that failed was last logged */
    char known[KNOWN_MAX][ADDRESS_TEXT]; /* machines from which a member was let in; the newest takes the place of the oldest */
    unsigned next_known;
    int64_t second_ms;             /* when the present second began, */
    unsigned strangers;            /* and how many others have called in it */
    int64_t flooded_ms;            /* when it was last logged that there are too many */
    uv_tcp_t spare;                /* takes a connection for which there is no memory, and closes it */
    bool sparing;                  /* it is in use */
    bool left;                     /* another such connection waits for it */
    bool gone;                     /* `tcp` is closed */
};

static void turn_away(struct listener *l);

static void listener_free(struct listener *l)
{
    if (!l->gone || l->sparing)
        return;
    if (l->closed)
        l->closed(l->closed_data);
    free(l);
}

static void spare_closed_cb(uv_handle_t *handle)
{
    struct listener *l = handle->data;

    l->sparing = false;
    if (l->left && !l->gone && !uv_is_closing((uv_handle_t *)&l->tcp))
        turn_away(l);
    listener_free(l);
}

/* A connection that nobody accepts would be the last one: libuv stops to listen until it is. */
static void turn_away(struct listener *l)
{
    l->left = l->sparing;
    if (l->sparing || uv_tcp_init(l->tcp.loop, &l->spare))
        return;
    l->sparing = true;
    l->spare.data = l;
    (void)uv_accept((uv_stream_t *)&l->tcp, (uv_stream_t *)&l->spare);
    uv_close((uv_handle_t *)&l->spare, spare_closed_cb);
}

/* ---- Who calls ------------------------------------------------------------------------------------------------------------ */

static void machine_of(const struct wire *c, char out[ADDRESS_TEXT])
{
    char text[ADDRESS_TEXT + 8], *port;

    wire_peer_text(c, text, sizeof text);
    port = strrchr(text, ':');
    if (port)
        *port = 0;
    snprintf(out, ADDRESS_TEXT, "%.*s", ADDRESS_TEXT - 1, text);
}

static bool is_known(const struct listener *l, const char *machine)
{
    for (unsigned i = 0; i < KNOWN_MAX; i++)
        if (!strcmp(l->known[i], machine))
            return true;
    return false;
}

void listener_knows(struct listener *l, const struct wire *c)
{
    char machine[ADDRESS_TEXT];

    machine_of(c, machine);
    if (!is_known(l, machine))
        memcpy(l->known[l->next_known++ % KNOWN_MAX], machine, sizeof machine);
}

/* Once a minute: what is complained of may go on for a while. */
static bool may_complain(int64_t *last_ms, int64_t now_ms)
{
    if (*last_ms && now_ms - *last_ms <= COMPLAIN_MS)
        return false;
    *last_ms = now_ms;
    return true;
}

static bool is_one_too_many(struct listener *l, const struct wire *c)
{
    int64_t now = (int64_t)uv_now(l->tcp.loop);
    char machine[ADDRESS_TEXT];

    if (!l->side)
        return false;
    machine_of(c, machine);
    if (is_known(l, machine))
        return false;
    if (now - l->second_ms >= 1000) {
        l->second_ms = now;
        l->strangers = 0;
    }
    if (l->strangers++ < STRANGERS_PER_SECOND)
        return false;
    if (may_complain(&l->flooded_ms, now))
        log_warn("peer", "a connection from %s and others are closed at once: more than %d a second come from machines that have no member", machine,
                 STRANGERS_PER_SECOND);
    return true;
}

static void connection_cb(uv_stream_t *server, int status)
{
    struct listener *l = server->data;
    struct wire *c = NULL;

    if (status == 0 && wire_accept(server, &c) == 0) {
        const int part = l->take_part && l->side ? wire_take_if_first(c, LISTEN_PART_BYTE) : -1;

        if (part >= 0)
            l->take_part(l->part_data, part);
        if (part < 0 && !is_one_too_many(l, c) && (!l->side || wire_seal(c, l->side, true) == 0))
            l->accepted(l->data, c);
        else
            wire_close(c, NULL, NULL);
        return;
    }
    if (status == 0)
        turn_away(l);
    if (may_complain(&l->complained_ms, (int64_t)uv_now(server->loop))) /* no descriptors or no memory left */
        log_warn("peer", "a connection could not be accepted: %s", status ? uv_strerror(status) : "out of memory");
}

/* ---- Where ---------------------------------------------------------------------------------------------------------------- */

static int resolve(const struct address *a, bool insecure, const char *text, struct sockaddr_storage *out, struct buf *why)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | AI_PASSIVE};
    struct addrinfo *list = NULL;
    int rv;

    if (!address_literal(a, out)) {
        rv = getaddrinfo(a->host, a->port, &hints, &list);
        if (rv || list->ai_addrlen > sizeof *out) {
            buf_printf(why, "cannot listen on \"%s\": %s", text, rv ? gai_strerror(rv) : "it has no address");
            if (list)
                freeaddrinfo(list);
            return QE_INVAL;
        }
        memcpy(out, list->ai_addr, list->ai_addrlen);
        freeaddrinfo(list);
    }
    if (insecure || address_is_loopback((struct sockaddr *)out))
        return 0;
    buf_printf(why, "cannot listen on \"%s\": without TLS everybody who reaches that address could read and change the tree, and "
               "insecure = yes is not set", text);
    return QE_PERM;
}

static void listener_closed_cb(uv_handle_t *handle)
{
    struct listener *l = handle->data;

    l->gone = true;
    listener_free(l);
}

void listener_close(struct listener *l, void (*closed)(void *data), void *data)
{
    l->closed = closed;
    l->closed_data = data;
    uv_close((uv_handle_t *)&l->tcp, listener_closed_cb);
}

static int where_to_listen(const char *address, bool insecure, struct sockaddr_storage *out, struct buf *why)
{
    struct address a;

    if (address_parse(address, &a)) {
        buf_printf(why, "cannot listen on \"%s\": it is not HOST:PORT", address);
        return QE_INVAL;
    }
    return resolve(&a, insecure, address, out, why);
}

int replica_may_listen(const char *address, bool insecure, struct buf *why)
{
    struct sockaddr_storage sa;
    int err = where_to_listen(address, insecure, &sa, why), fd;

    if (err)
        return err;
    if (sa.ss_family == AF_INET6)
        ((struct sockaddr_in6 *)&sa)->sin6_port = 0;
    else
        ((struct sockaddr_in *)&sa)->sin_port = 0;
    fd = socket(sa.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (struct sockaddr *)&sa, sizeof sa)) {
        buf_printf(why, "cannot listen on \"%s\": %s", address, errno == EADDRNOTAVAIL ? "it is not an address of this machine; if that has changed, see \"Move a member\" in quorumfs(7)" : strerror(errno));
        err = QE_INVAL;
    }
    if (fd >= 0)
        close(fd);
    return err;
}

bool replica_port_is_taken(const char *address)
{
    struct sockaddr_storage sa;
    struct buf ignored = {0};
    int fd = where_to_listen(address, true, &sa, &ignored) ? -1 : socket(sa.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
    bool taken = fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) /* as libuv does */ &&
                 bind(fd, (struct sockaddr *)&sa, sizeof sa) && errno == EADDRINUSE;

    if (fd >= 0)
        close(fd);
    buf_fini(&ignored);
    return taken;
}

/* The kernel tells of a connection only when its first byte is there, or after a second. */
void listener_takes_parts(struct listener *l, void (*take)(void *data, int fd), void *data)
{
    const int seconds = 1;
    uv_os_fd_t fd;

    l->take_part = take;
    l->part_data = data;
    if (uv_fileno((uv_handle_t *)&l->tcp, &fd) || setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &seconds, sizeof seconds))
        log_warn("peer", "machines with a line may have to call more than once: TCP_DEFER_ACCEPT cannot be set");
}

void listener_has_key(struct listener *l, const struct tls_side *side)
{
    l->side = side;
}

/* Debian's installer gives the machine's own name such an address. */
static void warn_of_loopback(const char *address, const struct sockaddr_storage *sa)
{
    struct sockaddr_storage literal;
    struct address a;

    if (address_is_loopback((const struct sockaddr *)sa) && !address_parse(address, &a) && !address_literal(&a, &literal) && strcmp(a.host, "localhost") != 0)
        log_warn("peer", "\"%s\" is a loopback address on this machine: other machines do not reach it; with listen = 0.0.0.0:%s and advertise = %s:%s they do",
                 a.host, a.port, a.host, a.port);
}

int listener_open(uv_loop_t *loop, const char *address, bool beyond, const struct tls_side *side, void (*accepted)(void *data, struct wire *c), void *data,
                  struct listener **out, struct buf *why)
{
    struct sockaddr_storage sa;
    struct listener *l;
    int rv = where_to_listen(address, beyond, &sa, why);

    if (rv)
        return rv;
    warn_of_loopback(address, &sa);
    l = calloc(1, sizeof *l);
    if (!l || uv_tcp_init(loop, &l->tcp)) {
        free(l);
        buf_printf(why, "out of memory");
        return QE_NOMEM;
    }
    l->tcp.data = l;
    l->side = side;
    l->accepted = accepted;
    l->data = data;
    rv = uv_tcp_bind(&l->tcp, (struct sockaddr *)&sa, 0);
    if (!rv)
        rv = uv_listen((uv_stream_t *)&l->tcp, BACKLOG, connection_cb);
    if (rv) {
        buf_printf(why, "cannot listen on \"%s\": %s", address, uv_strerror(rv));
        listener_close(l, NULL, NULL);
        return rv == UV_EADDRINUSE ? QE_BUSY : rv == UV_EADDRNOTAVAIL ? QE_INVAL : QE_IO;
    }
    *out = l;
    return 0;
}

unsigned listener_port(const struct listener *l)
{
    struct sockaddr_storage sa;
    int len = sizeof sa;

    if (uv_tcp_getsockname(&l->tcp, (struct sockaddr *)&sa, &len))
        return 0;
    return ntohs(sa.ss_family == AF_INET6 ? ((struct sockaddr_in6 *)&sa)->sin6_port : ((struct sockaddr_in *)&sa)->sin_port);
}
