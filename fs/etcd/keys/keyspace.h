/* The services that work on keys and leases, as the server sees them. */
#ifndef QFS_FS_ETCD_KEYS_KEYSPACE_H
#define QFS_FS_ETCD_KEYS_KEYSPACE_H

#include "fs/etcd/base/server_internal.h"

/* Tables of methods. NULL ends the list. */
extern const struct rpc_method *const keyspace_methods[];

/* Before the server's thread serves. After an error nothing else is called. */
int keyspace_open(struct api_server *server);
/* In each turn of the loop, before the sockets are written. */
void keyspace_turn_ends(struct api_server *server);
/* The store has changed. Any thread, between keyspace_open and keyspace_close. */
void keyspace_changed(struct api_server *server);
/* On the loop, after all calls were canceled. The loop goes on until no task waits. */
void keyspace_closing(struct api_server *server);
/* After the server's thread has ended. The member still runs. */
void keyspace_close(struct api_server *server);

#endif
