/* A set of ranges of keys, in which those that have a given key are found quickly.
 *
 * It is a treap, ordered by the first key of each range. Each node knows the highest end below it,
 * so a search skips the subtrees that end before the key. */
#ifndef QFS_FS_ETCD_KEYS_RANGE_TREE_H
#define QFS_FS_ETCD_KEYS_RANGE_TREE_H

#include "store/keys.h"

struct range_node {
    const struct store_range *range; /* borrowed; it has an end */
    /* The rest is the tree's own. */
    struct range_node *child[2];
    struct store_bytes highest_end;
    long priority;
};

/* Both return the new root. An empty tree is NULL. */
struct range_node *range_tree_add(struct range_node *root, struct range_node *node);
struct range_node *range_tree_remove(struct range_node *root, struct range_node *node);

/* Calls `found` for each range that has the key, and returns their number. */
typedef void (*range_found_cb)(void *data, struct range_node *node);
size_t range_tree_find(struct range_node *root, struct store_bytes key, range_found_cb found,
                       void *data);

#endif
