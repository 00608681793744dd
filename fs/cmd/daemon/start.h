/* `quorumfs mount` and `quorumfs serve`: they check what they were given, and run a member. */
#ifndef QFS_FS_START_H
#define QFS_FS_START_H

#include "fs/cmd/base/client.h"

/* These return the exit status when the member has ended. */
int start_mount(struct client *c);
int start_serve(struct client *c);
/* `quorumfs protect`, which prepares a mount point before there is a member. */
int start_protect(struct client *c);

#endif
