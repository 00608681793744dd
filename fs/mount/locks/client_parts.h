/* What the files locks*.c share. client.c explains the states. FUSE loop only, unless a heading
 * says otherwise. */
#ifndef QFS_FS_LOCKS_PARTS_H
#define QFS_FS_LOCKS_PARTS_H

#include <pthread.h>

#include "fs/common/hash.h"
#include "fs/mount/locks/client.h"

enum { LOCK_AGAIN_MS = 50 }; /* what could not be done is tried again after so long */

enum lock_state {
    LOCK_NEW,
    LOCK_ASKED,
    LOCK_QUEUED,
    LOCK_LEAVING,
    LOCK_GRANTED,
    LOCK_HELD,
    LOCK_LOST,
    LOCK_FAILED,
    LOCK_REFUSED,
    LOCK_GIVING,
};

/* One owner on one inode, or on one name. */
struct lock_owner {
    struct {
        uint64_t class, ino, number;
    } key;
    size_t n_locks;    /* records that point here */
    size_t n_giving;   /* those of them that have an UNLOCK on its way */
    struct lock *open; /* those that are not decided: NEW to GRANTED */
    UT_hash_handle hh;
};

struct lock {
    struct fs *fs;
    uint64_t request;      /* key: number of the newest LOCK command; 0: the store has none */
    struct lock_want want; /* its name is owned */
    struct lock_owner *owner;
    char comm[16];
    enum lock_state state;
    size_t shares; /* calls of locks_share that no locks_drop or locks_forget has taken back */
    struct lock_calls calls;
    void *data; /* for calls */
    int err;    /* what `done` or `settle` gets when the lock is due */
    int64_t token;
    int64_t deadline_ns; /* when the caller gets QE_TIMEDOUT; 0: never */
    int64_t again_ns;    /* when the last step is tried again; 0: there is none to repeat */
    uint64_t seen;       /* QUEUED, HELD: the last comparison that needs no more look at it */

    /* GIVING. */
    bool sends;             /* an UNLOCK is on its way, or has to be sent again */
    bool undecided;         /* a RANGE that nobody has held: UNLOCK only withdraws it */
    locks_settle_cb settle; /* NULL: nobody waits, or has the result */
    void *settle_data;
    struct note *note; /* the NOTE_UNLOCK of locks_unrange; may be NULL */

    struct lock *prev, *next; /* of `list` */
    struct lock **list;       /* one of the client's, by its state; NULL only in a callback */
    struct lock *prev_open, *next_open;
    UT_hash_handle hh;
};

/* What a hook left. */
struct lock_note {
    enum store_lock_event_kind kind;
    uint64_t request;
    char *name; /* CHANGED; owned */
};

/* client_compare.c */
struct lock_comparison {
    enum { COMPARE_RESTS, COMPARE_ROWS, COMPARE_RECORDS } step;
    uint64_t round;
    int64_t at_ns;           /* of the next step; 0: there is nothing to compare */
    struct store_lock after; /* COMPARE_ROWS: the last row so far, if its id is not 0 */
    bool is_needed;          /* the store may have rows that this round has not judged */
    uint64_t repairs;
};

struct lock_client {
    /* FUSE loop only. */
    struct lock *by_request;
    struct lock_owner *owners;
    struct lock *moving;  /* what locks_tick looks at: NEW, ASKED, LEAVING, GRANTED, GIVING */
    struct lock *due;     /* their callbacks are due */
    struct lock *resting; /* QUEUED and HELD, in order of `seen` */
    struct lock *ended;   /* LOST and REFUSED: they wait for locks_drop */
    uint64_t last_request;
    bool is_suspended;
    bool resumes;    /* the store may have requests of an earlier daemon, so new ones wait */
    bool in_doubt;   /* from a lapse until a whole comparison has run while the session holds */
    bool running;    /* lock__run_due is: it also serves what becomes due meanwhile */
    bool submitting; /* a command is being submitted: callbacks wait until that has returned */
    locks_watch_cb watch;
    locks_lapse_cb lapse;
    struct lock_comparison comparison;

    pthread_mutex_t lock;
    /* Under `lock`. */
    struct lock_note *notes; /* in order; owned */
    size_t n_notes, cap_notes;
    bool missed; /* notes are missing */

    /* Any thread. */
    atomic_bool lapsed;     /* the loop has not seen that yet */
    atomic_bool is_stalled; /* the store applies nothing, so no request is sent */
    atomic_bool has_mail;
    atomic_bool watched;
};

/* ---- client_record.c ---- */

struct lock *lock__new(struct fs *fs, const struct lock_want *want); /* NULL: out of memory */
void lock__free(struct lock *l);
void lock__become(struct lock *l, enum lock_state state); /* and goes to the list of that state */
void lock__move(struct lock *l, struct lock **list);      /* to its end; NULL: off its list */
void lock__seen(struct lock *l);                          /* QUEUED or HELD: in this comparison */
bool lock__is_open(const struct lock *l);                 /* it is not decided */
bool lock__number(struct lock *l, uint64_t request);      /* 0: none. False: out of memory */
struct lock *lock__find(struct lock_client *c, uint64_t request);
/* NULL: that owner has no record there. */
struct lock_owner *lock__find_owner(struct lock_client *c, const struct lock_want *want);

/* ---- client.c ---- */

void lock__ask(struct lock *l);   /* sends LOCK with a new number, as soon as it may */
void lock__grant(struct lock *l); /* the store seems to have granted it; ignored unless it waits */
void lock__fail(struct lock *l, int err);
void lock__give(struct lock *l);
void lock__lose(struct lock *l);   /* it is HELD; the callback `lapse` is due */
void lock__lapse(struct fs *fs);   /* all that is HELD is lost */
void lock__run_due(struct fs *fs); /* calls the callbacks that are due */

/* ---- client_compare.c ---- */

struct lock_rows { /* what the store has of one request */
    bool waits;
    int64_t token;
    struct buf parts; /* struct lock_part: what is held */
};
int lock__rows(const struct lock *l, struct lock_rows *out); /* buf_fini of `parts` is due */
void lock__compare_later(struct lock_client *c);             /* the store gets a row of ours */
void lock__compare_now(struct fs *fs);                       /* begins a new round */
int lock__compare_tick(struct fs *fs, int64_t now);          /* as locks_tick */

#endif
