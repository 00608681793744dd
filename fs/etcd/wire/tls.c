/* TLS, by OpenSSL. It reads and writes memory, not the socket: conn.c does that, once a turn.
 *
 * The files of the certificates are read again when they change, so that a renewal needs no
 * restart. They are also read every ten seconds, so that `health` tells when they end. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/etcd/wire/wire_parts.h"
#include "fs/etcd/base/workers.h"
#include "fs/etcd/wire/revoked.h"
#include "store/base/log.h"

enum { RECORD_MAX = 16 << 10, LOOK_MS = 1000, LOOKS_PER_READ = 10, N_FILES = 4 };

struct stamp { /* tells whether a file has changed */
    int64_t ino, size, s, ns;
};

struct tls_server {
    struct api_server *api;
    SSL_CTX *context;
    BIO_METHOD *method;
    struct replica_certificate certificate; /* of `context` */
    struct api_timer timer;
    /* The job's, while it is looking. A worker reads the files, since they may be on a mount. */
    struct api_job job;
    struct stamp stamps[N_FILES];
    unsigned n_looks; /* since the files have changed */
    bool is_outdated; /* `context` is not what the files have */
    SSL_CTX *renewed;
    struct replica_certificate read; /* of `renewed` */
    struct buf why;
};

struct tls_session {
    SSL *ssl;
    const uint8_t *in; /* what has come, and is not decrypted yet */
    size_t in_len;
    struct buf *out; /* gets the records that are written */
    bool established, shut;
};

/* ---- Certificates ---- */

static int choose_protocol(SSL *ssl, const unsigned char **out, unsigned char *out_len,
                           const unsigned char *offered, unsigned len, void *data)
{
    static const unsigned char ours[] = "\x02h2\x08http/1.1";

    (void)ssl, (void)data;
    if (!len || SSL_select_next_proto((unsigned char **)out, out_len, ours, sizeof ours - 1,
                                      offered, len) != OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_NOACK;
    return SSL_TLSEXT_ERR_OK;
}

static const char *failure(void)
{
    const unsigned long err = ERR_peek_error();
    const char *text =
        ERR_SYSTEM_ERROR(err) ? strerror(ERR_GET_REASON(err)) : ERR_reason_error_string(err);

    return text ? text : "unknown error";
}

/* NULL with a sentence. Any thread. */
static SSL_CTX *make_context(const struct fs_options *opt, struct replica_certificate *certificate,
                             struct buf *why)
{
    const struct replica_tls files = {opt->etcd_ca, opt->etcd_cert, opt->etcd_key};
    struct buf fault = {0};
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());

    if (!context) {
        buf_printf(why, "cannot serve https: %s", qfs_strerror(replica_openssl_error()));
        return NULL;
    }
    ERR_clear_error();
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    /* Without resumed sessions each connection shows its certificate. */
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_alpn_select_cb(context, choose_protocol, NULL);
    if (*opt->etcd_ca)
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                           revoked_verify);
    if (replica_tls_use(&files, context, certificate, &fault))
        buf_printf(why, "cannot use etcd-cert, etcd-key or etcd-ca: %s", buf_cstr(&fault));
    else if (!*opt->etcd_crl || revoked_read(opt->etcd_crl, context, why))
        return context;
    buf_fini(&fault);
    SSL_CTX_free(context);
    return NULL;
}

static bool files_changed(struct tls_server *server)
{
    const struct fs_options *opt = server->api->opt;
    const char *const paths[N_FILES] = {opt->etcd_cert, opt->etcd_key, opt->etcd_ca, opt->etcd_crl};
    bool changed = false;

    for (size_t i = 0; i < N_FILES; i++) {
        struct stamp now = {0};
        struct stat st;

        if (*paths[i] && !stat(paths[i], &st))
            now = (struct stamp){(int64_t)st.st_ino, st.st_size, st.st_ctim.tv_sec,
                                 st.st_ctim.tv_nsec};
        changed |= memcmp(&now, &server->stamps[i], sizeof now) != 0;
        server->stamps[i] = now;
    }
    return changed;
}

static void look_at_files(struct api_job *job, struct store_reader *reader)
{
    struct tls_server *server = API_OWNER(job, struct tls_server, job);

    (void)reader;
    if (files_changed(server)) {
        server->is_outdated = true;
        server->n_looks = 0;
    }
    /* The files are written one after the other, so a failure counts from the second look on. */
    if (server->n_looks++ % LOOKS_PER_READ > (server->is_outdated ? 1 : 0))
        return;
    server->renewed = make_context(server->api->opt, &server->read, &server->why);
    if (server->renewed && server->is_outdated && !server->read.has_begun) {
        buf_printf(&server->why, "%s", server->read.warning);
        SSL_CTX_free(server->renewed);
        server->renewed = NULL;
    }
}

static void looked(struct api_job *job)
{
    struct tls_server *server = API_OWNER(job, struct tls_server, job);
    struct replica_certificate *own = &server->certificate;

    if (server->renewed) {
        SSL_CTX_free(server->context);
        server->context = server->renewed;
        if (server->is_outdated)
            log_info("etcd", "uses the new certificates");
        if (*server->read.warning && (server->is_outdated || !*own->warning))
            log_warn("etcd", "%s", server->read.warning);
        *own = server->read;
        server->is_outdated = false;
    } else if (server->why.len && server->n_looks > 1) {
        snprintf(own->warning, sizeof own->warning, "%s", buf_cstr(&server->why));
        if (server->n_looks == 2)
            log_warn("etcd", "etcd's API keeps the old certificates: %s", buf_cstr(&server->why));
    }
    server->renewed = NULL;
    buf_fini(&server->why);
    replica_tell_certificate(server->api->replica, own);
    api_timer_start(server->api->loop, &server->timer, LOOK_MS);
}

static void look(struct api_timer *timer)
{
    struct tls_server *server = API_OWNER(timer, struct tls_server, timer);

    if (!atomic_load(&server->api->closing))
        workers_add(server->api->passwords, &server->job);
}

void tls_server_start(struct tls_server *server)
{
    if (!server)
        return;
    if (*server->certificate.warning)
        log_warn("etcd", "%s", server->certificate.warning);
    replica_tell_certificate(server->api->replica, &server->certificate);
    server->timer.fire = look;
    api_timer_start(server->api->loop, &server->timer, LOOK_MS);
}

/* ---- Memory in place of a socket ---- */

static int memory_read(BIO *bio, char *to, size_t max, size_t *n)
{
    struct tls_session *tls = BIO_get_data(bio);

    BIO_clear_retry_flags(bio);
    *n = tls->in_len < max ? tls->in_len : max;
    if (!*n) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(to, tls->in, *n);
    tls->in += *n;
    tls->in_len -= *n;
    return 1;
}

static int memory_write(BIO *bio, const char *data, size_t len, size_t *n)
{
    struct tls_session *tls = BIO_get_data(bio);

    *n = buf_append(tls->out, data, len) ? 0 : len;
    return *n == len;
}

static long memory_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio, (void)number, (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

int tls_server_open(struct api_wire *wire, const char *url, struct buf *why)
{
    struct tls_server *server;

    if (!*wire->server->opt->etcd_cert) {
        buf_printf(why, "\"%s\" has https, but etcd-cert is not set: set etcd-cert and etcd-key",
                   url);
        return QE_INVAL;
    }
    server = wire->tls = calloc(1, sizeof *server);
    if (!server)
        return QE_NOMEM;
    server->api = wire->server;
    server->job = (struct api_job){.run = look_at_files, .done = looked};
    server->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "memory of a connection");
    if (!server->method)
        return QE_NOMEM;
    BIO_meth_set_read_ex(server->method, memory_read);
    BIO_meth_set_write_ex(server->method, memory_write);
    BIO_meth_set_ctrl(server->method, memory_control);
    files_changed(server);
    server->context = make_context(wire->server->opt, &server->certificate, why);
    return server->context ? 0 : QE_INVAL;
}

void tls_server_close(struct tls_server *server)
{
    if (!server)
        return;
    api_timer_stop(server->api->loop, &server->timer);
    SSL_CTX_free(server->context);
    BIO_meth_free(server->method);
    free(server);
}

/* ---- Connections ---- */

bool tls_begin(struct wire_conn *conn)
{
    struct tls_server *server = conn->wire->tls;
    struct tls_session *tls = conn->tls = calloc(1, sizeof *tls);
    BIO *bio;

    if (!tls)
        return false;
    tls->ssl = SSL_new(server->context);
    bio = tls->ssl ? BIO_new(server->method) : NULL;
    if (!bio)
        return false;
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls->ssl, bio, bio);
    SSL_set_accept_state(tls->ssl);
    return true;
}

void tls_end(struct wire_conn *conn)
{
    if (conn->tls)
        SSL_free(conn->tls->ssl);
    free(conn->tls);
}

/* False: the certificate has a common name that cannot be read. */
static bool take_common_name(struct wire_conn *conn)
{
    const X509 *certificate = SSL_get0_peer_certificate(conn->tls->ssl);
    const X509_NAME *subject = certificate ? X509_get_subject_name(certificate) : NULL;
    unsigned char *name = NULL;
    int last = -1, len;

    for (int i = -1; subject && (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;)
        last = i;
    if (last < 0)
        return true;
    len = ASN1_STRING_to_UTF8(&name, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
    if (len > 0 && !memchr(name, 0, (size_t)len))
        conn->caller.common_name = strndup((const char *)name, (size_t)len);
    OPENSSL_free(name);
    return !len || conn->caller.common_name;
}

static void fail(struct wire_conn *conn, int err)
{
    const long verdict = SSL_get_verify_result(conn->tls->ssl);

    if (err != SSL_ERROR_ZERO_RETURN) {
        api_complain(conn->wire->server, "refused %s: TLS: %s", conn->caller.from,
                     verdict == X509_V_OK ? failure() : X509_verify_cert_error_string(verdict));
        conn->wire->stats.refused_total++;
    }
    conn->tls->shut = true;
    conn->ending = true; /* the alert is written first */
    conn_touch(conn);
}

void tls_received(struct wire_conn *conn, const uint8_t *data, size_t len)
{
    struct tls_session *tls = conn->tls;
    uint8_t plain[RECORD_MAX];
    size_t n;

    tls->in = data;
    tls->in_len = len;
    tls->out = &conn->pending;
    while (!conn->dead && !conn->ending) {
        ERR_clear_error();
        if (!SSL_read_ex(tls->ssl, plain, sizeof plain, &n)) {
            const int err = SSL_get_error(tls->ssl, 0);

            if (err != SSL_ERROR_WANT_READ)
                fail(conn, err);
            break;
        }
        if (!tls->established && !take_common_name(conn))
            conn_kill(conn);
        tls->established = true;
        conn_received(conn, plain, n);
    }
    tls->in_len = 0;
    if (conn->pending.len)
        conn_touch(conn);
}

bool tls_seal(struct wire_conn *conn, const struct buf *plain, bool last, struct buf *out)
{
    struct tls_session *tls = conn->tls;
    size_t n;

    tls->out = out;
    if (plain->len && !SSL_write_ex(tls->ssl, plain->data, plain->len, &n))
        return false;
    if (last && !tls->shut)
        SSL_shutdown(tls->ssl);
    tls->shut |= last;
    return true;
}
