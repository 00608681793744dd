/* Leases: what the files that serve .quorum/leases share. Private to fs/mount/control.
 *
 *   leases/NAME            leases.c        mkdir grants a lease, touch renews it, rmdir revokes it
 *                          leases_lookup.c finds it by its name
 *   leases/NAME/ttl        leases.c
 *   leases/NAME/remaining  leases.c
 *   leases/NAME/alive      leases_alive.c  renews the lease while a process has it open
 *   leases/NAME/keys/      leases_keys.c   the files that are attached to the lease
 *                          leases_tree.c   lists its directories
 *
 * Nodes have the id of the lease. Ids are never used again. So when a lease has ended, its nodes
 * are stale (ESTALE), even if a new lease has the same name.
 *
 * FUSE loop only, where nothing else is said. */
#ifndef QFS_FS_CONTROL_LEASES_H
#define QFS_FS_CONTROL_LEASES_H

#include "fs/mount/control/tree.h"

/* For how long the kernel may keep the attributes of directories. Without this it would ask for
 * those of every directory of a path, again and again. */
#define LEASES_DIR_ATTR_S 0.01

/* Finds a lease. 0; QE_STALE: it has ended; other QE_*. */
int leases__by_id(struct fs *fs, uint64_t id, struct store_lease *out);
/* Whether the caller may change a lease: its owner and root may. */
bool leases__is_owner(fuse_req_t req, const struct store_lease *l);

/* Calls `then`, which replies, when this member has all that was committed before this call. That
 * is at once if the cluster has no other member. */
typedef void (*leases_then_cb)(fuse_req_t req, fuse_ino_t node, const char *name);
void leases__newest(fuse_req_t req, fuse_ino_t node, const char *name, leases_then_cb then);
void leases__reply_dir(fuse_req_t req, const struct store_lease *l); /* replies to LOOKUP */

/* leases_lookup.c: replies to LOOKUP of a valid name in leases/. */
void leases__lookup_name(fuse_req_t req, const char *name);

/* leases_keys.c */
void leases__reply_keys(fuse_req_t req, uint64_t id); /* replies to LOOKUP of keys/ */
fuse_ino_t leases__keys_node(uint64_t id);            /* of keys/ */
/* The node of an inode of the store below keys/. Any thread. */
fuse_ino_t leases__key_node(uint64_t lease, uint64_t ino);

/* leases_tree.c: replies to OPENDIR of `node`, a directory below keys/. `dir` is its inode in the
 * store. */
void leases__open_tree(fuse_req_t req, uint64_t lease, uint64_t dir, fuse_ino_t node, const struct fuse_file_info *fi);

/* leases_alive.c */
void leases__reply_alive(fuse_req_t req, const struct store_lease *l); /* replies to LOOKUP */
fuse_ino_t leases__alive_node(uint64_t id);

#endif
