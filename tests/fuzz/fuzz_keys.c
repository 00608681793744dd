/* What is read of somebody who is not known yet: the certificates that he shows, and, from people, the line of an invitation and member.pem.
 * A random input hardly begins with a certificate, so it says how to change a good one: 1 which (with 0x80: the rest is taken as it is),
 * then 2 where, 1 what. Nobody is let in with a key that was not let in before the change. */
#include <stdlib.h>
#include <string.h>

#include "replica/join/invite.h"
#include "replica/net/pki.h"
#include "replica/net/trust.h"
#include "tests/fuzz/fuzz.h"

enum { MEMBER, RENEWED, GUEST, PEM, LINE, KINDS };

static struct keys old, new, invitation, guest;
static struct buf good[KINDS];
static uint8_t known[4][STORE_KEY_SIZE]; /* of these */

static void must(int err)
{
    if (err)
        abort();
}

static void put_chain(const struct keys *k, struct buf *out)
{
    for (unsigned i = 0; i < k->n; i++) {
        uint8_t *der = NULL;
        int len = i2d_X509(k->chain[i], &der);

        must(len <= 0 || buf_append(out, der, (size_t)len));
        OPENSSL_free(der);
    }
}

static void prepare(void)
{
    static const struct keys_name member = {.cluster = "fuzz", .member = 1}, nobody = {.member = 0};
    static const uint8_t secret[KEYS_SECRET_SIZE] = "fuzz";
    const struct replica_invite host = {.address = "host1:7400"};
    struct keys *all[] = {&old, &new, &invitation, &guest};
    uint8_t id[STORE_KEY_SIZE];

    must(keys_of_list(&old, secret, sizeof secret, 1) || keys_of_list(&new, secret, sizeof secret, 2) || keys_of_list(&guest, secret, sizeof secret, 3) ||
         keys_of_secret(&invitation, secret));
    must(keys_certify(&old, &member, NULL) || keys_certify(&new, &member, &old) || keys_certify(&invitation, &nobody, NULL) ||
         keys_certify(&guest, &nobody, &invitation));
    for (size_t i = 0; i < 4; i++)
        must(keys_print(all[i]->key, known[i]));
    put_chain(&old, &good[MEMBER]);
    put_chain(&new, &good[RENEWED]);
    put_chain(&guest, &good[GUEST]);
    must(keys_write(&new, &good[PEM]) || replica_invite(&host, 1, id, &good[LINE]));
}

static void judge(X509 *const *certs, size_t n)
{
    struct trust_row row = {.id = 1};
    const struct trust_table table = {.cluster = "fuzz", .rows = &row, .n_rows = 1, .next = 2, .invitations = (const uint8_t (*)[STORE_KEY_SIZE])known[2], .n_invitations = 1};
    struct trust_cert chain[KEYS_CHAIN_MAX];
    char text[160];
    size_t read = trust_read(certs, n, chain);
    enum trust trust;

    memcpy(row.key, known[0], sizeof row.key);
    trust = trust_judge(&table, chain, read, text, sizeof text);
    if (trust < TRUST_GUEST)
        return;
    for (size_t i = 0; i < 4; i++)
        if (!memcmp(chain[0].key, known[i], STORE_KEY_SIZE))
            return;
    abort();
}

static void take_chain(const uint8_t *der, size_t len)
{
    const uint8_t *at = der, *end = der + len;
    X509 *certs[PKI_SHOWN_MAX];
    size_t n = 0;

    while (at < end && n < PKI_SHOWN_MAX && (certs[n] = d2i_X509(NULL, &at, (long)(end - at))) != NULL)
        n++;
    judge(certs, n);
    while (n)
        X509_free(certs[--n]);
}

static void take(int kind, struct buf *b)
{
    struct keys k;
    struct invite i;
    struct buf why = {0};

    if (kind == PEM) {
        (void)keys_read(&k, b->data, b->len);
        keys_fini(&k);
    } else if (kind == LINE) {
        if (invite_read(buf_cstr(b), &i, &why) && !why.len)
            abort(); /* refused without a word */
    } else {
        take_chain((const uint8_t *)buf_cstr(b), b->len);
    }
    buf_fini(&why);
}

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    (void)max;
    out[0] = (uint8_t)i;
    out[1] = (uint8_t)(40 * i);
    out[2] = 0;
    out[3] = 7;
    return i < KINDS ? 4 : 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf b = {0};
    int kind;

    if (!old.key)
        prepare();
    if (!size)
        return 0;
    kind = data[0] % 0x80 % KINDS;
    if (data[0] & 0x80)
        must(buf_append(&b, data + 1, size - 1));
    else
        must(buf_append(&b, good[kind].data, good[kind].len));
    for (size_t i = 1; !(data[0] & 0x80) && i + 3 <= size; i += 3)
        b.data[(size_t)(data[i] | data[i + 1] << 8) % b.len] = data[i + 2];
    take(kind, &b);
    buf_fini(&b);
    return 0;
}
