/* Turns OpenSSL's queue of errors into one of ours. */
#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "replica/replica.h"
#include "store/base/err.h"

/* The oldest error is the cause, and later ones are those of its callers. Its detail names the
 * algorithm that no provider has. */
int replica_openssl_error(void)
{
    const char *detail = "";
    const unsigned long code = ERR_peek_error_data(&detail, NULL);
    const char *reason =
        ERR_SYSTEM_ERROR(code) ? strerror(ERR_GET_REASON(code)) : ERR_reason_error_string(code);
    char text[QFS_CRYPTO_TEXT];

    snprintf(text, sizeof text, "%s%s%.120s (OpenSSL%s)", reason ? reason : "no reason is given",
             *detail ? ": " : "", detail,
             EVP_default_properties_is_fips_enabled(NULL) ? " in FIPS mode" : "");
    ERR_clear_error();
    return qfs_crypto_error(text);
}
