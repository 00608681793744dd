/* The messages of peer.proto. */
#ifndef QFS_REPLICA_MESSAGE_H
#define QFS_REPLICA_MESSAGE_H

#include "replica/net/peer.pb-c.h"

/* A message for peer_send and the like, as MESSAGE(COPY_END, copy_end, &end). */
#define MESSAGE(KIND, field, body) \
    (&(Qfs__PeerMessage){PROTOBUF_C_MESSAGE_INIT(&qfs__peer_message__descriptor), \
                         QFS__PEER_MESSAGE__KIND_##KIND, \
                         {.field = (body)}})

#endif
