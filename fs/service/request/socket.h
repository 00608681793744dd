/* The control files of a member without a mount, at a socket in its data directory.
 * fs/common/served_socket.h has the protocol. */
#ifndef QFS_FS_CONTROL_SOCKET_H
#define QFS_FS_CONTROL_SOCKET_H

#include "fs/common/settings/opts.h"
#include "fs/service/txn/staging.h"
#include "replica/replica.h"

struct control_socket;

/* After the member has started. On an error `why` gets a sentence. Closing is due in each case. */
int control_socket_open(struct fs_options *opt, struct replica *replica,
                        struct staging_queue *staging, struct control_socket **out,
                        struct buf *why);
/* Before the member stops. Waits for the answers to what was submitted. NULL is fine. */
void control_socket_close(struct control_socket *s);

#endif
