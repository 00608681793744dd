/* What the kernel tells about the other end of a TCP connection within this machine. */
#ifndef QFS_BASE_SOCKETS_H
#define QFS_BASE_SOCKETS_H

#include <stdint.h>
#include <sys/socket.h>

bool sockets_is_loopback(const struct sockaddr *address); /* of IPv4 or IPv6 */

/* Finds the user whose socket has made the connection that `fd` has accepted. False: that socket is
 * closed, or on another machine, or the kernel lacks CONFIG_INET_DIAG. */
bool sockets_caller_uid(int fd, uint32_t *uid);
/* The same for the user who listens where `fd` has connected. */
bool sockets_listener_uid(int fd, uint32_t *uid);

/* The ids under which all users and groups show that are not mapped into this user namespace.
 * UINT32_MAX: all are mapped. */
uint32_t sockets_unmapped_uid(void);
uint32_t sockets_unmapped_gid(void);

#endif
