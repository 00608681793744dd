/* `quorumfs init`: makes the data directory of a member. Called before there is any thread. */
#ifndef QFS_FS_INIT_H
#define QFS_FS_INIT_H

#include "fs/cmd/base/client.h"

/* Makes a cluster of one with the loaded options, and says so on stdout. 0 or QE_* with a
 * sentence. */
int init_cluster(const struct fs_options *o, struct buf *why);
/* Refuses a safety setting that would have no effect on a new machine: QE_INVAL with a sentence. */
int init_check_safety(const struct fs_options *o, struct buf *why);
/* The whole command. Returns the exit status. */
int init_run(struct client *c);

/* The two words of `join` and of `restore` go in either order. 0 or an exit status. */
int init_arrange_join(struct client *c);
int init_arrange_restore(struct client *c);

#endif
