/* A set of the ranges that watchers have, in which those with a given key are found quickly. */
#ifndef QFS_FS_ETCD_KEYS_INTERESTS_H
#define QFS_FS_ETCD_KEYS_INTERESTS_H

#include "fs/etcd/keys/range_tree.h"
#include "fs/common/hash.h"

struct run {             /* a stretch of the log of events */
    int64_t first, last; /* positions */
};

struct interest {
    struct store_range range;
    /* In the set of the current watchers. */
    struct watcher *watchers; /* a list; empty only while it is touched */
    bool touched;             /* by the revision that is being read */
    struct interest *next_touched;
    /* In the set of a round. */
    struct run *runs; /* owned. They have all events of the range, and perhaps others */
    size_t n_runs, cap_runs;
    int64_t last_event; /* the round's count of events when it found the last one of the range */
    /* The rest is the set's own. */
    struct range_node node; /* of one with an end */
    UT_hash_handle hh;      /* by `bytes` */
    uint8_t bytes[];        /* the key; with an end also the end, and the key's length */
};

struct interests {                  /* all zeros: it is empty */
    struct interest *keys, *ranges; /* tables of those without an end, and with one */
    struct range_node *range_tree;  /* has the same as `ranges` */
};

/* Finds the interest of a range, or adds one that is all zeros. NULL: out of memory. */
struct interest *interests_get(struct interests *set, const struct store_range *range);
void interests_remove(struct interests *set, struct interest *interest);
void interests_clear(struct interests *set);
struct interest *interests_any(const struct interests *set); /* NULL: it is empty */

/* Calls `found` for each interest that has the key, and returns their number. */
typedef void (*interest_found_cb)(void *data, struct interest *interest);
size_t interests_find(const struct interests *set, struct store_bytes key, interest_found_cb found,
                      void *data);

#endif
