/* The names of a part, in order. A slash sorts before any other byte, so all that is below a
 * directory follows it at once. Members and followers both keep such lists. */
#ifndef QFS_REPLICA_PARTS_LISTING_H
#define QFS_REPLICA_PARTS_LISTING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct part_entry {
    char *path; /* owned; from the root of the tree */
    uint32_t mode, uid, gid;
    uint64_t size, hash; /* of the content; a directory has 0 */
    uint8_t *content;    /* owned; NULL: it is not here. A link always has it */
    union {
        struct { /* on a member */
            uint64_t ino;
            int64_t version;     /* store_attr.content */
            int64_t changed_rev; /* at which it last differed */
        };
        struct {                 /* on a follower */
            bool is_way;         /* a directory above the part */
            bool is_wanted;      /* its content is to be fetched */
            const void *details; /* the caller's */
        };
    };
};

struct part_listing {
    struct part_entry *list; /* owned */
    size_t n, cap;
};

int part_path_order(const char *a, const char *b);
bool part_entries_differ(const struct part_entry *a, const struct part_entry *b);
void part_entry_fini(struct part_entry *e);
uint64_t part_hash(const void *content, size_t len);

struct part_entry *part_listing_find(const struct part_listing *l, const char *path); /* or NULL */
/* Appends an entry with a copy of the path and the content. NULL: there is no memory. */
struct part_entry *part_listing_add(struct part_listing *l, const struct part_entry *e);
void part_listing_fini(struct part_listing *l);

#endif
