#include "replica/client/recall.h"

#include "replica/member.h"

static bool has_lost_caller(const struct replica_request *req)
{
    const struct replica_share *how = &req->priv.command.share;

    return !how->is_patient && how->is_abandoned && how->is_abandoned(req);
}

bool recall_drops(const struct replica_request *req)
{
    return !req->priv.command.share.outlives_caller && has_lost_caller(req);
}

static bool lacks_condition(const struct replica_request *req)
{
    const struct replica_share *how = &req->priv.command.share;

    return how->amendment && !(req->priv.command.flags & SUBMIT_CONDITIONAL) &&
           how->amendment(req).condition;
}

/* A reset begins all transfers anew, and a congested link can look stuck. So nothing is recalled
 * beside a large command that is still needed, whose caller's time would run out. A connection that
 * still delivers is reset only for a large command. */
void recall_tick(struct replica *r, bool is_slow)
{
    struct submit *s = &r->submit;
    Qfs__Recall recall = QFS__RECALL__INIT;
    bool is_due = false, recalls_large = false, needs_large = false;

    pthread_mutex_lock(&s->lock);
    for (const struct replica_request *req = s->proposed.head; req; req = req->priv.next) {
        const bool is_recalled = recall_drops(req) || lacks_condition(req);

        is_due = is_due || is_recalled;
        if (req->priv.command.bytes.len < SUBMIT_LARGE_BYTES)
            continue;
        if (!is_recalled)
            needs_large = true;
        else if (has_lost_caller(req))
            recalls_large = true;
    }
    pthread_mutex_unlock(&s->lock);
    recall.even_if_moving = is_slow && recalls_large;
    if (is_due && !needs_large)
        (void)member_send(r, s->receiver, MESSAGE(RECALL, recall, &recall), NULL, 0);
}
