/* The messages of peer.proto. */
#ifndef QFS_REPLICA_MESSAGE_H
#define QFS_REPLICA_MESSAGE_H

#include <stdbool.h>

#include "replica/net/peer.pb-c.h"

/* A message for peer_send and the like, as MESSAGE(COPY_END, copy_end, &end). */
#define MESSAGE(KIND, field, body) \
    (&(Qfs__PeerMessage){PROTOBUF_C_MESSAGE_INIT(&qfs__peer_message__descriptor), \
                         QFS__PEER_MESSAGE__KIND_##KIND, \
                         {.field = (body)}})

/* Whether leases and sessions depend on it, so that it must not wait behind entries. Its receiver
 * cannot rely on having got the messages that were sent before it. */
bool message_is_urgent(const Qfs__PeerMessage *m);

#endif
