/* Signatures by the key of this machine, which other machines of the cluster can check.
 *
 * | bytes | what |
 * | --- | --- |
 * | 4 | the id of the member or reader, little-endian |
 * | 32 | its public key; the tables have only the hash of that |
 * | 64 | Ed25519 of PURPOSE and the text | */
#include <assert.h>
#include <openssl/err.h>
#include <string.h>

#include "replica/member.h"
#include "store/base/le.h"

/* The key also signs certificates and handshakes, and none of them begins like this. */
#define PURPOSE "quorumfs signs for its owner: "
enum { KEY_AT = 4, KEY_SIZE = 32, PROOF_AT = KEY_AT + KEY_SIZE, PROOF_SIZE = 64 };
static_assert(PROOF_AT + PROOF_SIZE == REPLICA_SIGNATURE_SIZE, "the parts fill a signature");

/* With a reference. NULL: there is none yet. */
static EVP_PKEY *own_key(struct replica *r)
{
    EVP_PKEY *key;

    pthread_mutex_lock(&r->lock);
    key = r->own_key.signer;
    if (key)
        EVP_PKEY_up_ref(key);
    pthread_mutex_unlock(&r->lock);
    return key;
}

static bool add_purpose(struct store_bytes text, struct buf *out)
{
    return !buf_printf(out, PURPOSE) && !buf_append(out, text.data, text.len);
}

int replica_sign(struct replica *r, struct store_bytes text, uint8_t out[REPLICA_SIGNATURE_SIZE])
{
    EVP_PKEY *key = own_key(r);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    struct buf whole = {0};
    int err = key ? QE_NOMEM : QE_TIMEDOUT;

    le32_put(out, r->id.member_id);
    if (key && context && add_purpose(text, &whole) &&
        EVP_PKEY_get_raw_public_key(key, out + KEY_AT, &(size_t){KEY_SIZE}) == 1 &&
        EVP_DigestSignInit(context, NULL, NULL, NULL, key) == 1 &&
        EVP_DigestSign(context, out + PROOF_AT, &(size_t){PROOF_SIZE}, whole.data, whole.len) == 1)
        err = 0;
    else if (key && ERR_peek_error())
        err = replica_openssl_error();
    buf_fini(&whole);
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    return err;
}

static bool is_own(struct replica *r, const EVP_PKEY *key)
{
    EVP_PKEY *own = own_key(r);
    const bool same = own && EVP_PKEY_eq(own, key) == 1;

    EVP_PKEY_free(own);
    return same;
}

static bool is_trusted(struct replica *r, struct store_reader *reader, uint32_t id, EVP_PKEY *key)
{
    uint8_t print[STORE_KEY_SIZE];
    struct store_fleet_row signer, own;
    const unsigned limits = STORE_INVITE_READ_ONLY | STORE_INVITE_CONFINED;
    struct member_row member;

    if (id == r->id.member_id)
        return is_own(r, key);
    if (keys_print(key, print))
        return false;
    if (member_table_get(&r->members, id, &member))
        return member.has_key && !memcmp(member.key, print, sizeof print);
    return r->id.is_reader && !store_fleet_get(reader, id, &signer) &&
           !store_fleet_get(reader, r->id.member_id, &own) &&
           !memcmp(signer.key, print, sizeof print) &&
           (!(signer.kind & limits) || own.kind & STORE_INVITE_READ_ONLY);
}

bool replica_trusts(struct replica *r, struct store_reader *reader, struct store_bytes text,
                    const uint8_t signature[REPLICA_SIGNATURE_SIZE])
{
    EVP_PKEY *key =
        EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, signature + KEY_AT, KEY_SIZE);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    struct buf whole = {0};
    const bool good =
        key && context && is_trusted(r, reader, le32_get(signature), key) &&
        add_purpose(text, &whole) && EVP_DigestVerifyInit(context, NULL, NULL, NULL, key) == 1 &&
        EVP_DigestVerify(context, signature + PROOF_AT, PROOF_SIZE, whole.data, whole.len) == 1;

    buf_fini(&whole);
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return good;
}
