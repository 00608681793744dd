/* Asks a member without a mount: `quorumfs serve` by its socket, or any member with an access
 * token. */
#ifndef QFS_FS_CLIENT_SERVED_H
#define QFS_FS_CLIENT_SERVED_H

#include "fs/cmd/client/client.h"
#include "fs/common/request.pb-c.h"
#include "fs/common/served_socket.h"

/* Makes a request; `text` is NULL for a read. Returns a descriptor that has the content, or -1 with
 * errno, and perhaps with c->reason. ESRCH: no member serves the directory. */
int served_ask(struct client *c, const char *path, const char *text);

/* These return 0 or an errno, and set c->reason and c->outage. A failure of the token is explained
 * in c->why. */

/* Writes a control file to an empty file. It needs a token. */
int served_download(struct client *c, const char *path, int to);
/* The caller frees the reply. With `was_sent`, the request is not repeated, and that says whether a
 * member may have got it. */
int served_call(struct client *c, const Qfr__Request *request, Qfr__Reply **reply, bool *was_sent);

/* Whether the errno says nothing about the request, so that another try may work. */
bool served_is_outage(int error);

#endif
