#include "fs/service/txn/staging.h"

#include <pthread.h>
#include <utlist.h>

void staging_enter(struct staging_queue *q, struct staging_turn *turn)
{
    pthread_mutex_lock(&q->lock);
    DL_APPEND(q->turns, turn);
    if (q->turns == turn)
        turn->granted(turn->data);
    pthread_mutex_unlock(&q->lock);
}

void staging_leave(struct staging_queue *q, struct staging_turn *turn)
{
    bool was_granted;

    pthread_mutex_lock(&q->lock);
    was_granted = q->turns == turn;
    DL_DELETE(q->turns, turn);
    if (was_granted && q->turns)
        q->turns->granted(q->turns->data);
    pthread_mutex_unlock(&q->lock);
}
