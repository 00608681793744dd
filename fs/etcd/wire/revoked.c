#include "fs/etcd/wire/revoked.h"

#include <ctype.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FILE_MAX = 64 << 20, DER_SEQUENCE = 0x30 };
static const char BEGIN[] = "-----BEGIN X509 CRL-----", END[] = "-----END X509 CRL-----";
static const char LABEL[] = "X509 CRL-"; /* outside a block it is left of a damaged one */
static const char TITLE[] =
    "Certificate Revocation List (CRL):"; /* of a list that is shown as text */

/* Frees the list. */
static bool add_list(SSL_CTX *context, X509_CRL *list)
{
    const bool added = list && X509_STORE_add_crl(SSL_CTX_get_cert_store(context), list);

    X509_CRL_free(list);
    return added;
}

static bool begins_with(const uint8_t *at, const uint8_t *end, const char *text)
{
    return (size_t)(end - at) >= strlen(text) && !memcmp(at, text, strlen(text));
}

/* NULL also if more follows the list. */
static X509_CRL *only_list(const uint8_t *der, int len)
{
    const uint8_t *behind = der;
    X509_CRL *list = d2i_X509_CRL(NULL, &behind, len);

    if (behind == der + len)
        return list;
    X509_CRL_free(list);
    return NULL;
}

/* Takes the block that begins at `*at`. Its lines may be indented, and end in any way. */
static X509_CRL *take_pem(const uint8_t **at, const uint8_t *end)
{
    const uint8_t *body = *at + strlen(BEGIN);
    const uint8_t *stop = memchr(body, '-', (size_t)(end - body));
    uint8_t *der = stop && begins_with(stop, end, END) ? malloc((size_t)(stop - body) + 1) : NULL;
    EVP_ENCODE_CTX *decoder = der ? EVP_ENCODE_CTX_new() : NULL;
    X509_CRL *list = NULL;
    int len = 0, rest = 0;

    if (decoder) {
        EVP_DecodeInit(decoder);
        if (EVP_DecodeUpdate(decoder, der, &len, body, (int)(stop - body)) >= 0 &&
            EVP_DecodeFinal(decoder, der + len, &rest) == 1)
            list = only_list(der, len + rest);
        *at = stop + strlen(END);
    }
    EVP_ENCODE_CTX_free(decoder);
    free(der);
    return list;
}

/* OpenSSL's own readers pass over what they do not know, and a lost list lets a client in. Here
 * only text may stand between the lists. False: there is no list, or a damaged one. */
static bool add_lists(SSL_CTX *context, const uint8_t *at, const uint8_t *end)
{
    size_t n = 0, n_titles = 0;

    while (at < end) {
        const uint8_t *behind = at;
        const bool is_pem = begins_with(at, end, BEGIN);
        X509_CRL *list = is_pem                ? take_pem(&behind, end)
                         : *at == DER_SEQUENCE ? d2i_X509_CRL(NULL, &behind, end - at)
                                               : NULL;

        if (list || is_pem) {
            if (!add_list(context, list))
                return false;
            at = behind;
            n++;
        } else if ((*at < ' ' && !isspace(*at)) || begins_with(at, end, LABEL)) {
            return false;
        } else {
            n_titles += begins_with(at++, end, TITLE);
        }
    }
    return n > 0 && n >= n_titles;
}

/* 0 or an errno. */
static int read_file(const char *path, struct buf *out)
{
    FILE *file = fopen(path, "re");
    uint8_t piece[BUFSIZ];
    int error = file ? 0 : errno;

    while (!error && !feof(file)) {
        const size_t n = fread(piece, 1, sizeof piece, file);

        error = ferror(file)                ? errno
                : out->len > FILE_MAX       ? EFBIG
                : buf_append(out, piece, n) ? ENOMEM
                                            : 0;
    }
    if (file)
        fclose(file);
    return error;
}

bool revoked_read(const char *path, SSL_CTX *context, struct buf *why)
{
    struct buf text = {0};
    const int error = read_file(path, &text);
    const bool is_read = !error && text.len && add_lists(context, text.data, text.data + text.len);

    buf_fini(&text);
    ERR_clear_error();
    if (error)
        buf_printf(why, "cannot use etcd-crl: cannot read \"%s\": %s", path, strerror(error));
    else if (!is_read)
        buf_printf(why, "cannot use etcd-crl: \"%s\" has no revocation list, or a damaged one",
                   path);
    return is_read;
}

int revoked_verify(int is_good, X509_STORE_CTX *check)
{
    X509 *certificate = X509_STORE_CTX_get_current_cert(check);
    const STACK_OF(X509_OBJECT) *known = X509_STORE_get0_objects(X509_STORE_CTX_get0_store(check));

    for (int i = 0; is_good && i < sk_X509_OBJECT_num(known); i++) {
        X509_CRL *list = X509_OBJECT_get0_X509_CRL(sk_X509_OBJECT_value(known, i));

        if (list && X509_CRL_get0_by_cert(list, NULL, certificate) == 1) {
            X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REVOKED);
            is_good = 0;
        }
    }
    return is_good;
}
