/* What watchers.c, tail.c and behind.c share. */
#ifndef QFS_FS_ETCD_KEYS_WATCHERS_PARTS_H
#define QFS_FS_ETCD_KEYS_WATCHERS_PARTS_H

#include "fs/etcd/keys/encode.h"
#include "fs/etcd/keys/range_tree.h"
#include "fs/etcd/keys/watchers.h"
#include "fs/hash.h"

/* A range that current watchers have. */
struct interest {
    struct store_range range;
    struct watcher *watchers; /* a list; empty only while it is touched */
    bool touched;             /* by the revision that is being read */
    struct interest *next_touched;
    struct range_node node; /* of one with an end */
    UT_hash_handle hh;      /* by `bytes` */
    uint8_t bytes[];        /* the key; with an end also the end, and the key's length */
};

struct watchers {
    struct door *door;
    atomic_bool changed; /* the store may have more than `rev` */
    atomic_size_t n;
    size_t range_bytes; /* of all watchers */
    int64_t rev;        /* current watchers have all events up to here */
    struct door_timer tick;
    struct interest *keys, *ranges; /* tables of those without an end, and with one */
    struct range_node *range_tree;  /* has the same as `ranges` */
    struct watcher *behind;         /* a queue */
    struct {              /* how far the first of the queue has come with its next response */
        int64_t position; /* 0: it has not begun */
        int64_t last_rev; /* of the events that it has */
        struct encoder events;
    } reading;
};

int watcher_make_current(struct watchers *all, struct watcher *w);
/* It goes to the end of the queue, or, without `has_room`, waits for watcher_resume. */
void watcher_make_behind(struct watchers *all, struct watcher *w, bool has_room);
void watcher_fail(struct watchers *all, struct watcher *w, int err, int64_t floor);
/* Makes `e` what the watcher gets of it. QE_NOENT: nothing. Other errors end the watcher. */
int watcher_sees(struct watchers *all, const struct watcher *w, struct store_kv_event *e);
void interest_release(struct watchers *all, struct interest *interest); /* if nobody needs it */
/* Whether the events from `rev` on can be read. */
bool span_has_events(const struct store_kv_span *span, int64_t rev);

/* Both work within a transaction, for a while. */
int tail_read(struct watchers *all, const struct store_kv_span *span);
void behind_serve(struct watchers *all, const struct store_kv_span *span);

#endif
