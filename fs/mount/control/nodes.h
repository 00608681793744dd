/* Node numbers for views whose nodes have no number by nature, like a path or an inode at a
 * revision. Each node has a key, which is any bytes. Its number is a hash of the key, so it stays
 * the same when the kernel forgets the node and looks it up again. If two keys have the same hash,
 * the later node gets the next free number.
 *
 * FUSE loop only, except for nodes_number. */
#ifndef QFS_FS_CONTROL_NODES_H
#define QFS_FS_CONTROL_NODES_H


#include "fs/mount/fs.h"
#include "fs/common/hash.h"

struct view_node {
    uint64_t number;  /* hash key */
    uint64_t nlookup; /* the kernel's lookup count */
    size_t key_len;
    UT_hash_handle hh;
    char key[];
};

struct view_nodes {
    struct view_node *by_number;
};

/* The number of a key, unless another key has it already. Greater than VIEW_ROOT. Any thread. */
uint64_t nodes_number(const void *key, size_t len);
struct view_node *nodes_find(const struct view_nodes *t, fuse_ino_t node); /* NULL: unknown, or the root of the view */
/* Finds or makes the node of a key. NULL: out of memory. */
struct view_node *nodes_for(struct view_nodes *t, const void *key, size_t len);
void nodes_fini(struct view_nodes *t);
void nodes_forget(struct view_nodes *t, fuse_ino_t node, uint64_t nlookup);
/* Replies to LOOKUP with the node of the key, and counts the lookup. Fills in e->ino and st_ino;
 * the caller has filled in the rest. */
void nodes_reply_entry(fuse_req_t req, struct view_nodes *t, enum fs_view view, const void *key, size_t len, struct fuse_entry_param *e);

#endif
