/* The services that work on keys and leases, as the door sees them. */
#ifndef QFS_FS_ETCD_KEYS_KEYSPACE_H
#define QFS_FS_ETCD_KEYS_KEYSPACE_H

#include "fs/etcd/door_parts.h"

/* Tables of methods. NULL ends the list. */
extern const struct rpc_method *const keyspace_methods[];

/* Before the door's thread serves. After an error nothing else is called. */
int keyspace_open(struct door *door);
/* In each turn of the loop, before the sockets are written. */
void keyspace_turn_ends(struct door *door);
/* The store has changed. Any thread, between keyspace_open and keyspace_close. */
void keyspace_changed(struct door *door);
/* Whether the door still tries to turn the keys on. */
bool keyspace_turns_on(struct door *door);
/* On the loop, after all calls were canceled. The loop goes on until keyspace_idle holds. */
void keyspace_closing(struct door *door);
bool keyspace_idle(struct door *door);
/* After the door's thread has ended. The member still runs. */
void keyspace_close(struct door *door);
/* 0, or why a command is known to fail now. */
int keyspace_may_write(struct door *door);

#endif
