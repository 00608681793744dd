/* init: what making the directory of a new cluster and of a joining member share. */
#ifndef QFS_REPLICA_INIT_H
#define QFS_REPLICA_INIT_H

#include "replica/dir/dir.h"
#include "replica/dir/keys.h"

int init_random(void *out, size_t len); /* QE_IO */
int init_save_keys(const struct dir *d, const char *comment, const struct keys *k, struct buf *why); /* DIR/member.pem; the comment is whole lines */
/* DIR/raft with libraft's log and the identity. `initial`: entry 1 is the configuration that it
 * names; NULL: no entries, and `term`. A reader gets only the identity. */
int init_raft(const struct dir *d, const struct dir_identity *id, const struct store_initial *initial, uint64_t term, struct buf *why);

#endif
