/* address: splits HOST:PORT, and turns socket addresses into text. */
#include "replica/net/address.h"

#include <ctype.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "store/base/err.h"
#include "store/base/sockets.h"

int address_parse(const char *text, struct address *out)
{
    const char *colon = strrchr(text, ':'), *from = text;
    size_t len = colon ? (size_t)(colon - text) : 0;
    char *end;
    unsigned long port;

    if (len == 0 || !isdigit((unsigned char)colon[1]) || strlen(colon + 1) > 5)
        return QE_INVAL;
    port = strtoul(colon + 1, &end, 10);
    if (*end || port > UINT16_MAX)
        return QE_INVAL;
    if (*text == '[') {
        if (colon[-1] != ']' || len < 3)
            return QE_INVAL;
        from++;
        len -= 2;
    } else if (memchr(text, ':', len)) {
        return QE_INVAL; /* IPv6 without brackets */
    }
    if (len >= sizeof out->host || memchr(from, '/', len) || memchr(from, ' ', len))
        return QE_INVAL;
    memcpy(out->host, from, len);
    out->host[len] = '\0';
    snprintf(out->port, sizeof out->port, "%hu", (unsigned short)port);
    return 0;
}

bool address_take_next(const char **list, char *out, size_t size)
{
    const size_t len = strcspn(*list, ",");

    if (len == 0)
        return false;
    snprintf(out, size, "%.*s", (int)len, *list);
    *list += len + ((*list)[len] == ',');
    return true;
}

bool address_literal(const struct address *a, struct sockaddr_storage *out)
{
    int port = atoi(a->port);

    memset(out, 0, sizeof *out);
    return uv_ip4_addr(a->host, port, (struct sockaddr_in *)out) == 0 || uv_ip6_addr(a->host, port, (struct sockaddr_in6 *)out) == 0;
}

/* The IPv4 address in one, also where it is written as IPv6. False: there is none. */
static bool as_ip4(const struct sockaddr *sa, uint32_t *out)
{
    if (sa->sa_family == AF_INET) {
        *out = ntohl(((const struct sockaddr_in *)sa)->sin_addr.s_addr);
        return true;
    }
    if (sa->sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&((const struct sockaddr_in6 *)sa)->sin6_addr)) {
        memcpy(out, ((const struct sockaddr_in6 *)sa)->sin6_addr.s6_addr + 12, sizeof *out);
        *out = ntohl(*out);
        return true;
    }
    return false;
}

static bool host_in_digits(const char *text, char out[ADDRESS_HOST_TEXT_SIZE])
{
    char whole[ADDRESS_HOST_TEXT_SIZE + sizeof ":65535"];
    struct sockaddr_storage sa;
    struct address a;

    if (address_parse(text, &a) || !address_literal(&a, &sa) || sockets_is_loopback((struct sockaddr *)&sa))
        return false;
    address_text((struct sockaddr *)&sa, whole, sizeof whole);
    snprintf(out, ADDRESS_HOST_TEXT_SIZE, "%.*s", (int)(strrchr(whole, ':') - whole), whole);
    return true;
}

bool address_seems_translated(const char *own, const char *seen, char host[ADDRESS_HOST_TEXT_SIZE])
{
    char own_host[ADDRESS_HOST_TEXT_SIZE];

    return host_in_digits(own, own_host) && host_in_digits(seen, host) && strcmp(own_host, host) != 0;
}

bool address_is_any(const struct sockaddr *sa)
{
    uint32_t ip;

    if (as_ip4(sa, &ip))
        return ip == 0;
    return sa->sa_family == AF_INET6 && IN6_IS_ADDR_UNSPECIFIED(&((const struct sockaddr_in6 *)sa)->sin6_addr);
}

bool address_is_link_local(const struct sockaddr *sa)
{
    return sa->sa_family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&((const struct sockaddr_in6 *)sa)->sin6_addr);
}

bool address_error_is_local(int error)
{
    return error == ENETUNREACH || error == EADDRNOTAVAIL || error == EAFNOSUPPORT;
}

/* A tunnel may drop large packets in silence. Linux does not notice that by default, and else only
 * after we have given the connection up. 1220 bytes fit the smallest MTU of IPv6, which is 1280. */
void address_limit_packets(int fd, const struct sockaddr *sa)
{
    const int segment_bytes = 1220;

    if (!sockets_is_loopback(sa))
        (void)setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &segment_bytes, sizeof segment_bytes);
}

unsigned address_port(const struct sockaddr_storage *sa)
{
    return ntohs(sa->ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)sa)->sin6_port : ((const struct sockaddr_in *)sa)->sin_port);
}

void address_set_port(struct sockaddr_storage *sa, unsigned port)
{
    if (sa->ss_family == AF_INET6)
        ((struct sockaddr_in6 *)sa)->sin6_port = htons((in_port_t)port);
    else
        ((struct sockaddr_in *)sa)->sin_port = htons((in_port_t)port);
}

void address_of_peer(int fd, char out[ADDRESS_HOST_TEXT_SIZE])
{
    struct sockaddr_storage sa;
    uint32_t ip4;

    snprintf(out, ADDRESS_HOST_TEXT_SIZE, "?");
    if (getpeername(fd, (struct sockaddr *)&sa, &(socklen_t){sizeof sa}))
        return;
    if (as_ip4((struct sockaddr *)&sa, &ip4))
        uv_inet_ntop(AF_INET, &(uint32_t){htonl(ip4)}, out, ADDRESS_HOST_TEXT_SIZE);
    else
        uv_ip_name((struct sockaddr *)&sa, out, ADDRESS_HOST_TEXT_SIZE);
}

void address_text(const struct sockaddr *sa, char *out, size_t size)
{
    char ip[INET6_ADDRSTRLEN] = "?";
    uint32_t ip4;

    if (sa->sa_family == AF_INET6 && as_ip4(sa, &ip4)) {
        snprintf(out, size, "%u.%u.%u.%u:%u", ip4 >> 24, ip4 >> 16 & 255, ip4 >> 8 & 255, ip4 & 255,
                 ntohs(((const struct sockaddr_in6 *)sa)->sin6_port));
    } else if (sa->sa_family == AF_INET6) {
        const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)sa;

        uv_ip6_name(in6, ip, sizeof ip);
        snprintf(out, size, "[%s]:%u", ip, ntohs(in6->sin6_port));
    } else if (sa->sa_family == AF_INET) {
        const struct sockaddr_in *in = (const struct sockaddr_in *)sa;

        uv_ip4_name(in, ip, sizeof ip);
        snprintf(out, size, "%s:%u", ip, ntohs(in->sin_port));
    } else {
        snprintf(out, size, "?");
    }
}
