/* The store keeps one staged transaction for each session, and a member has one session. So its
 * large transactions take turns, whoever makes them. Any thread. */
#ifndef QFS_FS_SERVICE_TXN_STAGING_H
#define QFS_FS_SERVICE_TXN_STAGING_H

#include <pthread.h>

struct staging_turn {
    void (*granted)(void *data); /* called once, under the queue's lock; it must not wait */
    void *data;
    struct staging_turn *prev, *next;
};

struct staging_queue {
    pthread_mutex_t lock;
    struct staging_turn *turns; /* the first one is granted */
};

#define STAGING_QUEUE_INIT ((struct staging_queue){.lock = PTHREAD_MUTEX_INITIALIZER})

void staging_enter(struct staging_queue *q, struct staging_turn *turn);
void staging_leave(struct staging_queue *q, struct staging_turn *turn); /* granted or not */

#endif
