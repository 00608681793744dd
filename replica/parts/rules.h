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
    PART_SECRETS_MAX = 8,        /* the present one, and those that are in their grace period */
    PART_REQUEST_MAX = 80 << 20, /* 64 MiB of changes, and the names that were compared */
    PART_UNTIL_SIZE = sizeof "2026-12-31T23:59:59Z",
};

enum part_right { PART_READ, PART_WRITE, PART_HISTORY, PART_PUBLISH, PART_BACKUP, PART_RIGHTS };

#define PART_BACKUP_PATH "all"
/* 0.5.0 takes a line that begins so for a comment. So a follower's token works there too. */
#define PART_EXTENSION "#!"

struct part_secret {
    uint8_t key[STORE_KEY_SIZE];   /* part_key_of */
    uint8_t proof[STORE_KEY_SIZE]; /* part_proof_of */
    bool has_proof;
    int64_t until_s; /* of an earlier one */
};

struct part_rules {
    struct part_secret secrets[PART_SECRETS_MAX]; /* the present one comes first */
    size_t n_secrets;
    int64_t until_s;   /* 0: the line does not end */
    int64_t since;     /* no older revision is shown */
    bool has_syntax_2; /* a path may have quotes, and a line a comment; else all is a name */
    char via[STORE_ADDRESS_MAX + 1]; /* for the next rotation; "" */
    size_t n;
    struct part_rule {
        enum part_right right;
        char *path; /* owned */
    } * list;       /* owned */
};

/* The one check of rights. It goes by the text alone. */
bool part_allows(const struct part_rules *rules, enum part_right right, const char *path);
/* Whether it has the right for the path, or for something below it. */
bool part_concerns(const struct part_rules *rules, enum part_right right, const char *path);
/* Whether `read` also shows revisions that were published with --now. Tokens of 0.5.0 gain no
 * right. */
static inline bool part_shows_hurried(const struct part_rules *rules)
{
    return rules->has_syntax_2;
}
/* The earlier of two expiries, of which 0 means never. */
static inline int64_t part_earlier(int64_t a_s, int64_t b_s)
{
    return !a_s || (b_s && b_s < a_s) ? b_s : a_s;
}
/* Whether it is time to warn of that expiry. */
static inline bool part_expires_soon(int64_t until_s, int64_t now_s)
{
    return until_s && until_s - now_s < INT64_C(14) * 86400;
}
bool part_rule_gives(const struct part_rule *rule, enum part_right right);
const char *part_right_word(enum part_right right); /* in the file */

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
/* The SHA-256 of a proof and of the secret of one connection. 0 or an error of OpenSSL. */
int part_prove(const uint8_t proof[STORE_KEY_SIZE], const uint8_t binding[STORE_KEY_SIZE],
               uint8_t out[STORE_KEY_SIZE]);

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
