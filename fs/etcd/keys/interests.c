#include "fs/etcd/keys/interests.h"

#include <stdlib.h>
#include <string.h>

#include "fs/etcd/base/loop.h"

static struct interest *interest_new(const struct store_range *range, size_t *len)
{
    const uint32_t key_len = (uint32_t)range->key.len;
    struct interest *interest;

    *len = key_len + (range->end.len ? range->end.len + sizeof key_len : 0);
    interest = calloc(1, sizeof *interest + *len);
    if (!interest)
        return NULL;
    interest->range.key = (struct store_bytes){interest->bytes, key_len};
    interest->range.end = (struct store_bytes){interest->bytes + key_len, range->end.len};
    memcpy(interest->bytes, range->key.data, key_len);
    if (range->end.len) {
        memcpy(interest->bytes + key_len, range->end.data, range->end.len);
        memcpy(interest->bytes + *len - sizeof key_len, &key_len, sizeof key_len);
    }
    return interest;
}

struct interest *interests_get(struct interests *set, const struct store_range *range)
{
    struct interest **table = range->end.len ? &set->ranges : &set->keys, *found;
    size_t len;
    struct interest *interest = interest_new(range, &len);

    if (!interest)
        return NULL;
    HASH_FIND(hh, *table, interest->bytes, len, found);
    if (!found)
        HASH_ADD_KEYPTR(hh, *table, interest->bytes, len, interest);
    if (found || !interest->hh.tbl) {
        free(interest);
        return found;
    }
    interest->node.range = &interest->range;
    if (range->end.len)
        set->range_tree = range_tree_add(set->range_tree, &interest->node);
    return interest;
}

static void interest_free(struct interest *interest)
{
    free(interest->runs);
    free(interest);
}

void interests_remove(struct interests *set, struct interest *interest)
{
    if (interest->range.end.len) {
        HASH_DEL(set->ranges, interest);
        set->range_tree = range_tree_remove(set->range_tree, &interest->node);
    } else {
        HASH_DEL(set->keys, interest);
    }
    interest_free(interest);
}

static void clear_table(struct interest **table)
{
    struct interest *interest = *table, *next;

    HASH_CLEAR(hh, *table);
    for (; interest; interest = next) {
        next = interest->hh.next;
        interest_free(interest);
    }
}

void interests_clear(struct interests *set)
{
    clear_table(&set->keys);
    clear_table(&set->ranges);
    set->range_tree = NULL;
}

struct interest *interests_any(const struct interests *set)
{
    return set->keys ? set->keys : set->ranges;
}

struct interest_search {
    interest_found_cb found;
    void *data;
};

static void range_found(void *data, struct range_node *node)
{
    const struct interest_search *finding = data;

    finding->found(finding->data, API_OWNER(node, struct interest, node));
}

size_t interests_find(const struct interests *set, struct store_bytes key, interest_found_cb found,
                      void *data)
{
    struct interest_search finding = {found, data};
    struct interest *interest;

    HASH_FIND(hh, set->keys, key.data, key.len, interest);
    if (interest)
        found(data, interest);
    return (interest != NULL) + range_tree_find(set->range_tree, key, range_found, &finding);
}
