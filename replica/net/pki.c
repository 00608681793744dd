#include "replica/net/pki.h"

#include <errno.h>
#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replica/dir/dir.h"
#include "replica/net/address.h"
#include "store/base/err.h"

enum {
    FILE_MAX = 4 << 20,    /* Debian's list of all public authorities has 0.2 MB */
    CHAIN_BYTES_MAX = 8192, /* what is shown, without the keys' own: others take 16 KiB in all */
    OTHER_CHAIN_MAX = 32,  /* of a certificate that is not for the members */
    TIME_TEXT = 24,
};

static const int64_t AUTHORITY_WARN_S = 30 * 86400;

struct pki {
    X509_STORE *authorities; /* owned; NULL: others need no certificate */
    EVP_PKEY *key;           /* owned; the machine's */
    bool for_members;        /* their handshake limits the chain */
    X509 *chain[OTHER_CHAIN_MAX]; /* owned; the machine's certificate first */
    size_t n;                /* 0: there is nothing to show */
    uint8_t print[32];       /* SHA-256 of all that was read */
};

/* ---- Reading -------------------------------------------------------------------------------------------------------------- */

static int read_text(const char *path, EVP_MD_CTX *print, struct buf *out, struct buf *why)
{
    int err;

    errno = 0;
    err = dir_read_file("", path, FILE_MAX, out); /* "" and an absolute path */
    if (!err && !EVP_DigestUpdate(print, out->data, out->len))
        err = QE_NOMEM;
    if (!err && out->len >= 2 && (!memcmp(out->data, "\xFF\xFE", 2) || !memcmp(out->data, "\xFE\xFF", 2))) {
        buf_printf(why, "\"%s\" is written in UTF-16: save it as UTF-8", path);
        return QE_INVAL;
    }
    if (err)
        buf_printf(why, "cannot read \"%s\": %s", path, err == QE_RANGE ? "it has more than 4 MB" : err == QE_NOMEM || !errno ? qfs_strerror(err) : strerror(errno));
    return err ? QE_INVAL : 0;
}

static const char BEGIN[] = "-----BEGIN";

static bool begins_with(const struct buf *text, size_t at, const char *word)
{
    return text->len - at >= strlen(word) && !memcmp(text->data + at, word, strlen(word));
}

static size_t count(const struct buf *text, const char *word)
{
    size_t n = 0;

    for (size_t at = 0; at < text->len; at++)
        n += begins_with(text, at, word);
    return n;
}

/* PEM as OpenSSL wants it. It passes over a block that does not begin at the begin of a line, as
 * one that is indented, stands behind a byte order mark, or was appended to a file without a last
 * newline. Lines may end in any way; empty ones are dropped. NULL: no memory. */
static BIO *clean_pem(const struct buf *text)
{
    BIO *pem = BIO_new(BIO_s_secmem());
    bool fresh = true, ok = pem != NULL; /* fresh: at the begin of a line */

    for (size_t at = 0; ok && at < text->len; at++) {
        const uint8_t c = text->data[at];
        const bool ends = c == '\r' || c == '\n';

        if (!fresh && (ends || begins_with(text, at, BEGIN)))
            ok = BIO_write(pem, "\n", 1) == 1;
        fresh = ends || (fresh && (c == ' ' || c == '\t'));
        if (!fresh)
            ok = ok && BIO_write(pem, &c, 1) == 1;
    }
    if (ok && BIO_write(pem, "\n", 1) == 1 && BIO_set_mem_eof_return(pem, 0) == 1)
        return pem;
    BIO_free(pem);
    return NULL;
}

/* All certificates of a file, or none and an error; owned by the caller. What has no PEM is taken as DER. */
static int take_certificates(const char *path, const struct buf *text, X509 **out, size_t max, size_t *n, struct buf *why)
{
    const size_t expected = (count(text, "CERTIFICATE--") + 1) / 2; /* a block has two such lines, unless it is damaged */
    BIO *pem = expected ? clean_pem(text) : NULL;
    const uint8_t *der = text->data;
    int err = expected && !pem ? QE_NOMEM : 0;

    *n = 0;
    while (pem && *n < max && (out[*n] = PEM_read_bio_X509_AUX(pem, NULL, NULL, NULL)) != NULL)
        ++*n;
    if (!expected && text->len && (out[0] = d2i_X509(NULL, &der, (long)text->len)) != NULL)
        *n = 1;
    if (!err && *n < expected) {
        if (*n == max)
            buf_printf(why, "\"%s\" has %zu certificates, and at most %zu are allowed", path, expected, max);
        else
            buf_printf(why, "a certificate in \"%s\" is damaged: only %zu of %zu can be read", path, *n, expected);
        err = QE_INVAL;
    }
    while (err && *n)
        X509_free(out[--*n]);
    BIO_free(pem);
    ERR_clear_error(); /* the end of the text is one */
    return err;
}

static const char *openssl_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());

    ERR_clear_error();
    return reason ? reason : "out of memory";
}

static int no_password(char *out, int size, int writing, void *asked)
{
    (void)out;
    (void)size;
    (void)writing;
    *(bool *)asked = true;
    return -1;
}

static int read_authorities(struct pki *p, const char *path, EVP_MD_CTX *print, struct buf *why)
{
    enum { ALL = 4096 };
    X509 **certs = calloc(ALL, sizeof *certs);
    struct buf text = {0};
    int err = certs ? read_text(path, print, &text, why) : QE_NOMEM;
    size_t n = 0;

    if (!err)
        err = take_certificates(path, &text, certs, ALL, &n, why);
    p->authorities = err ? NULL : X509_STORE_new();
    if (!err && !p->authorities)
        err = QE_NOMEM;
    if (!err && n == 0) {
        buf_printf(why, "\"%s\" has no CA certificate (PEM, or one in DER)", path);
        err = QE_INVAL;
    }
    for (size_t i = 0; i < n; i++) {
        if (!err && !X509_STORE_add_cert(p->authorities, certs[i]))
            err = QE_NOMEM;
        X509_free(certs[i]);
    }
    free(certs);
    buf_fini(&text);
    return err;
}

static int read_key(struct pki *p, const char *path, EVP_MD_CTX *print, struct buf *why)
{
    struct buf text = {0};
    bool locked = false;
    int err = read_text(path, print, &text, why);
    BIO *pem = err || !count(&text, BEGIN) ? NULL : clean_pem(&text);
    const uint8_t *der = text.data;

    if (pem)
        p->key = PEM_read_bio_PrivateKey(pem, NULL, no_password, &locked);
    else if (!err && text.len)
        p->key = d2i_AutoPrivateKey(NULL, &der, (long)text.len);
    if (!err && !p->key && !locked && !count(&text, "ENCRYPTED") && count(&text, "PRIVATE KEY--")) {
        buf_printf(why, "\"%s\" has no private key that can be used: %s", path, qfs_strerror(replica_openssl_error()));
        err = QE_INVAL;
    } else if (!err && !p->key) {
        buf_printf(why, locked || count(&text, "ENCRYPTED") ? "the key in \"%s\" has a password: a member starts unattended, so "
                                                              "it needs a key without one" : "\"%s\" has no private key (PEM or DER)", path);
        err = QE_INVAL;
    }
    BIO_free(pem);
    if (text.data)
        OPENSSL_cleanse(text.data, text.len);
    buf_fini(&text);
    ERR_clear_error();
    return err;
}

static int read_chain(struct pki *p, const char *path, EVP_MD_CTX *print, struct buf *why)
{
    struct buf text = {0};
    int err = read_text(path, print, &text, why), bytes = 0;

    if (!err)
        err = take_certificates(path, &text, p->chain, p->for_members ? PKI_CHAIN_MAX : OTHER_CHAIN_MAX, &p->n, why);
    buf_fini(&text);
    for (size_t i = 0; i < p->n; i++)
        bytes += i2d_X509(p->chain[i], NULL);
    if (!err && p->n == 0)
        buf_printf(why, "\"%s\" has no certificate (PEM, or one in DER)", path);
    else if (p->for_members && bytes > CHAIN_BYTES_MAX)
        buf_printf(why, "the certificates in \"%s\" take %d bytes, and other members accept at most %d: leave out those of the "
                        "CA itself", path, bytes, CHAIN_BYTES_MAX);
    return err ? err : why->len ? QE_INVAL : 0;
}

/* OpenSSL shows no certificate that is below the security level of this machine. */
static int check_level(const struct pki *p, const char *path, struct buf *why)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_method());
    size_t i = 0;

    while (ctx && i < p->n && SSL_CTX_add1_chain_cert(ctx, p->chain[i]))
        i++;
    if (i < p->n)
        buf_printf(why, "OpenSSL refuses certificate %zu of \"%s\": %s", i + 1, path, openssl_reason());
    SSL_CTX_free(ctx);
    return i < p->n ? QE_INVAL : 0;
}

static int read_all(struct pki *p, const struct replica_tls *f, EVP_MD_CTX *print, struct buf *why)
{
    const char *key = f->key && *f->key ? f->key : f->cert;
    int err = f->ca && *f->ca ? read_authorities(p, f->ca, print, why) : 0;

    if (err || !key || !*key)
        return err;
    if (!f->cert || !*f->cert) {
        buf_printf(why, "tls-key = %s needs tls-cert: the certificate of that key", key);
        return QE_INVAL;
    }
    err = read_chain(p, f->cert, print, why);
    if (!err)
        err = check_level(p, f->cert, why);
    if (!err)
        err = read_key(p, key, print, why);
    if (!err && X509_check_private_key(p->chain[0], p->key) != 1) {
        buf_printf(why, "the key in \"%s\" does not belong to the first certificate in \"%s\"", key, f->cert);
        err = QE_INVAL;
    }
    ERR_clear_error();
    return err;
}

static int read_files(const struct replica_tls *files, bool for_members, struct pki **out, struct buf *why)
{
    EVP_MD_CTX *print = EVP_MD_CTX_new();
    struct pki *p = calloc(1, sizeof *p);
    int err = p && print && EVP_DigestInit_ex2(print, EVP_sha256(), NULL) ? 0 : QE_NOMEM;

    if (!err) {
        p->for_members = for_members;
        err = read_all(p, files, print, why);
    }
    if (!err && !EVP_DigestFinal_ex(print, p->print, NULL))
        err = QE_NOMEM;
    EVP_MD_CTX_free(print);
    if (err == QE_NOMEM && !why->len)
        buf_printf(why, "OpenSSL does not work here: %s", qfs_strerror(ERR_peek_error() ? replica_openssl_error() : err));
    if (err || (!p->authorities && !p->n)) {
        pki_free(p);
        p = NULL;
    }
    *out = p;
    return err;
}

int pki_read(const struct replica_tls *files, struct pki **out, struct buf *why)
{
    return read_files(files, true, out, why);
}

void pki_free(struct pki *p)
{
    if (!p)
        return;
    X509_STORE_free(p->authorities);
    EVP_PKEY_free(p->key);
    for (size_t i = 0; i < p->n; i++)
        X509_free(p->chain[i]);
    free(p);
}

bool pki_same(const struct pki *a, const struct pki *b)
{
    return a && b ? !memcmp(a->print, b->print, sizeof a->print) : a == b;
}

bool pki_asks(const struct pki *p)
{
    return p && p->authorities;
}

/* ---- The own one ---------------------------------------------------------------------------------------------------------- */

int pki_shown(const struct pki *p, const struct keys *k, X509 *out[1 + PKI_CHAIN_MAX], size_t *n)
{
    *n = 0;
    if (!p || !p->n)
        return 0;
    out[0] = keys_link(k, p->key);
    if (!out[0])
        return QE_NOMEM;
    for (size_t i = 0; i < p->n; i++) {
        X509_up_ref(p->chain[i]);
        out[i + 1] = p->chain[i];
    }
    *n = p->n + 1;
    return 0;
}

/* Also where time_t has 32 bits. */
static int64_t seconds(const ASN1_TIME *t)
{
    ASN1_TIME *epoch = ASN1_TIME_set(NULL, 0);
    int days = 0, rest = 0;

    if (epoch)
        (void)ASN1_TIME_diff(&days, &rest, epoch, t);
    ASN1_TIME_free(epoch);
    return days * INT64_C(86400) + rest;
}

static void subject_text(X509 *cert, char *out, size_t size)
{
    X509_NAME_oneline(X509_get_subject_name(cert), out, (int)size); /* which escapes all but ASCII */
}

/* The way from the own certificate to an authority of tls-ca; owned by the caller. NULL: there is none, and *fault says why. */
static STACK_OF(X509) *way_to_authority(const struct pki *p, unsigned long flags, const char **fault)
{
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    STACK_OF(X509) *more = sk_X509_new_null(), *way = NULL;

    *fault = "out of memory";
    for (size_t i = 1; more && i < p->n; i++)
        sk_X509_push(more, p->chain[i]);
    if (ctx && more && X509_STORE_CTX_init(ctx, p->authorities, p->chain[0], more)) {
        X509_STORE_CTX_set_flags(ctx, X509_V_FLAG_PARTIAL_CHAIN | flags);
        way = X509_verify_cert(ctx) == 1 ? X509_STORE_CTX_get1_chain(ctx) : NULL;
        *fault = way ? NULL : X509_verify_cert_error_string(X509_STORE_CTX_get_error(ctx));
    }
    X509_STORE_CTX_free(ctx);
    sk_X509_free(more);
    ERR_clear_error();
    return way;
}

void pki_dates(const struct pki *p, struct pki_dates *out)
{
    STACK_OF(X509) *way = NULL;
    size_t n = p ? p->n : 0;

    *out = (struct pki_dates){.n = 0};
    if (n && p->authorities) { /* first as others do it: of two certificates of one authority they take the one that is good now */
        way = way_to_authority(p, 0, &out->fault);
        if (!way)
            way = way_to_authority(p, X509_V_FLAG_NO_CHECK_TIME, &out->fault);
    }
    if (way)
        n = (size_t)sk_X509_num(way);
    for (; out->n < n && out->n < sizeof out->chain / sizeof *out->chain; out->n++) {
        X509 *cert = way ? sk_X509_value(way, (int)out->n) : p->chain[out->n];

        out->chain[out->n].from = seconds(X509_get0_notBefore(cert));
        out->chain[out->n].until = seconds(X509_get0_notAfter(cert));
        subject_text(cert, out->chain[out->n].subject, sizeof out->chain[0].subject);
    }
    sk_X509_pop_free(way, X509_free);
}

/* With a tenth of its time left, whoever renews a certificate has not done so. Those of authorities
 * last for years, and a month is enough. Returns the one that ends first among such, or -1. */
static int find_ending(const struct pki_dates *d, int64_t now)
{
    int found = -1;

    for (int i = 0; i < (int)d->n; i++) {
        int64_t tenth = (d->chain[i].until - d->chain[i].from) / 10, ahead = i > 0 && tenth > AUTHORITY_WARN_S ? AUTHORITY_WARN_S : tenth;

        if (now >= d->chain[i].until - ahead && (found < 0 || d->chain[i].until < d->chain[found].until))
            found = i;
    }
    return found;
}

void pki_say_dates(const struct pki_dates *d, const char *path, char *text, size_t size)
{
    const int64_t now = time(NULL);
    const int i = find_ending(d, now);
    char which[sizeof d->chain->subject + 160];

    for (size_t k = 0; k < d->n; k++)
        if (d->chain[k].from > now)
            snprintf(text, size, "the certificate \"%s\" is not valid yet by the clock of this machine", d->chain[k].subject);
    if (i < 0)
        return;
    if (i == 0)
        snprintf(which, sizeof which, "the certificate in \"%.100s\"", path);
    else
        snprintf(which, sizeof which, "the CA certificate \"%s\" in the chain of \"%.100s\"", d->chain[i].subject, path);
    if (now >= d->chain[i].until)
        snprintf(text, size, "%s has expired", which);
    else
        snprintf(text, size, "%s expires in %" PRId64 " hours", which, (d->chain[i].until - now) / 3600);
}

int64_t pki_first_end(const struct pki_dates *d)
{
    int64_t end = 0;

    for (size_t i = 0; i < d->n; i++)
        end = i == 0 || d->chain[i].until < end ? d->chain[i].until : end;
    return end;
}

/* ---- For other protocols -------------------------------------------------------------------------------------------------- */

/* An authority in the file counts by itself, also if another one has signed it. */
static bool use_authorities(X509_STORE *authorities, SSL_CTX *context)
{
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(authorities);
    bool ok = all && X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);

    SSL_CTX_set1_cert_store(context, authorities);
    for (int i = 0; ok && i < sk_X509_num(all); i++)
        ok = SSL_CTX_add_client_CA(context, sk_X509_value(all, i));
    sk_X509_pop_free(all, X509_free);
    return ok;
}

static bool use_all(const struct pki *p, SSL_CTX *context)
{
    bool ok = !p->n || (SSL_CTX_use_certificate(context, p->chain[0]) && SSL_CTX_use_PrivateKey(context, p->key));

    for (size_t i = 1; ok && i < p->n; i++)
        ok = SSL_CTX_add1_chain_cert(context, p->chain[i]);
    return ok && (!p->authorities || use_authorities(p->authorities, context));
}

int replica_tls_use(const struct replica_tls *files, SSL_CTX *context, struct replica_certificate *out, struct buf *why)
{
    struct pki_dates dates;
    struct pki *p;
    int err = read_files(files, false, &p, why);

    if (!err && p && !use_all(p, context)) {
        buf_printf(why, "OpenSSL refuses the certificates: %s", openssl_reason());
        err = QE_INVAL;
    }
    pki_dates(p, &dates);
    *out = (struct replica_certificate){.end_s = pki_first_end(&dates), .has_begun = true};
    for (size_t i = 0; i < dates.n; i++)
        out->has_begun = out->has_begun && dates.chain[i].from <= time(NULL);
    pki_say_dates(&dates, files->cert, out->warning, sizeof out->warning);
    pki_free(p);
    return err;
}

/* ---- Those of others ------------------------------------------------------------------------------------------------------ */

static void time_text(int64_t s, char out[TIME_TEXT])
{
    const time_t t = (time_t)s;
    struct tm tm;

    if (t != s || !gmtime_r(&t, &tm) || !strftime(out, TIME_TEXT, "%Y-%m-%d %H:%M", &tm))
        snprintf(out, TIME_TEXT, "?");
}

static void say_fault(X509_STORE_CTX *ctx, const char *host, char *text, size_t size)
{
    int err = X509_STORE_CTX_get_error(ctx);
    X509 *at = X509_STORE_CTX_get_current_cert(ctx);
    char from[TIME_TEXT], until[TIME_TEXT], now[TIME_TEXT];

    if (at && (err == X509_V_ERR_CERT_HAS_EXPIRED || err == X509_V_ERR_CERT_NOT_YET_VALID)) {
        time_text(seconds(X509_get0_notBefore(at)), from);
        time_text(seconds(X509_get0_notAfter(at)), until);
        time_text(time(NULL), now);
        snprintf(text, size, "%s is valid from %s to %s, and the clock here says %s (UTC)",
                 X509_STORE_CTX_get_error_depth(ctx) ? "a CA certificate in its chain" : "its certificate", from, until, now);
    } else if (err == X509_V_ERR_HOSTNAME_MISMATCH || err == X509_V_ERR_IP_ADDRESS_MISMATCH) {
        snprintf(text, size, "its certificate is not for \"%.80s\", where the members reach it: correct its tls-cert", host);
    } else {
        snprintf(text, size, "its certificate is not from a CA in tls-ca: %s", X509_verify_cert_error_string(err));
    }
}

/* The certificate that is asked for: for a machine, by one of the authorities, or by one below them. */
static bool ask_for(X509_VERIFY_PARAM *param, const char *host)
{
    struct address a = {.port = "1"};
    struct sockaddr_storage sa;

    X509_VERIFY_PARAM_set_flags(param, X509_V_FLAG_PARTIAL_CHAIN);
    if (!X509_VERIFY_PARAM_set_purpose(param, X509_PURPOSE_SSL_SERVER))
        return false;
    if (!host)
        return true;
    snprintf(a.host, sizeof a.host, "%s", host);
    return address_literal(&a, &sa) ? X509_VERIFY_PARAM_set1_ip_asc(param, host) : X509_VERIFY_PARAM_set1_host(param, host, 0);
}

static bool is_of_quorumfs(X509 *cert)
{
    struct keys_name name;

    return keys_read_name(cert, &name) == 0;
}

/* Whether `link` is for the key of `own`, by that of the machine. A key that cannot be read is NULL. */
static bool is_linked(X509 *link, X509 *own, X509 *machine)
{
    EVP_PKEY *key = X509_get0_pubkey(own), *again = X509_get0_pubkey(link), *by = X509_get0_pubkey(machine);

    return key && again && by && EVP_PKEY_eq(key, again) == 1 && X509_verify(link, by) == 1;
}

bool pki_judge(const struct pki *p, X509 *const *shown, size_t n, const char *host, char *text, size_t size)
{
    X509_STORE_CTX *ctx;
    STACK_OF(X509) *more;
    size_t at = 0;
    bool good;

    if (!pki_asks(p))
        return true;
    while (at < n && is_of_quorumfs(shown[at]))
        at++;
    if (at == 0 || at == n) {
        snprintf(text, size, "it shows no certificate from a CA (tls-cert), and this member asks for one (tls-ca): set tls-cert and tls-key there");
        return false;
    }
    if (!is_linked(shown[at - 1], shown[0], shown[at])) {
        ERR_clear_error();
        snprintf(text, size, "its certificate belongs to another member: check tls-cert and tls-key on that machine");
        return false;
    }
    ctx = X509_STORE_CTX_new();
    more = sk_X509_new_null();
    for (size_t i = at + 1; more && i < n; i++)
        sk_X509_push(more, shown[i]);
    good = ctx && more && X509_STORE_CTX_init(ctx, p->authorities, shown[at], more) && ask_for(X509_STORE_CTX_get0_param(ctx), host);
    if (!good)
        snprintf(text, size, "its certificate cannot be checked: out of memory");
    else if (X509_verify_cert(ctx) != 1) {
        say_fault(ctx, host, text, size);
        good = false;
    }
    X509_STORE_CTX_free(ctx);
    sk_X509_free(more);
    ERR_clear_error();
    return good;
}
