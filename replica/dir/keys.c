#include "replica/dir/keys.h"

#include <assert.h>
#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "replica/replica.h"
#include "store/base/err.h"
#include "store/base/hex.h"
#include "store/base/le.h"

enum { SEED_SIZE = 32, PUBLIC_SIZE = 32, TITLE_SIZE = 64 };

void keys_fini(struct keys *k)
{
    EVP_PKEY_free(k->key);
    for (unsigned i = 0; i < k->n; i++)
        X509_free(k->chain[i]);
    *k = (struct keys){.key = NULL};
}

int keys_make(struct keys *k)
{
    *k = (struct keys){.key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519")};
    return k->key ? 0 : replica_openssl_error();
}

/* The key whose seed is the hash of `what`, a number and a secret. */
static int derive(struct keys *k, const char *what, uint32_t id, const void *secret, size_t len)
{
    uint8_t number[4], seed[SEED_SIZE];
    EVP_MD_CTX *hash = EVP_MD_CTX_new();

    *k = (struct keys){.key = NULL};
    le32_put(number, id);
    if (hash && EVP_DigestInit_ex2(hash, EVP_sha256(), NULL) && EVP_DigestUpdate(hash, what, strlen(what)) && EVP_DigestUpdate(hash, number, id ? sizeof number : 0) &&
        EVP_DigestUpdate(hash, secret, len) && EVP_DigestFinal_ex(hash, seed, NULL))
        k->key = EVP_PKEY_new_raw_private_key_ex(NULL, "ED25519", NULL, seed, sizeof seed);
    EVP_MD_CTX_free(hash);
    OPENSSL_cleanse(seed, sizeof seed);
    return k->key ? 0 : replica_openssl_error();
}

int keys_of_secret(struct keys *k, const uint8_t secret[KEYS_SECRET_SIZE])
{
    return derive(k, "quorumfs invitation", 0, secret, KEYS_SECRET_SIZE);
}

int keys_of_list(struct keys *k, const void *secret, size_t len, uint32_t id)
{
    return derive(k, "quorumfs list", id, secret, len);
}

/* Puts the public half of an Ed25519 key into `to`, as RFC 8410 says. X509_set_pubkey and i2d_PUBKEY do the same, but first set up
 * all encoders of OpenSSL, which takes longer than the arithmetic of a handshake. */
static bool set_public(X509_PUBKEY *to, EVP_PKEY *key)
{
    size_t len = PUBLIC_SIZE;
    uint8_t *raw = OPENSSL_malloc(len);

    if (raw && EVP_PKEY_get_raw_public_key(key, raw, &len) == 1 && X509_PUBKEY_set0_param(to, OBJ_nid2obj(NID_ED25519), V_ASN1_UNDEF, NULL, raw, (int)len))
        return true;
    OPENSSL_free(raw);
    return false;
}

/* The length of `der`, or not above 0. A stranger may show any kind of key. */
static int encode_public(EVP_PKEY *key, uint8_t **der)
{
    X509_PUBKEY *public;
    int len;

    if (!key || !EVP_PKEY_is_a(key, "ED25519"))
        return i2d_PUBKEY(key, der);
    public = X509_PUBKEY_new();
    len = public && set_public(public, key) ? i2d_X509_PUBKEY(public, der) : 0;
    X509_PUBKEY_free(public);
    return len;
}

int keys_print(EVP_PKEY *key, uint8_t out[STORE_KEY_SIZE])
{
    uint8_t *der = NULL;
    int len = encode_public(key, &der);
    bool ok = len > 0 && EVP_Digest(der, (size_t)len, out, NULL, EVP_sha256(), NULL) == 1;

    OPENSSL_free(der);
    return ok ? 0 : replica_openssl_error();
}

/* ---- Certificates -------------------------------------------------------------------------------------------------------- */

static const char title_begin[] = "quorumfs ";

static void title_of(const struct keys_name *name, char out[TITLE_SIZE])
{
    char cluster[HEX_SIZE(sizeof name->cluster)];

    hex_put(name->cluster, sizeof name->cluster, cluster);
    snprintf(out, TITLE_SIZE, "%s%s %" PRIu32, title_begin, cluster, name->member);
}

int keys_read_name(X509 *cert, struct keys_name *out)
{
    enum { CLUSTER_AT = sizeof title_begin - 1 };
    char title[TITLE_SIZE] = "", again[TITLE_SIZE];
    int64_t serial;

    X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, title, sizeof title);
    *out = (struct keys_name){.member = 0};
    if (strlen(title) < CLUSTER_AT || !hex_take(title + CLUSTER_AT, out->cluster, sizeof out->cluster))
        return QE_CORRUPT;
    out->member = (uint32_t)strtoul(title + CLUSTER_AT + 2 * sizeof out->cluster, NULL, 10);
    if (ASN1_INTEGER_get_int64(&serial, X509_get0_serialNumber(cert)) && serial > 0)
        out->rev = serial - 1;
    title_of(out, again);
    return strcmp(title, again) ? QE_CORRUPT : 0;
}

/* Dates mean nothing: a key ends with its row in the table of members, and no clock is asked. */
static X509 *certificate(const struct keys_name *name, EVP_PKEY *key, EVP_PKEY *signer)
{
    char title[TITLE_SIZE];
    X509 *cert = X509_new(), *parsed = NULL;
    X509_NAME *subject = cert ? X509_get_subject_name(cert) : NULL;

    title_of(name, title);
    if (cert && X509_set_version(cert, X509_VERSION_3) && ASN1_INTEGER_set_int64(X509_get_serialNumber(cert), name->rev + 1) &&
        ASN1_TIME_set_string_X509(X509_getm_notBefore(cert), "20000101000000Z") && ASN1_TIME_set_string_X509(X509_getm_notAfter(cert), "99991231235959Z") &&
        X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, (const uint8_t *)title, -1, -1, 0) && X509_set_issuer_name(cert, subject) &&
        (EVP_PKEY_is_a(key, "ED25519") ? set_public(X509_get_X509_PUBKEY(cert), key) : X509_set_pubkey(cert, key)) && X509_sign(cert, signer, NULL))
        parsed = X509_dup(cert); /* only parsing gives it a key that OpenSSL can use */
    X509_free(cert);
    return parsed;
}

static void drop_chain(struct keys *k)
{
    while (k->n)
        X509_free(k->chain[--k->n]);
}

bool keys_has_first(const struct keys *k)
{
    const bool has_first = k->n && X509_verify(k->chain[k->n - 1], X509_get0_pubkey(k->chain[k->n - 1])) == 1;

    ERR_clear_error();
    return has_first;
}

unsigned keys_count_of(const struct keys *k, const uint8_t cluster[STORE_CLUSTER_ID_SIZE])
{
    struct keys_name name;
    unsigned n = 0;

    while (n < k->n && !keys_read_name(k->chain[n], &name) && !memcmp(name.cluster, cluster, sizeof name.cluster))
        n++;
    return n;
}

unsigned keys_count_kept(const struct keys *by, const uint8_t cluster[STORE_CLUSTER_ID_SIZE])
{
    return keys_count_of(by, cluster) >= KEYS_CLUSTER_MAX ? KEYS_CLUSTER_MAX - 1 : MIN(by->n, KEYS_CHAIN_MAX - 1);
}

int keys_certify(struct keys *k, const struct keys_name *name, const struct keys *by)
{
    const unsigned n_kept = by ? keys_count_kept(by, name->cluster) : 0;
    X509 *own = certificate(name, k->key, by ? by->key : k->key);

    if (!own)
        return replica_openssl_error();
    drop_chain(k);
    k->chain[k->n++] = own;
    for (unsigned i = 0; i < n_kept; i++) {
        X509_up_ref(by->chain[i]);
        k->chain[k->n++] = by->chain[i];
    }
    return 0;
}

X509 *keys_link(const struct keys *k, EVP_PKEY *by)
{
    struct keys_name name;

    assert(k->n);
    return keys_read_name(k->chain[0], &name) ? NULL : certificate(&name, k->key, by);
}

static int put_der(X509 *cert, struct buf *out)
{
    uint8_t *der = NULL;
    int len = i2d_X509(cert, &der), err = len > 0 ? buf_append(out, der, (size_t)len) : replica_openssl_error();

    OPENSSL_free(der);
    return err;
}

int keys_vouch(const struct keys *by, const struct keys_name *name, EVP_PKEY *key, struct buf *out)
{
    const unsigned n_kept = keys_count_kept(by, name->cluster);
    X509 *cert = certificate(name, key, by->key);
    int err = cert ? put_der(cert, out) : replica_openssl_error();

    for (unsigned i = 0; !err && i < n_kept; i++)
        err = put_der(by->chain[i], out);
    X509_free(cert);
    return err;
}

int keys_take(struct keys *k, const void *der, size_t len)
{
    const uint8_t *at = der, *end = at + len;
    uint8_t own[STORE_KEY_SIZE], theirs[STORE_KEY_SIZE];

    drop_chain(k);
    while (at < end && k->n < KEYS_CHAIN_MAX) {
        X509 *cert = d2i_X509(NULL, &at, (long)(end - at));

        if (!cert)
            return QE_CORRUPT;
        k->chain[k->n++] = cert;
    }
    if (at != end || k->n == 0 || keys_print(k->key, own) || keys_print(X509_get0_pubkey(k->chain[0]), theirs))
        return QE_CORRUPT;
    return memcmp(own, theirs, sizeof own) ? QE_CORRUPT : 0;
}

/* ---- As text (PEM) -------------------------------------------------------------------------------------------------------- */

/* An OpenSSL without Ed25519 cannot read an intact key either. */
static int why_unreadable(void)
{
    struct keys trial;
    const int err = keys_make(&trial);

    keys_fini(&trial);
    return err ? err : QE_CORRUPT;
}

int keys_read(struct keys *k, const void *text, size_t len)
{
    BIO *in = BIO_new_mem_buf(text, (int)len);
    X509 *cert;
    bool is_whole;

    *k = (struct keys){.key = NULL};
    if (!in)
        return replica_openssl_error();
    k->key = PEM_read_bio_PrivateKey(in, NULL, NULL, NULL);
    while (k->key && k->n < KEYS_CHAIN_MAX && (cert = PEM_read_bio_X509(in, NULL, NULL, NULL)))
        k->chain[k->n++] = cert;
    BIO_free(in);
    is_whole = k->key && k->n && X509_check_private_key(k->chain[0], k->key) == 1;
    ERR_clear_error(); /* the end of the text is one */
    return is_whole ? 0 : why_unreadable();
}

int keys_write(const struct keys *k, struct buf *out)
{
    BIO *to = BIO_new(BIO_s_secmem());
    char *text = NULL;
    long len;
    bool ok = to && PEM_write_bio_PrivateKey(to, k->key, NULL, NULL, 0, NULL, NULL);
    int err;

    for (unsigned i = 0; ok && i < k->n; i++)
        ok = PEM_write_bio_X509(to, k->chain[i]);
    len = ok ? BIO_get_mem_data(to, &text) : 0;
    err = len > 0 ? buf_append(out, text, (size_t)len) : replica_openssl_error();
    BIO_free(to);
    return err;
}
