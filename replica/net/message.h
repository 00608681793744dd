/* The messages of peer.proto. */
#ifndef QFS_REPLICA_MESSAGE_H
#define QFS_REPLICA_MESSAGE_H

#include "replica/net/peer.pb-c.h"

/* A message for peer_send and the like, as MESSAGE(COPY_END, copy_end, &end). */
#define MESSAGE(KIND, field, body) \
    (&(Qfs__PeerMessage){PROTOBUF_C_MESSAGE_INIT(&qfs__peer_message__descriptor), \
                         QFS__PEER_MESSAGE__KIND_##KIND, \
                         {.field = (body)}})

/* Whether it must not wait behind entries, as when leases depend on it. Its receiver cannot
 * rely on having got the messages that were sent before it. */
bool message_is_urgent(const Qfs__PeerMessage *m);

/* Whether its sender has to reset the connection (../client/recall.h). */
enum message_recall { MESSAGE_RECALLS_NOTHING, MESSAGE_RECALLS_IF_STUCK, MESSAGE_RECALLS_ALWAYS };
enum message_recall message_recall(const Qfs__PeerMessage *m);

#endif
