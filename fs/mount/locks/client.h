/* The cluster's locks, for flock(2), fcntl(2) and the files of .quorum/locks.
 *
 * A caller asks for a lock by locks_ask, and `done` reports the result, however long that takes.
 * locks_drop gives the lock back, or gives up waiting. There are three classes: NAMED locks, locks
 * of a WHOLE file, and of a RANGE of its bytes. The store decides. client.c explains how this mount
 * follows it.
 *
 * When a member was cut off for longer than session-ttl, its locks are in doubt. A holder that asks
 * then must be told of a loss, and its lock dropped. The other locks stay unless the leader has
 * taken them, which `lost` reports. Requests that it has taken are queued anew. Everything runs on
 * the FUSE loop, but for the hooks of replica. */
#ifndef QFS_FS_LOCKS_H
#define QFS_FS_LOCKS_H

#include "fs/mount/fs.h"

struct lock; /* held, or asked for; owned by client.c */

struct lock_want {
    enum store_lock_class class;
    uint64_t ino;     /* WHOLE, RANGE: a file that the store has */
    const char *name; /* NAMED; copied */
    /* The number of the holder within this mount. NAMED, WHOLE: it has at most one request that is
     * not decided, since the store lets the later one stand for both. */
    uint64_t owner;
    bool exclusive, wait;
    /* WHOLE: the owner's lock of the other kind, or NULL. It ends whatever becomes of this one. */
    struct lock *instead_of;
    int64_t first, last; /* RANGE */
    uid_t uid;           /* of the caller: shown to others */
    gid_t gid;
    pid_t pid;
};

struct lock_part {
    int64_t first, last;
};

/* What the store has of a lock at the moment when it is granted. */
struct lock_grant {
    int64_t token;
    /* At least one. A RANGE lacks the bytes that another thread of its owner has locked or
     * unlocked since. */
    const struct lock_part *parts;
    size_t n_parts;
};

struct lock_calls {
    /* Called once, never inside locks_ask. With 0 the lock is held. Else `grant` is NULL, and the
     * lock never will be held: QE_WOULDBLOCK, QE_DEADLOCK, QE_NOLOCK, QE_TIMEDOUT (without a quorum
     * no queue can be entered), QE_SHUTDOWN, QE_INTR (locks_leave), or another failure.
     *
     * After a failure the lock is freed when this returns. Only a RANGE has to be dropped by
     * locks_drop, whose `settle` reports what became of it. */
    void (*done)(struct fs *fs, void *data, int err, const struct lock_grant *grant);
    /* The lock that was held is lost. Called at most once; locks_drop is due all the same. May be
     * NULL. */
    void (*lost)(struct fs *fs, void *data);
    /* The lock is in doubt, so a holder that polls has to ask again. May be NULL. */
    void (*doubted)(struct fs *fs, void *data);
    /* RANGE: the request is about to be withdrawn, and may have been granted. So what its owner
     * holds of these bytes is lost. It is asked for again later. May be NULL. */
    void (*withdrawn)(struct fs *fs, void *data);
};

/* NULL: out of memory, and nothing was asked. */
struct lock *locks_ask(struct fs *fs, const struct lock_want *want, const struct lock_calls *calls,
                       void *data);
/* RANGE: its owner got a signal and does not want to wait any more. `done` reports what became of
 * the request when the cluster knows. Nothing happens if that is known already, or if this was
 * called before. */
void locks_leave(struct lock *l);
/* How giving back has ended. 0; or
 *   QE_TIMEDOUT  the cluster does not know yet; the command is repeated until it does
 *   QE_NOLOCK    locks_unrange would leave two ranges of one, and there are too many locks: all is
 *                held as before
 * A RANGE that was dropped before it was held has no timeout. Its result is 0, or
 *   QE_STALE     it had been granted, in place of what its owner held of these bytes. All of them
 *                go back when the callback returns */
typedef void (*locks_settle_cb)(struct fs *fs, void *data, int err);
/* Gives a lock back, or gives up waiting for it. `done` and `lost` are not called any more.
 * `settle` (may be NULL) is called once, never inside this. */
void locks_drop(struct fs *fs, struct lock *l, locks_settle_cb settle, void *data);
/* A RANGE that is held may be cut into parts. Each further part needs this call, and a locks_drop
 * or locks_forget of its own. Only the last of those has an effect. */
void locks_share(struct lock *l);
/* Frees the record only: another lock has taken its place, or locks_unrange gives it back. */
void locks_forget(struct lock *l);
/* RANGE: gives back what `owner` holds of first..last of an inode. QE_NOMEM: nothing was done, and
 * settle is not called. */
int locks_unrange(struct fs *fs, uint64_t ino, uint64_t owner, int64_t first, int64_t last,
                  locks_settle_cb settle, void *data);
bool locks_in_doubt(const struct fs *fs); /* nobody here knows whether they are still held */
/* Whether any program on this mount may believe that it holds a lock. */
bool locks_may_be_held(const struct fs *fs);
/* Whether the owner of a row of this mount has given back all that it had there. The store keeps
 * the row until the cluster knows that. */
bool locks_is_given_back(const struct fs *fs, const struct store_lock *row);
bool locks_is_held(const struct lock *l); /* false also while it is in doubt */
bool locks_any_held(const struct fs *fs); /* true also while they are in doubt */
bool locks_is_lost(const struct lock *l);
bool locks_is_queued(const struct lock *l);      /* others hold it */
bool locks_may_be_granted(const struct lock *l); /* the store has the request, or may get it yet */
int64_t locks_token(const struct lock *l);       /* 0: none yet */
uint64_t locks_repairs(const struct fs *fs);     /* how often the comparison has found a fault */

/* The session is that of an earlier daemon. Its locks are given back unless they are adopted before
 * the first locks_tick. New requests wait until then. */
void locks_resume(struct fs *fs);
/* A lock that the earlier daemon has held, or one more part of it. NULL: out of memory. */
struct lock *locks_adopt(struct fs *fs, const struct lock_want *want, uint64_t request,
                         int64_t token, const struct lock_calls *calls, void *data);
void *locks_adopter(struct fs *fs, uint64_t request); /* that `data`; NULL: it is not adopted yet */
uint64_t locks_request(const struct lock *l);

/* The hooks of replica: on its threads. */
void locks_changed(struct fs *fs, const struct store_lock_event *events, size_t n,
                   uint64_t session);
void locks_lapsed(struct fs *fs);
void locks_stalled(struct fs *fs, bool is_stalled);
void locks_installed(struct fs *fs);
/* A named lock has changed; `name` NULL: any may have. Set by control/locks.c. FUSE loop. */
typedef void (*locks_watch_cb)(struct fs *fs, const char *name);
void locks_set_watch(struct fs *fs, locks_watch_cb changed);
/* Locks that this mount held are lost, or in doubt. Set by flock.c. */
typedef void (*locks_lapse_cb)(struct fs *fs);
void locks_set_lapse(struct fs *fs, locks_lapse_cb lapsed);

int locks_open(struct fs *fs);  /* before replica starts: makes fs->lock_client. 0 or QE_* */
void locks_look(struct fs *fs); /* after each request, and when woken: follows the hooks' notes */
int locks_tick(struct fs *fs);  /* returns in how many ms it wants to be called again, or -1 */
/* The stage has become FS_STOPPING: all requests that are not decided fail with QE_SHUTDOWN. So do
 * all later ones, and no lock is granted any more. */
void locks_stop(struct fs *fs);
/* In place of that, if the next daemon gets the calls that wait: no request is sent or granted any
 * more, and none fails for the stop. */
void locks_suspend(struct fs *fs);
void locks_close(struct fs *fs); /* when replica has stopped; only `settle` is called any more */

#endif
