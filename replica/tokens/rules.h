/* The file .quorum-parts/NAME: what the token of that name may do. Any thread. */
#ifndef QFS_REPLICA_TOKENS_RULES_H
#define QFS_REPLICA_TOKENS_RULES_H

#include "store/base/paths.h"
#include "store/store.h"

enum {
    TOKEN_NAME_MAX = STORE_LEASE_NAME_MAX,
    TOKEN_PATHS_MAX = 64,
    TOKEN_PATH_MAX = 4095,
    TOKEN_NAMES_MAX = 100000, /* at and below one path */
    TOKEN_FILE_MAX = 64 << 10,
    TOKEN_VALUE_MAX = 4096, /* of an announced file */
    TOKEN_TTL_MIN_MS = 3000,
    TOKEN_TTL_MAX_MS = 86400 * 1000,
    TOKEN_GRACE_MAX_MS = 3600 * 1000, /* of a job under a lock */
    TOKEN_PLACES_MAX = 9999,          /* of lock --limit, also on a mount */
    TOKEN_SECRETS_MAX = 8,        /* the present one, and those that are in their grace period */
    TOKEN_REQUEST_MAX = 80 << 20, /* 64 MiB of changes, and the names that were compared */
    TOKEN_UNTIL_SIZE = sizeof "2026-12-31T23:59:59Z",
};

enum token_right {
    TOKEN_READ,
    TOKEN_WRITE,
    TOKEN_HISTORY,
    TOKEN_PUBLISH,
    TOKEN_LOCK, /* its path is the name of a lock */
    TOKEN_BACKUP,
    TOKEN_RIGHTS
};

#define TOKEN_BACKUP_PATH "all"
/* It begins the lines that were added to the first syntax. */
#define TOKEN_EXTENSION "#!"

struct token_secret {
    uint8_t key[STORE_KEY_SIZE];   /* token_key_of */
    uint8_t proof[STORE_KEY_SIZE]; /* token_proof_of */
    bool has_proof;
    int64_t until_s; /* of an earlier one */
};

struct token_rules {
    struct token_secret secrets[TOKEN_SECRETS_MAX]; /* the present one comes first */
    size_t n_secrets;
    int64_t until_s;   /* 0: the token does not end */
    int64_t since;     /* no older revision is shown */
    bool has_syntax_2; /* a path may have quotes, and a line a comment; else all is a name */
    char via[STORE_ADDRESS_MAX + 1]; /* for the next rotation; "" */
    size_t n;
    struct token_rule {
        enum token_right right;
        char *path; /* owned */
    } * list;       /* owned */
};

/* The one check of rights. It goes by the text alone. */
bool token_allows(const struct token_rules *rules, enum token_right right, const char *path);
/* Whether it has the right for the path, or for something below it. */
bool token_concerns(const struct token_rules *rules, enum token_right right, const char *path);
/* Whether `read` also shows revisions that were published with --now. Tokens of 0.5.0 gain no
 * right. */
static inline bool token_shows_hurried(const struct token_rules *rules)
{
    return rules->has_syntax_2;
}
/* The earlier of two expiries, of which 0 means never. */
static inline int64_t token_earlier(int64_t a_s, int64_t b_s)
{
    return !a_s || (b_s && b_s < a_s) ? b_s : a_s;
}
/* Whether it is time to warn of that expiry. */
static inline bool token_expires_soon(int64_t until_s, int64_t now_s)
{
    return until_s && until_s - now_s < INT64_C(14) * 86400;
}
bool token_rule_gives(const struct token_rule *rule, enum token_right right);
const char *token_right_word(enum token_right right); /* in the file */

bool token_name_ok(const char *name);
/* Whether it is "a/b", without an empty name, "." or "..". */
bool token_path_is_plain(const char *path);
/* Appends a path as people write it in plain form, with `name` for %h unless that is NULL. The root
 * is "". Returns NULL, or what is wrong with it. */
const char *token_path_take(const char *text, const char *name, struct buf *out);
/* The same for a path that a token is to get. */
const char *token_rule_path_take(const char *text, const char *name, struct buf *out);

/* What the file has in place of the SHA-256 of a public key. A copy of the file is of no use under
 * another name. 0 or QE_NOMEM. */
int token_key_of(const char *name, const uint8_t print[STORE_KEY_SIZE],
                 uint8_t out[STORE_KEY_SIZE]);
/* The SHA-256 of a proof and of the secret of one connection. 0 or an error of OpenSSL. */
int token_prove(const uint8_t proof[STORE_KEY_SIZE], const uint8_t binding[STORE_KEY_SIZE],
                uint8_t out[STORE_KEY_SIZE]);

void token_until_text(int64_t time_s, char out[TOKEN_UNTIL_SIZE]);

/* QE_INVAL with a sentence, or QE_NOMEM. token_rules_fini in every case. */
int token_rules_parse(const char *name, struct store_bytes text, struct token_rules *out,
                      struct buf *why);
/* Reads them from the tree at a revision. QE_NOENT: there is no such token. QE_INVAL with a
 * sentence: the file grants nothing. */
int token_rules_load(struct store_reader *reader, int64_t at, const char *name,
                     struct token_rules *out, struct store_attr *file, struct buf *why);
void token_rules_fini(struct token_rules *rules);

#endif
