/* Asks `quorumfs serve` for its control files. */
#ifndef QFS_FS_CLIENT_SERVED_H
#define QFS_FS_CLIENT_SERVED_H

#include "fs/cmd/client/client.h"
#include "fs/common/served_socket.h"

/* Makes a request; `text` is NULL for a read. Returns a descriptor that has the content, or -1 with
 * errno, and perhaps with c->reason. ESRCH: no member serves the directory. */
int served_ask(struct client *c, const char *path, const char *text);

#endif
