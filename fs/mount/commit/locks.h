/* The cluster's locks, for flock(2), fcntl(2) and the files of .quorum/locks.
 *
 * Who wants a lock calls locks_ask, and is told by `done` that he has it, however long that takes.
 * He gives it back, or gives up waiting, by locks_drop. There are three classes: NAMED locks, locks
 * of a WHOLE file, and of a RANGE of its bytes. The store decides; locks.c tells how this mount
 * follows it.
 *
 * When the member was cut off for longer than session-ttl, it has lost all its locks: `lost` tells
 * their holders. Those who wait stay in the queue, or are queued anew. Everything is on the FUSE
 * loop but for the hooks of replica. */
#ifndef QFS_FS_LOCKS_H
#define QFS_FS_LOCKS_H

#include "fs/mount/fs.h"

struct lock; /* held, or asked for; owned by locks.c */

struct lock_want {
    enum store_lock_class class;
    uint64_t ino;     /* WHOLE, RANGE: a file that the store has */
    const char *name; /* NAMED; copied */
    uint64_t owner;   /* number of the holder within this mount */
    bool exclusive, wait;
    struct lock *instead_of; /* WHOLE: the owner's shared lock when he asks for an exclusive one, or the other way round; it is lost
                              * whatever becomes of the new one. NULL: none */
    int64_t first, last; /* RANGE */
    uid_t uid;        /* who asks: shown to others */
    gid_t gid;
    pid_t pid;
};

struct lock_calls {
    /* Called once, never inside locks_ask. 0: the lock is held, and `token` is its number. Else it
     * is not held and never will be: QE_WOULDBLOCK, QE_DEADLOCK, QE_NOLOCK, QE_TIMEDOUT (without a
     * quorum no queue can be entered), or another failure.
     *
     * After a failure the lock is freed when this returns. A RANGE is freed after 0, too: it is
     * given back by locks_unrange. But after QE_TIMEDOUT a RANGE has to be dropped by locks_drop,
     * whose `settle` tells what became of it. After locks_leave: QE_INTR: the owner holds what he
     * held before; 0: he has the lock, and `token` may be 0. */
    void (*done)(struct fs *fs, void *data, int err, int64_t token);
    /* NAMED, WHOLE: the lock that was held is lost. Called at most once; locks_drop is due all the
     * same. */
    void (*lost)(struct fs *fs, void *data);
};

/* NULL: out of memory, and nothing was asked. */
struct lock *locks_ask(struct fs *fs, const struct lock_want *want, const struct lock_calls *calls, void *data);
/* RANGE: its owner got a signal and does not want to wait any more. `done` tells what became of the
 * request when the cluster knows. Nothing happens if that is known already, or if this was called
 * before. */
void locks_leave(struct lock *l);
/* How giving back has ended. 0; or
 *   QE_TIMEDOUT  the cluster does not know yet; it is told again until it does
 *   QE_STALE     locks_drop of a RANGE: it had been granted, so what the owner held of these bytes
 *                before is lost with it
 *   QE_NOLOCK    locks_unrange would leave two ranges of one, and there are too many locks: all is
 *                held as before */
typedef void (*locks_settle_cb)(struct fs *fs, void *data, int err);
/* Gives a lock back, or gives up waiting for it. `done` and `lost` are not called any more.
 * `settle` (may be NULL) is called once, never inside this. */
void locks_drop(struct fs *fs, struct lock *l, locks_settle_cb settle, void *data);
/* WHOLE: frees the record only. Its owner has been granted another lock in its place. */
void locks_forget(struct lock *l);
/* RANGE: gives back what `owner` holds of first..last of an inode. QE_NOMEM: nothing was done, and
 * settle is not called. */
int locks_unrange(struct fs *fs, uint64_t ino, uint64_t owner, int64_t first, int64_t last, locks_settle_cb settle, void *data);
bool locks_is_held(const struct lock *l);   /* false also when the clock says that the session has lapsed */
bool locks_is_queued(const struct lock *l); /* others hold it */
int64_t locks_token(const struct lock *l);  /* 0: none yet */

/* The hooks of replica: on its threads. */
void locks_changed(struct fs *fs, const struct store_lock_event *events, size_t n, uint64_t session);
void locks_lapsed(struct fs *fs);
void locks_installed(struct fs *fs);
/* A named lock has changed; `name` NULL: any may have. Set by control/locks.c. FUSE loop. */
typedef void (*locks_watch_cb)(struct fs *fs, const char *name);
void locks_set_watch(struct fs *fs, locks_watch_cb changed);
/* All ranges that this mount held are lost. Set by flock.c. */
typedef void (*locks_lapse_cb)(struct fs *fs);
void locks_set_lapse(struct fs *fs, locks_lapse_cb lapsed);

int locks_open(struct fs *fs);   /* before replica starts: makes fs->lock_client. 0 or QE_* */
void locks_look(struct fs *fs);  /* after each request, and when woken: follows what the hooks have left */
int locks_tick(struct fs *fs);   /* deadlines; returns in how many ms it wants to be called again, or -1 */
void locks_close(struct fs *fs); /* when replica has stopped; of the callbacks only `settle` is called any more */

#endif
