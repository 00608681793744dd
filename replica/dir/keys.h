/* keys: who a member of a closed cluster is to the others. It has an Ed25519 key that never leaves its machine, and a certificate that says
 * of which cluster and which member the key is. The certificate counts for little: what a key may do stands in the table of members
 * (net/trust.h). But other certificates vouch for it, before members that were away and do not know it yet. */
#ifndef QFS_REPLICA_KEYS_H
#define QFS_REPLICA_KEYS_H

#include <openssl/x509.h>
#include <stdint.h>

#include "store/store.h"

enum {
    KEYS_CHAIN_MAX = 16,   /* the own certificate, and those that vouch for it */
    KEYS_CLUSTER_MAX = 8,  /* how many of them are of the own cluster. The others are from before a restore */
    KEYS_SECRET_SIZE = 16, /* of an invitation */
};

struct keys {
    EVP_PKEY *key;                        /* owned */
    X509 *chain[KEYS_CHAIN_MAX];          /* owned; the own certificate first, each signed by the next one or by itself */
    unsigned n;
};

struct keys_name { /* what a certificate says */
    uint8_t cluster[STORE_CLUSTER_ID_SIZE];
    uint32_t member; /* 0: no member, or an invitation */
    int64_t rev;     /* the revision at which the key has replaced another one; 0: none, or not known */
};

/* All return 0, QE_NOMEM, QE_CRYPTO, or QE_CORRUPT for what cannot be read. keys_fini in every case. */
int keys_make(struct keys *k);                                                        /* a new key without a certificate */
int keys_of_secret(struct keys *k, const uint8_t secret[KEYS_SECRET_SIZE]);           /* the key that an invitation stands for */
/* The key with which member `id` of a list begins, from the secret that all of the list have. Each makes its own at once, for which this one
 * vouches until it stands in the table. */
int keys_of_list(struct keys *k, const void *secret, size_t len, uint32_t id);
int keys_certify(struct keys *k, const struct keys_name *name, const struct keys *by); /* a certificate for the own key. NULL: signed by itself */
X509 *keys_link(const struct keys *k, EVP_PKEY *by);                                   /* another one for the own key, by a key that is none of quorumfs; NULL: OpenSSL has failed */
int keys_read(struct keys *k, const void *text, size_t len);                          /* PEM: the key and its chain */
int keys_write(const struct keys *k, struct buf *out);
void keys_fini(struct keys *k);

/* Whether the chain still ends with a certificate that has signed itself. */
bool keys_has_first(const struct keys *k);
/* How many certificates at the beginning of the chain are of that cluster. */
unsigned keys_count_of(const struct keys *k, const uint8_t cluster[STORE_CLUSTER_ID_SIZE]);
/* How many certificates of `by` follow one that it signs for a member of that cluster. */
unsigned keys_count_kept(const struct keys *by, const uint8_t cluster[STORE_CLUSTER_ID_SIZE]);

/* A certificate for somebody else's key, and `by`'s chain behind it: DER, one after the other. */
int keys_vouch(const struct keys *by, const struct keys_name *name, EVP_PKEY *key, struct buf *out);
/* Takes such a chain for the own key. QE_CORRUPT: it is for another one. */
int keys_take(struct keys *k, const void *der, size_t len);

int keys_print(EVP_PKEY *key, uint8_t out[STORE_KEY_SIZE]); /* SHA-256 of the public key as X.509 has it */
int keys_read_name(X509 *cert, struct keys_name *out);      /* QE_CORRUPT: it is no certificate of quorumfs */

#endif
