/* The file .quorum-parts/NAME: what the line of that name may do. Any thread. */
#ifndef QFS_REPLICA_PARTS_RULES_H
#define QFS_REPLICA_PARTS_RULES_H

#include "store/store.h"

enum {
    PART_NAME_MAX = STORE_LEASE_NAME_MAX,
    PART_PATHS_MAX = 64,
    PART_PATH_MAX = 4095,
    PART_NAMES_MAX = 100000, /* at and below one path */
    PART_FILE_MAX = 64 << 10,
    PART_VALUE_MAX = 4096, /* of an announced file */
    PART_TTL_MIN_MS = 3000,
    PART_TTL_MAX_MS = 86400 * 1000,
    PART_UNTIL_SIZE = sizeof "2026-12-31T23:59:59Z",
};

struct part_rules {
    uint8_t key[STORE_KEY_SIZE]; /* part_key_of */
    int64_t until_s;             /* 0: the line does not end */
    size_t n;
    struct part_rule {
        bool writes;
        char *path; /* owned */
    } * list;       /* owned */
};

bool part_name_ok(const char *name);
/* Whether it is "a/b", without an empty name, "." or "..". */
bool part_path_is_plain(const char *path);
bool part_is_within(const char *path, const char *top);
/* Appends a path as people write it in plain form, with `name` for %h unless that is NULL. The root
 * is "". Returns NULL, or what is wrong with it. */
const char *part_path_take(const char *text, const char *name, struct buf *out);
/* The same for a path that a line is to get. */
const char *part_grant_take(const char *text, const char *name, struct buf *out);

/* What the file has in place of the SHA-256 of a public key. A copy of the file is of no use under
 * another name. 0 or QE_NOMEM. */
int part_key_of(const char *name, const uint8_t print[STORE_KEY_SIZE], uint8_t out[STORE_KEY_SIZE]);
void part_until_text(int64_t time_s, char out[PART_UNTIL_SIZE]);

/* QE_INVAL with a sentence, or QE_NOMEM. part_rules_fini in every case. */
int part_rules_parse(const char *name, struct store_bytes text, struct part_rules *out,
                     struct buf *why);
/* Reads them from the tree at a revision. QE_NOENT: there is no such line. QE_INVAL with a
 * sentence: the file grants nothing. */
int part_rules_load(struct store_reader *reader, int64_t at, const char *name,
                    struct part_rules *out, struct store_attr *file, struct buf *why);
void part_rules_fini(struct part_rules *rules);

#endif
