#include "fs/etcd/wire/revoked.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <string.h>

/* Frees the list. */
static bool add_list(SSL_CTX *context, X509_CRL *list)
{
    const bool added = list && X509_STORE_add_crl(SSL_CTX_get_cert_store(context), list);

    X509_CRL_free(list);
    return added;
}

/* False: the file has no list, or a damaged one. */
static bool add_lists(SSL_CTX *context, FILE *file)
{
    size_t n = 0;

    ERR_clear_error();
    while (add_list(context, PEM_read_X509_CRL(file, NULL, NULL, NULL)))
        n++;
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
        return false;
    return n || (!fseek(file, 0, SEEK_SET) && add_list(context, d2i_X509_CRL_fp(file, NULL)));
}

bool revoked_read(const char *path, SSL_CTX *context, struct buf *why)
{
    FILE *file = fopen(path, "re");
    bool is_read;

    if (!file) {
        buf_printf(why, "cannot use etcd-crl: cannot read \"%s\": %s", path, strerror(errno));
        return false;
    }
    is_read = add_lists(context, file);
    fclose(file);
    ERR_clear_error();
    if (!is_read)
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
