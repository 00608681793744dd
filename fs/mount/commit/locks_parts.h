/* What locks.c and locks_hooks.c share. The states are explained in locks.c. FUSE loop only, unless
 * a heading says otherwise. */
#ifndef QFS_FS_LOCKS_PARTS_H
#define QFS_FS_LOCKS_PARTS_H

#include <pthread.h>

#include "fs/mount/commit/locks.h"
#include "fs/common/hash.h"

enum lock_state { LOCK_ASKED, LOCK_QUEUED, LOCK_LEAVING, LOCK_GRANTED, LOCK_HELD, LOCK_LOST, LOCK_FAILED, LOCK_TIMED, LOCK_GIVING };

struct lock {
    struct fs *fs;
    uint64_t request;      /* key: number of the newest LOCK command; 0: it is in no table */
    struct lock_want want; /* its name is owned */
    char comm[16];
    enum lock_state state;
    struct lock_calls calls;
    void *data;            /* for calls */
    int err;               /* FAILED: what `done` will be told; GIVING: what `settle` will be told when the time is up */
    int64_t token;
    int64_t deadline_ns;   /* when the caller is told QE_TIMEDOUT; 0: never */
    bool resend;           /* LEAVING, GIVING: the command was refused before the store saw it */

    /* GIVING. */
    bool in_store;         /* the store has the lock or the request */
    bool was_granted;      /* a RANGE that was given up: it had been granted already */
    locks_settle_cb settle; /* NULL: nobody waits, or was told */
    void *settle_data;

    struct lock *prev, *next; /* of `list` */
    struct lock **list;       /* NULL, or &moving or &due of the client */
    UT_hash_handle hh;
};

/* What a hook left. */
struct lock_note {
    enum store_lock_event_kind kind;
    uint64_t request;
    int64_t token;
    char *name; /* CHANGED; owned */
};

struct lock_client {
    /* FUSE loop only. */
    struct lock *by_request;
    struct lock *moving; /* those that locks_tick looks at: ASKED, LEAVING, GIVING, and GRANTED while the session does not hold */
    struct lock *due;    /* those whose callbacks are due */
    uint64_t last_request;
    bool running;        /* lock__run_due is: it also serves what becomes due meanwhile */
    bool submitting;     /* a command is being submitted: callbacks wait until its caller has returned */
    locks_watch_cb watch;
    locks_lapse_cb lapse;

    pthread_mutex_t lock;
    /* Under `lock`. */
    struct lock_note *notes; /* in order; owned */
    size_t n_notes, cap_notes;
    bool lapsed;             /* the session has lapsed; that was before all notes */
    bool missed;             /* notes are missing, so each lock has to be compared with the store */

    /* Any thread. */
    atomic_bool has_mail;
    atomic_bool watched;
};

/* ---- locks.c ---- */

struct lock *lock__find(struct lock_client *c, uint64_t request);
void lock__ask(struct lock *l);                  /* sends LOCK, with a new number */
void lock__grant(struct lock *l, int64_t token); /* the store has granted it; nothing happens unless it waits */
void lock__fail(struct lock *l, int err);
void lock__become(struct lock *l, enum lock_state state);
void lock__run_due(struct fs *fs);               /* calls the callbacks that are due */

#endif
