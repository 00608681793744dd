/* The names below a token's paths, in order. A slash sorts before any other byte, so all that is
 * below a directory follows it at once. Members and followers both keep such lists. */
#ifndef QFS_REPLICA_TOKENS_LISTING_H
#define QFS_REPLICA_TOKENS_LISTING_H

#include <stddef.h>
#include <stdint.h>

#include "replica/common/origin.h"

struct path_entry {
    char *path; /* owned; from the root of the tree */
    uint32_t mode, uid, gid;
    uint64_t size, hash;   /* of the content; a directory has 0 */
    uint8_t *content;      /* owned; NULL: it is not here. A link always has it */
    int64_t unfinished_ns; /* as in struct replica_version, by this machine's clock */
    struct origin origin;  /* likewise */
    union {
        struct { /* on a member */
            uint64_t ino;
            int64_t version;     /* store_attr.content */
            int64_t changed_rev; /* at which it last differed */
        };
        struct {                     /* on a follower */
            bool is_way;             /* a directory above the token's paths */
            bool is_wanted;          /* its content is to be fetched */
            bool was_finished_later; /* as in struct replica_version */
            const void *details;     /* the caller's */
        };
    };
};

struct path_listing {
    struct path_entry *list; /* owned */
    size_t n, cap;
};

int listing_order(const char *a, const char *b);
bool path_entries_differ(const struct path_entry *a, const struct path_entry *b);
void path_entry_fini(struct path_entry *e);
uint64_t listing_hash(const void *content, size_t len);
/* `unfinished_ns` travels as an age. Both keep a 0, and make none. */
uint64_t listing_age_ms(int64_t began_ns);
int64_t listing_began_ns(uint64_t age_ms);

struct path_entry *path_listing_find(const struct path_listing *l, const char *path); /* or NULL */
/* Appends an entry with a copy of the path and the content. NULL: there is no memory. */
struct path_entry *path_listing_add(struct path_listing *l, const struct path_entry *e);
/* Like path_listing_add, but keeps the order, and replaces an entry with the same path. */
struct path_entry *path_listing_put(struct path_listing *l, const struct path_entry *e);
void path_listing_remove(struct path_listing *l, struct path_entry *e);
void path_listing_fini(struct path_listing *l);

#endif
