/* init --cluster: the list of members that a cluster begins with, and --key: the secret that they share
 * until each has a key of its own. */
#ifndef QFS_FS_LIST_H
#define QFS_FS_LIST_H

#include "fs/common/settings/opts.h"
#include "replica/replica.h"

struct member_list {
    struct store_member members[REPLICA_VOTERS_MAX];
    size_t n;
    char addresses[REPLICA_VOTERS_MAX][STORE_ADDRESS_MAX + 1]; /* of the members */
    size_t self;       /* index of this member */
    struct buf secret; /* owned; empty: an open cluster */
};

/* Fills in the list, and the id of this member. QE_INVAL with a sentence. */
int list_take(struct member_list *l, struct fs_options *o, struct buf *why);
/* Reads the file of --key. The first member of the list makes it. QE_INVAL, QE_IO with a sentence. */
int list_read_key(struct member_list *l, const struct fs_options *o, struct buf *why);
void list_fini(struct member_list *l);

#endif
