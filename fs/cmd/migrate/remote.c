#include "fs/cmd/migrate/remote.h"

#include <poll.h>
#include <string.h>

#include "store/base/clock.h"
#include "store/base/units.h"

enum {
    ANSWER_MS = 60000,
    READ_ANSWER_MS = 10000,
    RETRY_FOR_MS = 60000,
    PAUSE_MS = 200,
    LOGINS_OF_A_CALL = 3
};

static int64_t now_ms(void)
{
    return clock_boottime_ns() / MS;
}

/* ---- Life ---- */

static int make_tls(struct remote *r, const struct replica_tls *files)
{
    struct replica_certificate certificate;
    struct buf why = {0};
    int status = 0;

    r->tls = SSL_CTX_new(TLS_client_method());
    if (!r->tls)
        return client_fail(r->c, "cannot use TLS for %s: %s", r->side,
                           qfs_strerror(replica_openssl_error()));
    SSL_CTX_set_min_proto_version(r->tls, TLS1_2_VERSION);
    if (!files->ca)
        SSL_CTX_set_default_verify_paths(r->tls);
    if (replica_tls_use(files, r->tls, &certificate, &why))
        status =
            client_fail(r->c, "cannot use the certificates for %s: %s", r->side, buf_cstr(&why));
    buf_fini(&why);
    return status;
}

int remote_init(struct remote *r, const char *urls, const struct replica_tls *files)
{
    bool needs_tls = false;
    struct url url;
    int err;

    r->token = "";
    for (const char *rest = urls; !(err = url_next(&rest, &url)) && r->n_urls < REMOTE_URLS_MAX;) {
        r->urls[r->n_urls++] = url;
        needs_tls = needs_tls || url.scheme == URL_HTTPS;
    }
    if (err != QE_NOENT || !r->n_urls)
        return client_usage(r->c,
                            "bad address \"%s\" for %s: allowed are up to %d URLs like "
                            "https://HOST:2379, with commas between them",
                            urls, r->side, REMOTE_URLS_MAX);
    if (!needs_tls && (files->ca || files->cert || files->key))
        return client_usage(r->c, "there are certificates for %s, but \"%s\" has no https", r->side,
                            urls);
    return needs_tls ? make_tls(r, files) : 0;
}

void remote_hang_up(struct remote *r)
{
    channel_close(r->channel);
    r->channel = NULL;
}

void remote_fini(struct remote *r)
{
    remote_hang_up(r);
    SSL_CTX_free(r->tls);
}

struct remote remote_twin(const struct remote *r)
{
    struct remote twin = *r;

    twin.channel = NULL;
    return twin;
}

/* ---- One try ---- */

void remote_free(void *response)
{
    if (response)
        protobuf_c_message_free_unpacked(response, NULL);
}

enum channel_event remote_next(struct remote *r, const ProtobufCMessageDescriptor *type,
                               int quiet_ms, void *out)
{
    ProtobufCMessage *message = NULL;
    const enum channel_event event =
        channel_next(r->channel, type, quiet_ms, &message, &r->outcome);

    memcpy(out, &message, sizeof message);
    return event;
}

/* NULL: the call has ended. A signal does not end the wait. */
static void *await(struct remote *r, const ProtobufCMessageDescriptor *type, int patience_ms)
{
    void *response;

    for (int64_t since_ms = now_ms();
         remote_next(r, type, patience_ms, &response) == CHANNEL_QUIET;) {
        if (now_ms() - since_ms >= patience_ms) {
            r->outcome = (struct outcome){RPC_UNAVAILABLE, "it does not answer"};
            break;
        }
    }
    return response;
}

struct remote_call {
    const char *path;
    const ProtobufCMessageDescriptor *type;
    const void *request;
    bool is_stream, is_login, only_reads;
};

/* A member that hangs may still make a write later. So only reads go on to the next one early. */
static int patience_for(const struct remote *r, const struct remote_call *call, size_t tries)
{
    return call->only_reads && tries < r->n_urls ? READ_ANSWER_MS : ANSWER_MS;
}

static void *try_once(struct remote *r, const struct remote_call *call, int patience_ms)
{
    void *response, *more = NULL;

    if (!r->channel && !(r->channel = channel_open(&r->urls[r->at], r->tls, &r->outcome)))
        return NULL;
    channel_call(r->channel, call->path, call->is_login ? "" : r->token, call->request);
    response = await(r, call->type, patience_ms);
    if (response && call->is_stream)
        return response;
    if (response)
        more = await(r, call->type, patience_ms);
    if (more || (!response && r->outcome.code == RPC_OK))
        r->outcome = (struct outcome){RPC_INTERNAL, "its answer has no message, or several"};
    remote_free(more);
    if (r->outcome.code == RPC_OK)
        return response;
    remote_free(response);
    return NULL;
}

/* ---- Calls ---- */

bool remote_said(const struct remote *r, const char *part_of_error)
{
    return r->outcome.code != RPC_OK && strstr(r->outcome.text, part_of_error);
}

/* A side that has never answered gets one try at each endpoint. */
static void *try_endpoints(struct remote *r, const struct remote_call *call)
{
    const int64_t until_ms = now_ms() + RETRY_FOR_MS;

    for (size_t tries = 1;; tries++) {
        void *response = try_once(r, call, patience_for(r, call, tries));

        if (response ||
            (r->outcome.code != RPC_UNAVAILABLE && !remote_said(r, "too many requests"))) {
            r->has_answered = true;
            if (!response && r->outcome.code == RPC_INTERNAL) /* more of the answer may be coming */
                remote_hang_up(r);
            return response;
        }
        remote_hang_up(r);
        if (r->has_answered ? now_ms() > until_ms : tries == r->n_urls)
            return NULL;
        r->at = (r->at + 1) % r->n_urls;
        poll(NULL, 0, r->has_answered ? PAUSE_MS : 0);
    }
}

bool remote_log_in(struct remote *r)
{
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    const struct remote_call call = {REMOTE_METHOD("Auth/Authenticate", authenticate), &request,
                                     .is_login = true, .only_reads = true};

    for (size_t i = 0; i < REMOTE_LOGINS_MAX; i++) {
        Etcdserverpb__AuthenticateResponse *response;

        if (!r->logins[i].name)
            continue;
        request.name = r->logins[i].name;
        request.password = r->logins[i].password;
        response = try_endpoints(r, &call);
        r->token = response ? client_format(r->c, "%s", response->token) : "";
        remote_free(response);
        if (*r->token || remote_said(r, "authentication is not enabled"))
            return true;
    }
    return false;
}

static bool needs_login(const struct remote *r)
{
    return r->outcome.code == RPC_UNAUTHENTICATED || remote_said(r, "user name is empty") ||
           remote_said(r, "revision of auth store is old");
}

static void *try_logins(struct remote *r, const struct remote_call *call)
{
    void *response = try_endpoints(r, call);

    for (int i = 0; !response && i < LOGINS_OF_A_CALL && needs_login(r) && remote_log_in(r); i++)
        response = try_endpoints(r, call);
    return response;
}

void *remote_call(struct remote *r, const char *path, const ProtobufCMessageDescriptor *type,
                  const void *request)
{
    return try_logins(r, &(struct remote_call){path, type, request, .is_stream = false});
}

void *remote_read(struct remote *r, const char *path, const ProtobufCMessageDescriptor *type,
                  const void *request)
{
    return try_logins(r, &(struct remote_call){path, type, request, .only_reads = true});
}

void *remote_stream(struct remote *r, const char *path, const ProtobufCMessageDescriptor *type,
                    const void *request)
{
    return try_logins(r, &(struct remote_call){path, type, request, .is_stream = true});
}

bool remote_do(struct remote *r, const char *path, const ProtobufCMessageDescriptor *type,
               const void *request, const char *harmless)
{
    void *response = remote_call(r, path, type, request);
    const bool done = response || (harmless && remote_said(r, harmless));

    remote_free(response);
    return done;
}

const char *remote_key_text(struct client *c, ProtobufCBinaryData key)
{
    enum { SHOWN_MAX = 200 };

    return client_format(c, "%.*s", key.len < SHOWN_MAX ? (int)key.len : SHOWN_MAX,
                         (const char *)key.data);
}

int remote_fail(struct remote *r, const char *doing)
{
    const char *hint = "";

    if (r->has_old_password && (needs_login(r) || remote_said(r, "authentication failed")))
        hint = "; the user root there now has the password from OLD: repeat the move with that "
               "password, and with --replace";
    else if (needs_login(r) || r->outcome.code == RPC_PERMISSION_DENIED ||
             remote_said(r, "authentication failed"))
        hint = client_format(r->c, "; the move needs root there: see %s", r->user_option);
    else if (remote_said(r, "request is too large"))
        hint = r->is_etcd
                   ? "; raise its --max-request-bytes"
                   : "; raise the setting max-value, unless the key itself is longer than 16K";
    else if (remote_said(r, "database space exceeded"))
        hint = r->is_etcd ? "; raise its --quota-backend-bytes, and run etcdctl alarm disarm"
                          : "; raise the setting quota";
    else if (remote_said(r, "requested lease not found"))
        hint = "; it has expired meanwhile, so repeat the move with --replace";
    else if (!r->has_answered &&
             (remote_said(r, "Broken pipe") || remote_said(r, "reset by peer") ||
              remote_said(r, "has closed the connection")))
        hint = r->urls[r->at].scheme == URL_HTTPS ? "; it may want a client's certificate"
                                                  : "; it may want https://";
    return client_fail(r->c, "cannot %s: %s at %s: %s%s", doing, r->side, r->urls[r->at].text,
                       r->outcome.text, hint);
}
