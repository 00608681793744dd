/* tls: TLS 1.3 as a machine that takes and gives bytes; wire.c has the socket. Both sides show a certificate. Which ones are good is not
 * decided here: trust.h does it with what tls_chain tells. */
#ifndef QFS_REPLICA_TLS_H
#define QFS_REPLICA_TLS_H

#include "replica/net/address.h"
#include "replica/net/pki.h"
#include "replica/net/trust.h"
#include "store/base/buf.h"

struct tls_side; /* who we are: a key with its chain */
struct tls;      /* one connection */

int tls_side_new(const struct keys *k, const struct pki *p, struct tls_side **out); /* 0, QE_NOMEM or QE_CRYPTO; copies. `p` may be NULL */
void tls_side_free(struct tls_side *s);                        /* connections live on; NULL is fine */

int tls_new(const struct tls_side *s, bool server, struct tls **out);
/* A client that offers `protocol` by ALPN, and sends the host of `server` as the server name, unless that is in digits. */
int tls_new_client(const struct tls_side *s, const struct address *server, const char *protocol, struct tls **out);
void tls_accept_protocol(struct tls *t, const char *protocol); /* for a server, before it is fed; borrowed for its life */
bool tls_has_protocol(const struct tls *t);                    /* both sides have agreed on one */

enum { TLS_RECORD_MAX = 5 + 16384 };
enum tls_offer { TLS_OFFERS_NOT, TLS_OFFERS, TLS_OFFER_INCOMPLETE };
/* Whether a connection that begins with these bytes is that of tls_new_client with `protocol`. It costs no handshake. */
enum tls_offer tls_find_offer(const uint8_t *bytes, size_t len, const char *protocol);

/* For a client whose side was made with `k` NULL, before it is fed. It has sent its first message by then, so the server works meanwhile. */
int tls_use_keys(struct tls *t, const struct keys *k, const struct pki *p);
void tls_free(struct tls *t);
void tls_be_lean(struct tls *t); /* it is one of thousands, so it keeps next to no buffer */

/* Bytes from the other side. `why` gets a text for QE_CORRUPT. */
int tls_feed(struct tls *t, const void *data, size_t len, const char **why);
bool tls_is_up(const struct tls *t); /* the handshake is over */
/* What the other side has said: how much was written to `at`; 0: no more now. Negative: QE_CORRUPT. */
long tls_read(struct tls *t, void *at, size_t len);
int tls_write(struct tls *t, const void *data, size_t len); /* 0, QE_CRYPTO */
int tls_take(struct tls *t, struct buf *out);               /* appends what is to be sent */

/* The certificates of the other side, checked against each other: how many. */
size_t tls_chain(const struct tls *t, struct trust_cert out[KEYS_CHAIN_MAX]);
size_t tls_shown(const struct tls *t, X509 *out[PKI_SHOWN_MAX]); /* the same as they are, and those of an authority; borrowed */
EVP_PKEY *tls_peer_key(const struct tls *t); /* borrowed; NULL: there is none */
/* Bytes that both ends of this connection know, and no others (RFC 9266). */
bool tls_binding(const struct tls *t, uint8_t *out, size_t len);

#endif
