/* A request to the member whose answer comes back to the loop. */
#ifndef QFS_FS_ETCD_ASK_H
#define QFS_FS_ETCD_ASK_H

#include "fs/etcd/door_parts.h"

/* On the loop. `err` is the member's answer. It has to finish the call, now or later. */
typedef void (*ask_answered)(struct rpc_call *call, const ProtobufCMessage *request, int err);

/* Returns the request to hand to the member. NULL: out of memory, and `answered` has had that. */
struct replica_request *ask_new(struct rpc_call *call, const ProtobufCMessage *request,
                                ask_answered answered);
/* Whether the store is known to have all that was committed before. Never on a reader. */
bool ask_has_newest(struct door *door);
/* Calls back, perhaps at once, when the store has all that was committed before. */
void ask_barrier(struct rpc_call *call, const ProtobufCMessage *request, ask_answered answered);

#endif
