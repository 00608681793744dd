/* What watchers.c, tail.c, round.c and behind.c share. */
#ifndef QFS_FS_ETCD_KEYS_WATCHERS_PARTS_H
#define QFS_FS_ETCD_KEYS_WATCHERS_PARTS_H

#include "fs/etcd/keys/encode.h"
#include "fs/etcd/keys/interests.h"
#include "fs/etcd/keys/watchers.h"

enum { FINDS_A_ROW = 16 }; /* so many ranges that have a key are found in the time of one row */

struct regrant { /* a copy, with the bytes that it points to */
    struct store_kv_regrant is;
    struct regrant *next;
    uint8_t bytes[];
};

struct round {                /* all zeros between two rounds */
    struct watcher *watchers; /* a list of those that are still to be served */
    size_t n_to_enlist;       /* from the head of the queue */
    struct interests interests;
    size_t n_runs;               /* of all of them */
    int64_t first_rev, last_rev; /* the runs are complete for these revisions */
    int64_t position;            /* where the scan goes on */
    int64_t event_rev;           /* of the last event that it has seen */
    int64_t n_events;            /* that it has seen */
    int64_t allowance;           /* the scan ends when events and runs are as many */
    bool is_closed;              /* it has ended */
    /* Only if some watchers are restricted. */
    struct regrant *regrants;  /* owned: those of the window, the latest first */
    int64_t regrants_position; /* where their search goes on */
};

struct watchers {
    struct api_server *server;
    atomic_bool changed; /* the store may have more than `rev` */
    atomic_size_t n;
    size_t n_restricted;       /* watchers of other users than root */
    int64_t regrants_position; /* up to here, no regrant concerns the current watchers */
    size_t range_bytes;        /* of all watchers */
    int64_t rev;               /* current watchers have all events up to here */
    struct api_timer tick;
    struct interests current;
    struct {              /* of a revision that tail.c has read in part */
        int64_t position; /* where it goes on; 0: there is none */
        int64_t rev;
        struct interest *touched; /* a list */
    } paused;
    struct watcher *behind; /* a queue of those that wait for the next round */
    struct watcher *held;   /* a list */
    struct api_timer release;
    int64_t n_rounds;
    struct round round;
    struct {              /* how far the first of the round has come with its next response */
        int64_t position; /* 0: it has not begun */
        int64_t last_rev; /* of the events that it has */
        struct encoder events;
        size_t whole_len; /* of the events before last_rev */
        bool is_measured; /* so it may be longer than UNMEASURED_MAX */
    } reading;
};

/* ---- watchers.c ---- */

int watcher_make_current(struct watchers *all, struct watcher *w);
/* It goes to the end of the queue, or, without `has_room`, waits for watcher_resume. */
void watcher_make_behind(struct watchers *all, struct watcher *w, bool has_room);
/* It falls behind for a moment, since watcher_sees has given QE_AGAIN for an event of `rev`. */
void watcher_hold(struct watchers *all, struct watcher *w, int64_t rev);
void watcher_fail(struct watchers *all, struct watcher *w, int err, int64_t floor);
/* Makes `e` what the watcher gets of it, and takes the work off `rows_left`. QE_NOENT: it gets
 * nothing. QE_AGAIN: it has to wait for a save to end. Other errors end the watcher. */
int watcher_sees(struct watchers *all, const struct watcher *w, struct store_kv_event *e,
                 int64_t *rows_left);
void interest_release(struct watchers *all, struct interest *interest); /* if nobody needs it */
/* Whether the events from `rev` on can be read. */
bool span_has_events(const struct store_kv_span *span, int64_t rev);

/* ---- tail.c ---- */

/* Works within a transaction, for a while. */
int tail_read(struct watchers *all, const struct store_kv_span *span);
/* The interest has a new watcher. */
void tail_note_joined(struct watchers *all, struct interest *interest);
/* Gives up the revision in which it has paused, if there is one. */
void tail_forget(struct watchers *all);

/* ---- round.c ---- */

/* Begins a round if none is under way, and brings its runs up to date. Works within a transaction,
 * and takes the work off `rows_left`. QE_AGAIN: its watchers cannot be served yet. */
int round_prepare(struct watchers *all, const struct store_kv_span *span, int64_t *rows_left);
void round_end(struct round *round); /* it has no watchers any more */

/* ---- behind.c ---- */

/* Works within a transaction, for a while. */
void behind_serve(struct watchers *all, const struct store_kv_span *span);

#endif
