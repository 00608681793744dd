/* gRPC as a client: one connection, with one call at a time. A call sends one message, and gets any
 * number. All functions wait. */
#ifndef QFS_FS_MIGRATE_CHANNEL_H
#define QFS_FS_MIGRATE_CHANNEL_H

#include <openssl/ssl.h>

#include "fs/etcd/base/rpc.h"
#include "fs/common/settings/url.h"

struct channel;

struct outcome { /* of a call. A connection that fails gives RPC_UNAVAILABLE. */
    enum rpc_code code;
    char text[256];
};

/* `tls` is for an https URL. NULL: `outcome` says why not. */
struct channel *channel_open(const struct url *url, SSL_CTX *tls, struct outcome *outcome);
void channel_close(struct channel *channel); /* NULL is fine */

/* Appends the beginning of the answer to a GET of HTTP/1, with its head. After an error that is
 * nothing. */
void channel_get_page(const struct url *url, SSL_CTX *tls, const char *path, struct buf *out);

/* Begins a call. The one before it must have ended. `token` may be "". */
void channel_call(struct channel *channel, const char *path, const char *token,
                  const ProtobufCMessage *request);
/* One more message of a watch. channel_next sends it. */
void channel_send(struct channel *channel, const ProtobufCMessage *request);

enum channel_event { CHANNEL_MESSAGE, CHANNEL_QUIET, CHANNEL_END };
/* Waits for the next message, which the caller frees. CHANNEL_QUIET: no byte has come for that
 * time, or a signal has. After CHANNEL_END, `outcome` is set. */
enum channel_event channel_next(struct channel *channel, const ProtobufCMessageDescriptor *type,
                                int quiet_ms, ProtobufCMessage **out, struct outcome *outcome);

#endif
