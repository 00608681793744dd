#include "store/base/sockets.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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

bool sockets_is_loopback(const struct sockaddr *address)
{
    const struct endpoint end = endpoint_of(address);

    if (end.family == AF_INET)
        return ntohl(end.address[0]) >> 24 == IN_LOOPBACKNET;
    return !memcmp(end.address, &in6addr_loopback, sizeof end.address);
}

/* Asks the kernel for the socket at `at` that gets packets from `from`. It answers inside send. */
static bool find_socket(struct endpoint at, struct endpoint from, struct inet_diag_msg *out)
{
    struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 body;
    } ask = {{sizeof ask, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 0, 0},
             {.sdiag_family = at.family,
              .sdiag_protocol = IPPROTO_TCP,
              .id = {.idiag_sport = at.port,
                     .idiag_dport = from.port,
                     .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}}};
    struct {
        struct nlmsghdr head;
        struct inet_diag_msg body;
    } answer = {0};
    struct sockaddr_nl sender = {0};
    const int diag =
        socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    ssize_t n = -1;

    if (diag < 0)
        return false;
    memcpy(ask.body.id.idiag_src, at.address, sizeof at.address);
    memcpy(ask.body.id.idiag_dst, from.address, sizeof from.address);
    if (send(diag, &ask, sizeof ask, 0) == sizeof ask)
        n = recvfrom(diag, &answer, sizeof answer, 0, (struct sockaddr *)&sender,
                     &(socklen_t){sizeof sender});
    close(diag);
    *out = answer.body;
    return n == sizeof answer && sender.nl_pid == 0 &&
           answer.head.nlmsg_type == SOCK_DIAG_BY_FAMILY;
}

/* Finds the owner of the other end, which is in the state TCP_ESTABLISHED or TCP_LISTEN. Only a
 * socket with an inode counts: one that was closed, or not accepted yet, shows uid 0. */
static bool find_owner(int fd, uint8_t state, uint32_t *uid)
{
    struct sockaddr_storage own = {0}, other = {0};
    struct inet_diag_msg found;
    struct endpoint from;

    if (getsockname(fd, (struct sockaddr *)&own, &(socklen_t){sizeof own}) ||
        getpeername(fd, (struct sockaddr *)&other, &(socklen_t){sizeof other}))
        return false;
    from = endpoint_of((struct sockaddr *)&own);
    if (state == TCP_LISTEN)
        from.port = 0; /* no connection has that port, so the listener is found */
    if (!find_socket(endpoint_of((struct sockaddr *)&other), from, &found) ||
        found.idiag_state != state || !found.idiag_inode)
        return false;
    *uid = found.idiag_uid;
    return true;
}

bool sockets_caller_uid(int fd, uint32_t *uid)
{
    return find_owner(fd, TCP_ESTABLISHED, uid);
}

bool sockets_listener_uid(int fd, uint32_t *uid)
{
    return find_owner(fd, TCP_LISTEN, uid);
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

uint32_t sockets_unmapped_uid(void)
{
    return unmapped_id("/proc/self/uid_map", "/proc/sys/kernel/overflowuid");
}

uint32_t sockets_unmapped_gid(void)
{
    return unmapped_id("/proc/self/gid_map", "/proc/sys/kernel/overflowgid");
}
