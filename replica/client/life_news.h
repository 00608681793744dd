/* life_news: what the store thread tells of leases and sessions, on its way to the loop. There the
 * lessor and keepalive.c hear of it. */
#ifndef QFS_REPLICA_LIFE_NEWS_H
#define QFS_REPLICA_LIFE_NEWS_H

#include <pthread.h>

#include "replica/replica.h"

struct life_news {
    pthread_mutex_t lock;          /* for these: */
    struct store_life_event *list; /* owned */
    size_t n, cap;
    bool anew; /* there is another database, and `list` is all that it holds */

    /* The loop's. */
    struct store_life_event *out; /* owned */
    size_t out_cap;
    uint64_t seen; /* the index of the log that the lessor knows */
};

int life_news_open(
    struct replica *r); /* before the threads start: loads all lives from the store */
void life_news_fini(struct replica *r);
void life_news_take(struct replica *r, int64_t now_ns); /* the loop */

/* The store thread. */
void life_news_feed(struct replica *r, const struct store_life_event *e, size_t n);
void life_news_feed_anew(struct replica *r, struct store_reader *reader); /* after an install */

#endif
