/* The texts that a machine with a token has in its file. Both are base32, with a CRC-32C at the
 * end. Numbers are little-endian.
 *
 *   qfm1  the members: the cluster's id (16 bytes) and the next id of a member (4). Then for each
 *         member its id (4), the SHA-256 of its key (32), the length of its address (2), the
 * address. qfp1  the token: its secret (16), the length of its name (1), the name, and then the
 * members.
 *
 *   qfv1  the lasting address of a token. It follows qfp1 without a break.
 *
 * Any thread. */
#ifndef QFS_REPLICA_TOKENS_ACCESS_TOKEN_H
#define QFS_REPLICA_TOKENS_ACCESS_TOKEN_H

#include "replica/tokens/rules.h"

enum { TOKEN_SECRET_SIZE = 16 };

struct token_members {
    uint8_t cluster[STORE_CLUSTER_ID_SIZE];
    uint32_t next, n;
    struct token_member {
        uint32_t id;
        uint8_t key[STORE_KEY_SIZE];
        char address[STORE_ADDRESS_MAX + 1];
    } list[STORE_MEMBERS_MAX];
};

struct access_token {
    char name[TOKEN_NAME_MAX + 1];
    uint8_t secret[TOKEN_SECRET_SIZE];
    struct token_members members;
    char via[STORE_ADDRESS_MAX + 1]; /* "": it has none */
};

/* These append a text. 0 or QE_NOMEM. */
int token_members_put(const struct token_members *m, struct buf *out);
int access_token_put(const struct access_token *token, struct buf *out);

bool token_members_take(const char *text, struct token_members *out);
/* Reads a file with one qfp1, and perhaps a qfm1 that replaces its members. Comments and blanks do
 * no harm, nor do breaks within a text. QE_INVAL with a sentence that quotes nothing. */
int access_token_take(const char *file, struct access_token *out, struct buf *why);

/* Gives the token a secret by chance. `key` gets what its file in the tree has to say. */
int access_token_make_secret(struct access_token *token, uint8_t key[STORE_KEY_SIZE]);
/* What members need to show that they are of its cluster. It does not give the secret away. */
int token_proof_of(const struct access_token *token, uint8_t out[STORE_KEY_SIZE]);
void access_token_forget(struct access_token *token);

#endif
