#include "replica/net/message.h"

bool message_is_urgent(const Qfs__PeerMessage *m)
{
    switch (m->kind_case) {
    case QFS__PEER_MESSAGE__KIND_KEEP_ALIVE:
    case QFS__PEER_MESSAGE__KIND_KEEP_ALIVE_ANSWER:
    case QFS__PEER_MESSAGE__KIND_RECALL:
    case QFS__PEER_MESSAGE__KIND_STATUS_POLL: /* or a machine that is behind would count as away */
    case QFS__PEER_MESSAGE__KIND_TERM_CHECK:  /* a leader answers no keepalive without it */
        return true;
    case QFS__PEER_MESSAGE__KIND_MAIL:
        return m->mail->is_urgent;
    default:
        return false;
    }
}

/* A reader may not reset a connection that works for others. */
enum message_recall message_recall(const Qfs__PeerMessage *m)
{
    const Qfs__Recall *recall = NULL;
    bool is_first_hop = true;

    if (m->kind_case == QFS__PEER_MESSAGE__KIND_RECALL)
        recall = m->recall;
    if (m->kind_case == QFS__PEER_MESSAGE__KIND_MAIL && !m->mail->down) {
        recall = m->mail->recall;
        is_first_hop = m->mail->n_path == 0;
    }
    if (!recall)
        return MESSAGE_RECALLS_NOTHING;
    return is_first_hop && recall->even_if_moving ? MESSAGE_RECALLS_ALWAYS
                                                  : MESSAGE_RECALLS_IF_STUCK;
}
