/* The setting etcd-crl: certificates that their authority has revoked.
 *
 * As in etcd, the file is trusted as it is. The signature and the dates of a list are not checked,
 * and an authority needs no list. So a list that has expired locks nobody else out. */
#ifndef QFS_FS_ETCD_WIRE_REVOKED_H
#define QFS_FS_ETCD_WIRE_REVOKED_H

#include <openssl/ssl.h>

#include "store/base/buf.h"

/* Adds the lists of a file to `context`: any number in PEM, or one in DER. False with a sentence.
 */
bool revoked_read(const char *path, SSL_CTX *context, struct buf *why);
/* The callback for SSL_CTX_set_verify. It refuses a chain in which a certificate is revoked. */
int revoked_verify(int is_good, X509_STORE_CTX *check);

#endif
