/* The transport, as the server sees it: listeners, connections, and the calls on them. */
#ifndef QFS_FS_ETCD_WIRE_H
#define QFS_FS_ETCD_WIRE_H

#include "fs/etcd/server.h"
#include "fs/etcd/base/server_internal.h"

/* Makes server->wire. Resolves the addresses and reads the certificates, but does not listen. */
int wire_make(struct api_server *server, struct buf *why);
void wire_destroy(struct api_wire *wire);
/* `tables` ends with NULL. 0 or QE_NOMEM. */
int wire_add_methods(struct api_wire *wire, const struct rpc_method *const *tables);
int wire_listen(struct api_wire *wire, struct buf *why);
void wire_stop_listening(struct api_wire *wire);

/* In each turn: runs the callbacks of the calls that have news. */
void wire_attend(struct api_wire *wire);
/* At the end of each turn: writes to the sockets, and closes those that are done. */
void wire_flush(struct api_wire *wire);
/* Whether the next turn must not wait. */
bool wire_has_work(const struct api_wire *wire);
/* Who a client is has changed. Calls that waited for that go on, and those of former users end. */
void wire_review(struct api_wire *wire);
void wire_stats(const struct api_wire *wire, struct api_stats *out);
/* Appends the metric that counts how the calls of each method have ended. */
void wire_series(const struct api_wire *wire, struct buf *out);

/* Stops listening, and refuses new calls. Ends the others, except those that will be answered soon.
 */
void wire_end_calls(struct api_wire *wire);
/* Whether no service has a call. */
bool wire_idle(const struct api_wire *wire);
/* Writes what the sockets take at once, and closes them. No service may have a call. */
void wire_hang_up(struct api_wire *wire);

#endif
