/* The server: a thread that serves etcd's v3 API from the member's store. README.md has its parts.
 *
 * A server is made before its member starts, and freed after the member has stopped. So the
 * member's hooks may use it at any time. It serves in between. All functions accept a NULL server.
 */
#ifndef QFS_FS_ETCD_SERVER_H
#define QFS_FS_ETCD_SERVER_H

#include "fs/common/settings/opts.h"
#include "replica/replica.h"

struct api_server;

/* Checks the settings: addresses, certificates and the user. `*out` is NULL if they want no server.
 * On an error `why` gets a sentence. `opt` must outlive the server. Waits for the resolver. */
int api_server_make(const struct fs_options *opt, struct api_server **out, struct buf *why);
void api_server_free(struct api_server *server);
/* The checks of api_server_make alone. */
int api_server_check(const struct fs_options *opt, struct buf *why);

/* Before api_server_start. `add` appends more series to /metrics, on the server's thread. */
void api_server_add_series(struct api_server *server, void (*add)(void *data, struct buf *out),
                           void *data);
/* Listens and serves. api_server_stop is due after an error, too. */
int api_server_start(struct api_server *server, struct replica *replica, struct buf *why);
/* Ends all calls and connections, and waits until the member has answered what was submitted. */
void api_server_stop(struct api_server *server);

/* The store has changed, up to revision `rev`. `changes` is NULL if anything may have. Any thread.
 */
void api_server_changed(struct api_server *server, const struct store_change *changes, size_t n,
                        int64_t rev);

struct api_stats {
    int64_t connections, calls, request_bytes, unsent_bytes; /* now */
    int64_t connections_total, calls_total, failed_total, refused_total;
    int64_t received_bytes_total, sent_bytes_total;
};
/* As of the end of the last turn. Any thread. */
void api_stats(struct api_server *server, struct api_stats *out);
/* Appends them as metrics. Any thread. */
void api_series(struct api_server *server, struct buf *out);

#endif
