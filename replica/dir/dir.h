/* The data directory DIR of a member: its layout, its lock, its identity and its ballast.
 *
 *   lock            held with flock by the process that serves DIR; holds its process id
 *   raft/           the log: segments, metadata1, metadata2, marker snapshots
 *   raft/epoch      the identity: cluster, member, epoch; checked against the database
 *   CURRENT         the database in use (store's)
 *   state-N.db      the database (store's), with -wal and -shm
 *   member.pem      the key of this member, and the certificates of it (keys.h)
 *   recent.0, .1    a reader's newest entries (fleet/recent.h). A reader has no log and no ballast
 *   parent          who has fed a reader last, and whom else it has met (fleet/contacts.h)
 *   members         what a machine knows of them without its database (fleet/blank.c)
 *   seen            when a member has last heard of each reader (fleet/seen.h)
 *   witnessed       how far the other members were seen to be (high_water.h)
 *   next/           the directory that will take the place of this one (successor.h)
 *   replaced/       the files of the member that this one has replaced, until this one votes
 *   former-ids      the ids of the members that this one has replaced
 *   urls            where clients reach the other members (quorum/known.h)
 *   hosts           the names of their machines (likewise)
 *   ballast         bytes held back so that a full disk still lets the member stop cleanly
 *   raft.old/       only while DIR is being made of another one: a copy of that one's log
 *   init            only while DIR is being made: what is here may be thrown away
 *   join            from the first try to join a cluster until one has succeeded (join_mark.h)
 *   restoring       while a restore runs, and after it was interrupted
 *   control         the socket of quorumfs serve (fs's)
 *   quorumfs.conf   member settings, log: the log (both fs's)
 *
 * Functions run on the caller's thread and share nothing. */
#ifndef QFS_REPLICA_DIR_H
#define QFS_REPLICA_DIR_H

#include <stdint.h>

#include "replica/replica.h"
#include "store/base/buf.h"
#include "store/base/paths.h"

/* What to do about a damaged one, for the end of a sentence. Of several members none may come
 * back older than it was: the others refuse it. */
#define DIR_REMEDY "keep this data directory; in a cluster of several, remove this member and use quorumfs join; in a cluster of one, put back a copy of the whole data directory"
/* A copy that was made while the member wrote has a database that is ahead of its log. */
#define DIR_REMEDY_COPY DIR_REMEDY \
    "; if all you have is a copy that was made while quorumfs ran, move its \"raft\" directory away and run quorumfs restore COPY NEWDIR"
/* For the database of a cluster of one. */
#define DIR_REMEDY_SAVE "first save those changes with quorumfs restore DIR NEWDIR"
#define DIR_REMEDY_BACKUP "see \"Restore a backup\" in quorumfs(7)"
/* What to do about a full disk. */
#define DIR_REMEDY_ROOM "free disk space there and mount again"

#define DIR_OLD_LOG "raft.old"
#define DIR_KEYS "member.pem"
#define DIR_JOIN "join"
#define DIR_RESTORE "restoring"
#define DIR_RECENT "recent."
#define DIR_PARENT "parent"
#define DIR_URLS "urls"
#define DIR_HOSTS "hosts"
#define DIR_MEMBERS "members"
#define DIR_SEEN "seen"
#define DIR_WITNESSED "witnessed"
#define DIR_FORMER_IDS "former-ids"
#define DIR_LATE_ENDS "writers.late"
#define DIR_REPLACED "replaced"
#define DIR_NEXT "next"
#define DIR_NEXT_READY "next.ready"
#define DIR_NEXT_MOVING "next.moving"
enum { DIR_KEYS_MAX = 64 << 10 };
enum { DIR_BALLAST_BYTES = 32 << 20 }; /* not below the WAL's hard limit: a checkpoint must fit into it */

struct dir {
    char *path;  /* DIR; owned */
    char *raft;  /* DIR/raft; owned */
    int lock_fd; /* DIR/lock, or -1 */
    bool lock_made; /* it was not there before */
    struct {             /* of a running member, whose `path` and `raft` lead through these descriptors: pin.h */
        char *name;      /* DIR, for messages; owned. NULL: the rest is unused */
        char *real_name; /* as the kernel had it then; owned */
        int fd, raft_fd; /* or -1 */
    } pin;
};

int dir_make(const char *path, struct buf *why);      /* 0700, unless it exists; durable */
int dir_init(struct dir *d, const char *path);        /* names only; QE_NOMEM */
void dir_fini(struct dir *d);                         /* lets go of the lock */

/* Makes DIR private (private.h), and takes DIR/lock, waiting up to wait_ms. QE_LOCKED with the other process in `why`. */
int dir_lock(struct dir *d, int wait_ms, struct buf *why);
/* The same without making or changing anything, for looking at a directory that nobody serves; a
 * missing file is no obstacle. Waits five seconds for a member that was just unmounted. */
int dir_lock_readonly(struct dir *d, struct buf *why);
/* The lock will be given back soon: both functions above wait for that, a minute longer than they
 * would. Any thread. */
void dir_leaving(const struct dir *d);

/* What is in DIR; `what` (may be NULL) names the first foreign thing. */
enum replica_dir_state dir_state(const char *path, struct buf *what);

bool dir_is_own_file(const char *name); /* one that belongs to a member, and goes with it */
/* Throws away what an interrupted init left: everything that only init makes. */
int dir_wipe(const struct dir *d, struct buf *why);
/* After an init that failed, with the lock held, of a directory without a cluster: as it was
 * before. What cannot be removed stays marked. */
void dir_unmake(const struct dir *d);
int dir_remove_database(const char *dir, struct buf *why); /* CURRENT, and all that it may name */
int dir_remove_log(const char *raft_dir, struct buf *why); /* all of it; a missing one is fine */
int dir_mark_init(const struct dir *d, bool on, struct buf *why);

struct dir_identity {
    uint8_t cluster_id[STORE_CLUSTER_ID_SIZE]; /* the cluster of this DIR */
    uint64_t epoch;                            /* joins raft/ and the database: neither may be swapped alone */
    uint32_t member_id;                        /* which member of the cluster, */
    bool is_reader;                            /* or which reader */
};
int dir_identity_write(const struct dir *d, const struct dir_identity *id, struct buf *why);
int dir_identity_read(const struct dir *d, struct dir_identity *id, struct buf *why);

/* The ballast: makes it, unless it is there (QE_DISKFULL when too little would be left beside it), gives it up. */
int dir_ballast_make(const struct dir *d);
bool dir_ballast_release(const struct dir *d); /* false: there was none */

int64_t dir_free_bytes(const char *path, int64_t *size); /* for an ordinary user; -1 when it cannot be known. `size` (or NULL): of the disk */
int64_t dir_passing_bytes(const char *path); /* taken by what grows and shrinks by itself: the log, SQLite's WAL, the ballast */
int64_t dir_database_bytes(const char *path); /* taken by databases and their WALs */
int dir_sync(const char *path);           /* fsync of a directory: 0, QE_IO */
int dir_write_file(const char *dir, const char *name, const void *data, size_t len, struct buf *why); /* atomically, durably */
void dir_remove_file(const char *dir, const char *name); /* if it is there */
int dir_read_file(const char *dir, const char *name, size_t max, struct buf *out); /* QE_NOENT, QE_RANGE, QE_IO, QE_NOMEM */

#endif
