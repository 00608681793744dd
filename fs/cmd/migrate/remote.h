/* One side of a move: a cluster that speaks etcd's API. Calls log in when they have to, and are
 * repeated at the next endpoint after an error that passes. So each call must be safe to repeat. */
#ifndef QFS_FS_MIGRATE_REMOTE_H
#define QFS_FS_MIGRATE_REMOTE_H

#include "fs/cmd/base/client.h"
#include "fs/cmd/migrate/channel.h"
#include "replica/replica.h"

enum { REMOTE_URLS_MAX = 16, REMOTE_LOGINS_MAX = 2 };

struct login {
    char *name, *password; /* NULL: there is none */
};

struct remote {
    struct client *c;
    const char *side;        /* for messages: "the old etcd" */
    const char *user_option; /* likewise: "--user" */
    bool is_etcd;            /* false: it is a quorumfs, or may be one */
    struct url urls[REMOTE_URLS_MAX];
    size_t n_urls, at;
    SSL_CTX *tls;                           /* NULL: no URL needs it */
    struct login logins[REMOTE_LOGINS_MAX]; /* the first one that works counts */
    bool has_old_password;                  /* the move has given it to root there */
    bool has_answered;                      /* so it is worth waiting for */

    struct channel *channel; /* NULL: it is not connected */
    const char *token;
    struct outcome outcome; /* of the last call */
    int64_t page_keys; /* not 0: it has values above the usual limit, so pages are this short */
    uint64_t cluster;  /* its id, from keys_glance */
};

/* Takes the list of URLs, and the files for TLS. It does not connect. */
int remote_init(struct remote *r, const char *urls, const struct replica_tls *files);
void remote_fini(struct remote *r);
/* A second connection to the same side. It must end, by remote_hang_up, before `r` does. */
struct remote remote_twin(const struct remote *r);
void remote_hang_up(struct remote *r);

/* A NUL byte. As the end of a range it means "no end". */
#define REMOTE_LOWEST_KEY ((ProtobufCBinaryData){1, (uint8_t *)(uintptr_t) ""})

/* The type of a call's response, and its path. */
#define REMOTE_METHOD(path, name) \
    "/etcdserverpb." path, &etcdserverpb__##name##_response__descriptor

/* Returns the response, which remote_free frees. NULL: r->outcome says why not. */
void *remote_call(struct remote *r, const char *path, const ProtobufCMessageDescriptor *type,
                  const void *request);
/* The same for a call that changes nothing. It soon passes over a member that hangs. */
void *remote_read(struct remote *r, const char *path, const ProtobufCMessageDescriptor *type,
                  const void *request);
/* The same as remote_call for a response that nobody needs. `harmless`, unless it is NULL, is the
 * text of an error that counts as success. */
bool remote_do(struct remote *r, const char *path, const ProtobufCMessageDescriptor *type,
               const void *request, const char *harmless);
/* The same as remote_call for the first response of a stream. */
void *remote_stream(struct remote *r, const char *path, const ProtobufCMessageDescriptor *type,
                    const void *request);
/* The next response of the stream, as channel_next. */
enum channel_event remote_next(struct remote *r, const ProtobufCMessageDescriptor *type,
                               int quiet_ms, void *out);
void remote_free(void *response); /* NULL is fine */

bool remote_said(const struct remote *r, const char *part_of_error);
/* Explains the last error, as "cannot DOING: ...". Returns an exit status. */
int remote_fail(struct remote *r, const char *doing);
/* False: none of the logins works. True also if authentication is not enabled. */
bool remote_log_in(struct remote *r);

/* The beginning of a key, for a message. */
const char *remote_key_text(struct client *c, ProtobufCBinaryData key);

#endif
