/* pki: certificates of an authority that the user already has, for the machines of the members. They come on top of the rules of trust.h and
 * replace none: the authority alone can neither bring a member in nor pretend to be one.
 *
 * Behind the certificates of its own key (keys.h) such a member shows
 *
 *   the link         a certificate for its own key, signed with the machine's key
 *   the machine's    tls-cert, for the name by which the others reach it
 *   more             those between that one and the authority
 *
 * Members without tls-ca do not look at them. */
#ifndef QFS_REPLICA_PKI_H
#define QFS_REPLICA_PKI_H

#include <time.h>

#include "replica/dir/keys.h"
#include "replica/replica.h"

enum {
    PKI_CHAIN_MAX = 5,                                 /* the machine's certificate, and those above it */
    PKI_SHOWN_MAX = KEYS_CHAIN_MAX + 1 + PKI_CHAIN_MAX, /* all that a member shows, with the link */
};

struct pki;

/* QE_INVAL with a sentence that names the file. *out is NULL if no file is named. */
int pki_read(const struct replica_tls *files, struct pki **out, struct buf *why);
void pki_free(struct pki *p); /* NULL is fine */
bool pki_same(const struct pki *a, const struct pki *b); /* both were read from the same bytes; NULLs are the same */
bool pki_asks(const struct pki *p); /* others have to show a certificate */

/* What to show behind the certificates of `k`: the link, and the chain. Owned by the caller; *n is 0 if there is nothing.
 * After a failure, OpenSSL's queue has the cause. */
int pki_shown(const struct pki *p, const struct keys *k, X509 *out[1 + PKI_CHAIN_MAX], size_t *n);

/* Whether what the other side shows is good, for `host` unless that is NULL. `text` gets a sentence about the other side if not. */
bool pki_judge(const struct pki *p, X509 *const *shown, size_t n, const char *host, char *text, size_t size);

/* The own certificate and those above it: up to the authority if tls-ca has that, else those of
 * tls-cert. Times are in seconds since 1970. */
struct pki_dates {
    size_t n; /* 0: there is no own certificate */
    struct { int64_t from, until; char subject[64]; } chain[PKI_CHAIN_MAX + 3]; /* tls-ca may have some more */
    const char *fault; /* why tls-ca does not accept them, dates aside; NULL: it does, or there is none */
};
void pki_dates(const struct pki *p, struct pki_dates *out);
int64_t pki_first_end(const struct pki_dates *d); /* 0: there is no certificate */
/* Writes a sentence if a certificate has not begun, has ended, or ends soon. `path` is the file of the first one. */
void pki_say_dates(const struct pki_dates *d, const char *path, char *text, size_t size);

#endif
