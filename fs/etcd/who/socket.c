/* What the kernel tells about the other end of a connection. */
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/etcd/who/who_parts.h"

enum { OVERFLOW_ID = 65534 }; /* the default of the kernel */

struct endpoint { /* an IPv4 address is that, also if the socket shows it as one of IPv6 */
    uint8_t family;
    uint16_t port;
    uint32_t address[4];
};

static struct endpoint endpoint_of(const struct sockaddr *address)
{
    struct endpoint end = {.family = AF_INET};
    struct sockaddr_in6 six;
    struct sockaddr_in four;

    if (address->sa_family == AF_INET) {
        memcpy(&four, address, sizeof four);
        end.port = four.sin_port;
        end.address[0] = four.sin_addr.s_addr;
        return end;
    }
    memcpy(&six, address, sizeof six);
    end.port = six.sin6_port;
    if (IN6_IS_ADDR_V4MAPPED(&six.sin6_addr)) {
        end.address[0] = six.sin6_addr.s6_addr32[3];
    } else {
        end.family = AF_INET6;
        memcpy(end.address, &six.sin6_addr, sizeof end.address);
    }
    return end;
}

bool who_is_loopback(const struct sockaddr *address)
{
    const struct endpoint end = endpoint_of(address);

    if (end.family == AF_INET)
        return ntohl(end.address[0]) >> 24 == IN_LOOPBACKNET;
    return !memcmp(end.address, &in6addr_loopback, sizeof end.address);
}

/* The kernel answers inside send. Only an established socket with an inode counts: one that was
 * closed shows uid 0, and its request can still be read. */
static bool owner_of_peer(struct who *who, int fd, const struct sockaddr *peer, uint32_t *uid)
{
    struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } ask = {{sizeof ask, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, ++who->diag_sequence, 0}, {0}};
    struct {
        struct nlmsghdr head;
        struct inet_diag_msg body;
    } answer;
    struct sockaddr_storage own = {0};
    struct sockaddr_nl sender = {0};
    struct endpoint from = endpoint_of(peer), to;
    ssize_t n;

    if (getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof own}))
        return false;
    to = endpoint_of((struct sockaddr *)&own);
    ask.body =
        (struct inet_diag_req_v2){.sdiag_family = from.family,
                                  .sdiag_protocol = IPPROTO_TCP,
                                  .idiag_states = 1 << TCP_ESTABLISHED,
                                  .id = {.idiag_sport = from.port,
                                         .idiag_dport = to.port,
                                         .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
    memcpy(ask.body.id.idiag_src, from.address, sizeof from.address);
    memcpy(ask.body.id.idiag_dst, to.address, sizeof to.address);
    if (send(who->diag, &ask, sizeof ask, 0) != sizeof ask)
        return false;
    do
        n = recvfrom(who->diag, &answer, sizeof answer, 0, (struct sockaddr *)&sender,
                     &(socklen_t){sizeof sender});
    while (n >= (ssize_t)sizeof answer.head &&
           (sender.nl_pid != 0 || answer.head.nlmsg_seq != who->diag_sequence));
    if (n != sizeof answer || answer.head.nlmsg_type != SOCK_DIAG_BY_FAMILY ||
        answer.body.idiag_state != TCP_ESTABLISHED || !answer.body.idiag_inode)
        return false;
    *uid = answer.body.idiag_uid;
    return true;
}

/* The ranges of an id map in /proc have no overlap, so a map is whole if their lengths add up. A
 * kernel without user namespaces has no maps. */
static uint32_t unmapped_id(const char *map_path, const char *overflow_path)
{
    FILE *file = fopen(map_path, "re");
    unsigned long long mapped = 0;
    uint32_t id = OVERFLOW_ID;
    char line[64];

    if (!file)
        return errno == ENOENT && !access("/proc/self", F_OK) ? UINT32_MAX : id;
    while (fgets(line, sizeof line, file))
        mapped += strrchr(line, ' ') ? strtoull(strrchr(line, ' '), NULL, 10) : 0;
    fclose(file);
    if (mapped >= UINT32_MAX)
        return UINT32_MAX;
    file = fopen(overflow_path, "re");
    if (file && fgets(line, sizeof line, file))
        id = (uint32_t)strtoul(line, NULL, 10);
    if (file)
        fclose(file);
    return id;
}

void socket_find_unmapped(struct who *who)
{
    who->unmapped_uid = unmapped_id("/proc/self/uid_map", "/proc/sys/kernel/overflowuid");
    who->unmapped_gid = unmapped_id("/proc/self/gid_map", "/proc/sys/kernel/overflowgid");
}

/* A group that is not mapped must not pass for the one with the overflow id. No file has the id
 * that it gets here. */
static gid_t mapped_group(const struct who *who, gid_t gid)
{
    return gid == who->unmapped_gid ? (gid_t)-1 : gid;
}

/* As the mount: without allow_other it is for its own user. Root could become that user anyway. */
static bool lets_in(const struct api_server *server, uint32_t uid, struct caller *out)
{
    if (uid == server->who->unmapped_uid) {
        out->lacks = "its user is not mapped into the user namespace of this member, or cannot be "
                     "told from such users; it has to log in, or this member needs etcd-user";
        return false;
    }
    out->forbidden = !server->opt->allow_other && uid != 0 && uid != server->who->own_uid;
    out->lacks = out->forbidden
                     ? "other users need the option allow_other, or a name in .etcd-users"
                     : "out of memory";
    return !out->forbidden;
}

static void connects_locally(struct api_server *server, int fd, struct caller *out)
{
    struct ucred peer;
    socklen_t size = 0;
    gid_t *groups;

    snprintf(out->from, sizeof out->from, "a client of the Unix socket");
    out->lacks = "the kernel does not tell its user and groups";
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) ||
        (getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, NULL, &size) && errno != ERANGE))
        return;
    snprintf(out->from, sizeof out->from, "process %d of user %u", peer.pid, peer.uid);
    if (!lets_in(server, peer.uid, out))
        return;
    groups = malloc(size + 1);
    if (groups && !getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, groups, &size)) {
        for (size_t i = 0; i < size / sizeof *groups; i++)
            groups[i] = mapped_group(server->who, groups[i]);
        out->by_socket = identity_new(server->who, peer.uid, mapped_group(server->who, peer.gid),
                                      groups, size / sizeof *groups);
    }
    if (out->by_socket)
        out->by_socket->is.pid = peer.pid;
    free(groups);
}

void who_connects(struct api_server *server, int fd, struct caller *out)
{
    struct sockaddr_storage storage = {0};
    struct sockaddr *peer = (struct sockaddr *)&storage;
    socklen_t len = sizeof storage;
    uint32_t uid;

    if (getpeername(fd, peer, &len)) {
        snprintf(out->from, sizeof out->from, "a client");
        out->lacks = "it has closed its socket";
        return;
    }
    if (peer->sa_family == AF_UNIX) {
        connects_locally(server, fd, out);
        return;
    }
    getnameinfo(peer, len, out->address, sizeof out->address, NULL, 0, NI_NUMERICHOST);
    snprintf(out->from, sizeof out->from, "a client at %s", out->address);
    if (server->who->etcd_user)
        out->by_socket = identity_ref(server->who->etcd_user);
    else if (!who_is_loopback(peer))
        out->lacks = "it needs a password or a certificate with a name in .etcd-users, or this "
                     "member needs the setting etcd-user";
    else if (!owner_of_peer(server->who, fd, peer, &uid))
        out->lacks =
            "the kernel does not tell who owns its socket; set etcd-user to choose its user";
    else if (lets_in(server, uid, out))
        out->by_socket = identity_of_account(server, uid);
}
