#include "fs/etcd/keys/range_tree.h"

#include <assert.h>
#include <stdlib.h>

static bool is_endless(struct store_bytes end)
{
    return end.len == 1 && *(const char *)end.data == 0;
}

/* Whether a range with that end goes on behind `key`. */
static bool reaches_beyond(struct store_bytes end, struct store_bytes key)
{
    return is_endless(end) || store_bytes_compare(end, key) > 0;
}

static struct range_node *updated(struct range_node *node)
{
    node->highest_end = node->range->end;
    for (int side = 0; side < 2; side++) {
        const struct range_node *child = node->child[side];

        if (child && !is_endless(node->highest_end) &&
            reaches_beyond(child->highest_end, node->highest_end))
            node->highest_end = child->highest_end;
    }
    return node;
}

/* The child of `root` below which `node` belongs. Addresses order ranges that begin alike. */
static int side_of(const struct range_node *root, const struct range_node *node)
{
    const int order = store_bytes_compare(node->range->key, root->range->key);

    return order ? order > 0 : (uintptr_t)node > (uintptr_t)root;
}

struct range_node *range_tree_add(struct range_node *root, struct range_node *node)
{
    struct range_node *child;
    int side;

    assert(node->range->end.len);
    if (!root) {
        *node = (struct range_node){.range = node->range, .priority = random()};
        return updated(node);
    }
    side = side_of(root, node);
    child = root->child[side] = range_tree_add(root->child[side], node);
    if (child->priority <= root->priority)
        return updated(root);
    root->child[side] = child->child[!side];
    child->child[!side] = updated(root);
    return updated(child);
}

/* All of `low` come before all of `high`. */
static struct range_node *joined(struct range_node *low, struct range_node *high)
{
    if (!low || !high)
        return low ? low : high;
    if (low->priority > high->priority) {
        low->child[1] = joined(low->child[1], high);
        return updated(low);
    }
    high->child[0] = joined(low, high->child[0]);
    return updated(high);
}

struct range_node *range_tree_remove(struct range_node *root, struct range_node *node)
{
    int side;

    assert(root);
    if (root == node)
        return joined(node->child[0], node->child[1]);
    side = side_of(root, node);
    root->child[side] = range_tree_remove(root->child[side], node);
    return updated(root);
}

size_t range_tree_find(struct range_node *root, struct store_bytes key, range_found_cb found,
                       void *data)
{
    size_t n = 0;

    for (; root && reaches_beyond(root->highest_end, key); root = root->child[1]) {
        n += range_tree_find(root->child[0], key, found, data);
        if (store_bytes_compare(root->range->key, key) > 0)
            break;
        if (reaches_beyond(root->range->end, key)) {
            found(data, root);
            n++;
        }
    }
    return n;
}
