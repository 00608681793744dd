/* The way to the control files of `quorumfs serve`: a Unix socket in its data directory.
 *
 * A connection has one request. The client sends "read PATH\n" or "write PATH\nTEXT", and ends its
 * side. PATH is as below .quorum. The answer is "ERRNO REASON\n", where 0 means success and the
 * reason may be empty. Behind that comes the content of a file, or the names in a directory, a line
 * for each. Writing SERVED_REMOVE to the directory of a member or lease stands for its rmdir.
 *
 * SERVED_CALL is followed by a Request of request.proto, and the content of its answer is a Reply.
 * A command with an access token sends the same bytes over TLS, and one beside a mount writes
 * its calls to .quorum/request. */
#ifndef QFS_FS_SERVED_SOCKET_H
#define QFS_FS_SERVED_SOCKET_H

#include <sys/ioctl.h>
#include <sys/un.h>

#define SERVED_SOCKET "control"
#define SERVED_REMOVE "remove"
#define SERVED_CALL "call 1\n"
/* A read-only mount allows no write(2). There this ioctl(2) sends the next `len` bytes of a call,
 * and the call may change nothing. */
#define SERVED_IOCTL_SEND(len) _IOC(_IOC_WRITE, 'Q', 1, len)
#define SERVED_TTL_LEASE "ttl-"                            /* how the leases of `put --ttl` begin */
#define SERVED_UNUSED_SINCE_RESTORE "unused-since-restore" /* a field of the file `parts` */
#define SERVED_TOKEN_STATUS \
    "token-status" /* a file that only tokens have: request/token_status.c */
/* The limits are TXN_OPS_MAX and TXN_BYTES_MAX. */
#define SERVED_TOO_LARGE \
    "a transaction may have at most 16384 changes and 64 MiB: do it in parts, such as one " \
    "subdirectory at a time"

/* A commit ends so many of those whose files it has removed. The others expire. */
enum { SERVED_TTL_LEASES_DROPPED = 64 };

enum { SERVED_IOCTL_BYTES_MAX = 8000 }; /* some architectures have only 13 bits for the length */

/* The address of the socket in an open directory. It is short, however long the path is. */
struct sockaddr_un served_address(int dir_fd);

#endif
