/* Remote calls, as the services see them. gRPC and JSON have the same messages.
 *
 * A call belongs to its service from the first callback until the service calls rpc_finish or
 * rpc_reply, which it does exactly once. If the client goes away before that, `canceled` tells the
 * service. The call stays valid, and what is sent to it is dropped. No callback of a call runs
 * inside a function of this header. All of this is for the loop's thread. */
#ifndef QFS_FS_ETCD_BASE_RPC_H
#define QFS_FS_ETCD_BASE_RPC_H

#include <stddef.h>

#include "fs/etcd/etcd.pb-c.h"
#include "store/base/buf.h"

struct caller;
struct api_server;
struct rpc_call;

enum rpc_code { /* gRPC's status codes */
                RPC_OK = 0,
                RPC_CANCELED = 1,
                RPC_UNKNOWN = 2,
                RPC_INVALID_ARGUMENT = 3,
                RPC_DEADLINE_EXCEEDED = 4,
                RPC_NOT_FOUND = 5,
                RPC_PERMISSION_DENIED = 7,
                RPC_RESOURCE_EXHAUSTED = 8,
                RPC_FAILED_PRECONDITION = 9,
                RPC_OUT_OF_RANGE = 11,
                RPC_UNIMPLEMENTED = 12,
                RPC_INTERNAL = 13,
                RPC_UNAVAILABLE = 14,
                RPC_DATA_LOSS = 15,
                RPC_UNAUTHENTICATED = 16,
};

enum {                      /* the flags of a method */
       RPC_STREAMS_IN = 1,  /* the client may send several messages */
       RPC_STREAMS_OUT = 2, /* the service may send several */
       RPC_UNCOUNTED =
           4, /* it does not count as a waiting call, and is never refused as too many */
       RPC_ANONYMOUS = 8, /* the client needs no name */
       RPC_PAGE = 16, /* `path` is for GET and OPTIONS; there is no request, and no descriptors */
       RPC_RATIONED = 32, /* although it is uncounted, its messages wait while reads do */
       RPC_URGENT = 64,   /* users and roles that may be old can let it in, but cannot refuse it */
};

struct rpc_method {
    const char *path;          /* "/etcdserverpb.KV/Range"; NULL ends a table of methods */
    const char *json_paths[2]; /* behind /v3/: "kv/range"; NULL: no more */
    const ProtobufCMessageDescriptor *request, *response;
    unsigned flags;
    /* A message has come. Without RPC_STREAMS_IN it lives as long as the call, and other threads
     * may read it. Else it lives until this returns. */
    void (*message)(struct rpc_call *call, const ProtobufCMessage *request);
    /* The next three may be NULL. They run only for a call that has had a message. A call whose
     * client ends its side without one is finished by the transport. */
    void (*input_ended)(struct rpc_call *call); /* RPC_STREAMS_IN: no more messages will come */
    void (*drained)(struct rpc_call *call);     /* rpc_unsent has come down to 0 */
    void (*canceled)(struct rpc_call *call);    /* see above; also when the server closes */
};

struct api_server *rpc_server(const struct rpc_call *call);
/* The service's own pointer. It is NULL at first. */
void *rpc_data(const struct rpc_call *call);
void rpc_set_data(struct rpc_call *call, void *data);
bool rpc_is_canceled(const struct rpc_call *call); /* any thread */
const ProtobufCMessageDescriptor *rpc_response_type(const struct rpc_call *call);
bool rpc_is_json(const struct rpc_call *call);
struct caller *rpc_caller(const struct rpc_call *call); /* of its connection; NULL: it has left */
/* Whether the URL of an RPC_PAGE has that parameter, like "exclude=NOSPACE". */
bool rpc_query_has(const struct rpc_call *call, const char *parameter);
/* Where the call comes from, for the log. */
const char *rpc_from(const struct rpc_call *call);

/* Sends one message of a stream: a struct, or its encoded bytes, which are taken from `bytes`. */
void rpc_send(struct rpc_call *call, const ProtobufCMessage *response);
void rpc_send_encoded(struct rpc_call *call, struct buf *bytes);

struct rpc_series { /* messages that are too long to be made on the loop */
    size_t bytes;   /* about so many */
    /* Runs on a worker. Writes the next message into `message`, which stays empty at the end. */
    int (*next)(struct rpc_series *series, struct buf *message);
    void (*free)(struct rpc_series *series); /* any thread */
};
/* Takes the series. Until rpc_unsent is below its bytes, only rpc_send_encoded may follow, and the
 * call may end only with an error. */
void rpc_send_series(struct rpc_call *call, struct rpc_series *series);

/* The bytes that were sent to this call, or to all calls, and that no socket has taken yet. */
size_t rpc_unsent(const struct rpc_call *call);
size_t rpc_unsent_all(const struct api_server *server);
/* While a call is paused it gets no messages, and flow control holds its client back. */
void rpc_pause(struct rpc_call *call, bool paused);

/* Ends the call. `text` is copied; it is NULL with RPC_OK. */
void rpc_finish(struct rpc_call *call, enum rpc_code code, const char *text);
/* Sends the one response, and ends the call with RPC_OK. */
void rpc_reply(struct rpc_call *call, const ProtobufCMessage *response);
void rpc_reply_encoded(struct rpc_call *call, struct buf *bytes);
/* The answer of an RPC_PAGE. It is JSON if it begins with a brace, else plain text. */
void rpc_reply_page(struct rpc_call *call, int http_status, const char *text);
/* Ends the call with etcd's error for a code of err.h or errors.h. */
void rpc_fail(struct rpc_call *call, int err);

#endif
