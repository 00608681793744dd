#include "replica/tokens/access_token.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <string.h>

#include "replica/dir/keys.h"
#include "replica/join/base32.h"
#include "replica/join/init.h"
#include "store/base/crc32c.h"
#include "store/base/le.h"

#define TOKEN "qfp1"
#define MEMBERS "qfm1"
#define VIA "qfv1"

enum {
    PREFIX_LEN = 4,
    MEMBER_HEAD = 4 + STORE_KEY_SIZE + 2,
    BYTES_MAX = TOKEN_SECRET_SIZE + 1 + TOKEN_NAME_MAX + STORE_CLUSTER_ID_SIZE + 4 +
                STORE_MEMBERS_MAX * (MEMBER_HEAD + STORE_ADDRESS_MAX) + 4,
};

static_assert((int)TOKEN_SECRET_SIZE == (int)KEYS_SECRET_SIZE, "keys_of_secret takes it");

/* ---- Writing ---- */

struct bytes {
    uint8_t data[BYTES_MAX];
    size_t len, at;
};

static uint8_t *extend(struct bytes *b, size_t len)
{
    b->len += len;
    invariant(b->len <= BYTES_MAX);
    return b->data + b->len - len;
}

static void put_members(struct bytes *b, const struct token_members *m)
{
    memcpy(extend(b, sizeof m->cluster), m->cluster, sizeof m->cluster);
    le32_put(extend(b, 4), m->next);
    for (const struct token_member *x = m->list; x < m->list + m->n; x++) {
        const size_t len = strlen(x->address);

        le32_put(extend(b, 4), x->id);
        memcpy(extend(b, sizeof x->key), x->key, sizeof x->key);
        *extend(b, 1) = (uint8_t)len;
        *extend(b, 1) = (uint8_t)(len >> 8);
        memcpy(extend(b, len), x->address, len);
    }
}

static int put_text(const char *prefix, struct bytes *b, struct buf *out)
{
    const uint32_t crc = crc32c(0, b->data, b->len);
    int err = buf_printf(out, "%s", prefix);

    le32_put(extend(b, 4), crc);
    if (!err)
        err = base32_put(b->data, b->len, out);
    OPENSSL_cleanse(b->data, b->len);
    return err;
}

int token_members_put(const struct token_members *m, struct buf *out)
{
    struct bytes b = {.len = 0};

    put_members(&b, m);
    return put_text(MEMBERS, &b, out);
}

int access_token_put(const struct access_token *token, struct buf *out)
{
    const size_t len = strlen(token->name);
    struct bytes b = {.len = 0};
    int err;

    memcpy(extend(&b, sizeof token->secret), token->secret, sizeof token->secret);
    *extend(&b, 1) = (uint8_t)len;
    memcpy(extend(&b, len), token->name, len);
    put_members(&b, &token->members);
    err = put_text(TOKEN, &b, out);
    b.len = 0;
    memcpy(extend(&b, strlen(token->via)), token->via, strlen(token->via));
    return err || !b.len ? err : put_text(VIA, &b, out);
}

/* ---- Reading ---- */

static bool take(struct bytes *b, void *out, size_t len)
{
    if (len > b->len - b->at)
        return false;
    memcpy(out, b->data + b->at, len);
    b->at += len;
    return true;
}

static bool take_string(struct bytes *b, char *out, size_t len, size_t max)
{
    if (len > max || !take(b, out, len))
        return false;
    out[len] = 0;
    return true;
}

static bool take_members(struct bytes *b, struct token_members *m)
{
    uint8_t head[MEMBER_HEAD];

    if (!take(b, m->cluster, sizeof m->cluster) || !take(b, head, 4))
        return false;
    m->next = le32_get(head);
    for (m->n = 0; b->at < b->len; m->n++) {
        struct token_member *x = &m->list[m->n];

        if (m->n == STORE_MEMBERS_MAX || !take(b, head, sizeof head) ||
            !take_string(b, x->address, head[MEMBER_HEAD - 2] | (size_t)head[MEMBER_HEAD - 1] << 8,
                         STORE_ADDRESS_MAX) ||
            !store_address_ok(x->address))
            return false;
        x->id = le32_get(head);
        memcpy(x->key, head + 4, sizeof x->key);
    }
    return m->n > 0;
}

static bool take_text(const char *text, struct bytes *b)
{
    b->at = 0;
    b->len = base32_take(text, b->data, sizeof b->data);
    if (b->len < 4)
        return false;
    b->len -= 4;
    return crc32c(0, b->data, b->len) == le32_get(b->data + b->len);
}

bool token_members_take(const char *text, struct token_members *out)
{
    struct bytes b;

    return !strncmp(text, MEMBERS, PREFIX_LEN) && take_text(text + PREFIX_LEN, &b) &&
           take_members(&b, out);
}

static bool take_token(const char *text, struct access_token *out)
{
    struct bytes b;
    uint8_t len;
    const bool is_whole = take_text(text + PREFIX_LEN, &b) &&
                          take(&b, out->secret, sizeof out->secret) && take(&b, &len, 1) &&
                          take_string(&b, out->name, len, TOKEN_NAME_MAX) &&
                          token_name_ok(out->name) && take_members(&b, &out->members);

    OPENSSL_cleanse(&b, sizeof b);
    return is_whole;
}

static bool take_via(const char *text, struct access_token *out)
{
    struct bytes b;

    *out->via = 0;
    return !*text ||
           (take_text(text + PREFIX_LEN, &b) &&
            take_string(&b, out->via, b.len, STORE_ADDRESS_MAX) && store_address_ok(out->via));
}

/* Sorts the letters and digits of a file into its texts. The digit 1 is only in a prefix.
 * Of several lists of members the last counts. False: there is something else, or a second token.
 */
static bool sort_out(const char *file, struct buf *token, struct buf *members, struct buf *via)
{
    struct buf *to = NULL;

    for (const char *p = file; *p; p++) {
        const bool is_token = !strncmp(p, TOKEN, PREFIX_LEN);

        if (*p == '#') {
            p = strchrnul(p, '\n') - 1;
            continue;
        }
        if (is_token) {
            to = token->len ? NULL : token;
        } else if (!strncmp(p, MEMBERS, PREFIX_LEN)) {
            to = members;
            buf_clear(members);
        } else if (!strncmp(p, VIA, PREFIX_LEN)) {
            to = via;
        }
        if (isalnum((unsigned char)*p) && (!to || buf_append(to, p, 1)))
            return false;
    }
    return true;
}

int access_token_take(const char *file, struct access_token *out, struct buf *why)
{
    struct buf token = {0}, members = {0}, via = {0};
    const char *fault = NULL;

    if (buf_reserve(&token, strlen(file) + 1)) /* so that growing leaves no copy of the secret */
        return QE_NOMEM;
    if (!sort_out(file, &token, &members, &via))
        fault =
            "a token's file may have only one line qfp1..., lines qfm1..., and comments after #";
    else if (!token.len || !take_token(buf_cstr(&token), out) || !take_via(buf_cstr(&via), out))
        fault = "copy all of the token, from qfp1 on";
    else if (members.len && !token_members_take(buf_cstr(&members), &out->members))
        fault = "copy all of the line that \"quorumfs invite --members\" has printed, from qfm1 on";
    if (fault)
        buf_printf(why, "%s", fault);
    OPENSSL_cleanse(token.data, token.len);
    buf_fini(&token);
    buf_fini(&members);
    buf_fini(&via);
    return fault ? QE_INVAL : 0;
}

/* ---- The secret ---- */

int access_token_make_secret(struct access_token *token, uint8_t key[STORE_KEY_SIZE])
{
    uint8_t print[STORE_KEY_SIZE];
    struct keys k = {0};
    int err = init_random(token->secret, sizeof token->secret);

    if (!err)
        err = keys_of_secret(&k, token->secret);
    if (!err)
        err = keys_print(k.key, print);
    keys_fini(&k);
    return err ? err : token_key_of(token->name, print, key);
}

int token_proof_of(const struct access_token *token, uint8_t out[STORE_KEY_SIZE])
{
    uint8_t secret[STORE_KEY_SIZE] = {0};
    int err;

    memcpy(secret, token->secret, sizeof token->secret);
    err = token_key_of("/proof", secret, out);
    OPENSSL_cleanse(secret, sizeof secret);
    return err;
}

void access_token_forget(struct access_token *token)
{
    OPENSSL_cleanse(token->secret, sizeof token->secret);
}
