#include "replica/net/message.h"

bool message_is_urgent(const Qfs__PeerMessage *m)
{
    switch (m->kind_case) {
    case QFS__PEER_MESSAGE__KIND_KEEP_ALIVE:
    case QFS__PEER_MESSAGE__KIND_KEEP_ALIVE_ANSWER:
    case QFS__PEER_MESSAGE__KIND_TERM_CHECK: /* a leader answers no keepalive without it */
        return true;
    case QFS__PEER_MESSAGE__KIND_MAIL:
        return m->mail->is_urgent;
    default:
        return false;
    }
}
