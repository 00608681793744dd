/* The way to the control files of `quorumfs serve`: a Unix socket in its data directory.
 *
 * A connection has one request. The client sends "read PATH\n" or "write PATH\nTEXT", and ends its
 * side. PATH is as below .quorum. The answer is "ERRNO REASON\n", where 0 means success and the
 * reason may be empty. Behind that comes the content of a file, or the names in a directory, a line
 * for each. Writing SERVED_REMOVE to a member's directory stands for its rmdir. */
#ifndef QFS_FS_CLIENT_SERVED_H
#define QFS_FS_CLIENT_SERVED_H

#include <sys/un.h>

#include "fs/cmd/client/client.h"

#define SERVED_SOCKET "control"
#define SERVED_REMOVE "remove"

/* The address of the socket in an open directory. It is short, however long the path is. */
struct sockaddr_un served_address(int dir_fd);

/* Makes a request; `text` is NULL for a read. Returns a descriptor that has the content, or -1 with
 * errno, and perhaps with c->reason. ESRCH: no member serves the directory. */
int served_ask(struct client *c, const char *path, const char *text);

#endif
