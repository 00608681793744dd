/* standing: what each member is doing, for whoever looks, and whether all members have the same
 * state.
 *
 * Members tell each other how far they are when a connection comes or goes, and once a second. They
 * add their warnings and whom they do not reach, so that each member knows what is wrong
 * anywhere. And they add the
 * state hash at some indexes of the log: every APPLIER_STRIDE entries, and where they became
 * idle. Who finds that a majority of the voters has another hash than its own at the same index
 * has a wrong state, whatever made it so. It fetches another database, and stops if that happens
 * again. Where no hash has a majority, nobody knows whose is right, and all refuse to write. */
#ifndef QFS_REPLICA_STANDING_H
#define QFS_REPLICA_STANDING_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "replica/apply/disk.h"
#include "replica/guard/guard.h"
#include "replica/net/peer.pb-c.h"
#include "replica/quorum/lag.h"
#include "replica/replica.h"

struct replica;

enum {
    STANDING_POINTS = 16,     /* kept of each member: those of the last minutes, or of the last few thousand entries */
    STANDING_PERIOD_MS = 1000,
    STANDING_SILENT_MS = 3500, /* after that a member counts as not reachable */
    STANDING_WITHOUT_URLS = 15, /* after so many messages without URLs, a member has none any more */
};

struct standing_point { /* the state after the entry at this index */
    uint64_t index;
    int64_t rev;
    uint64_t hash;
};

struct standing_points {
    struct standing_point list[STANDING_POINTS]; /* a ring */
    unsigned next, n;
};

enum standing_rewrite { STANDING_NO_REWRITE, STANDING_WAITS /* for its turn */, STANDING_REWRITES }; /* rewrite.h */

struct standing_peer { /* another member that is heard, as it said */
    uint32_t id;
    bool votes, installing, unable, damaged;
    enum standing_rewrite rewrite;
    struct disk_room room;
};

struct standing_member {
    uint32_t id;
    int role;                /* RAFT_*, -1: not in the configuration */
    uint64_t applied;        /* index up to which its store is, as it said; of ourselves as it is */
    bool is_behind;          /* it then lacked what had been committed more than `timeout` before */
    bool installing;         /* it needs a copy of the database, or is fetching one */
    bool unable;             /* its database is damaged, its disk is full or stalls, or it hears no leader */
    bool damaged;            /* the first of these */
    enum standing_rewrite rewrite;
    struct disk_room room;   /* DISK_PLENTY until it says */
    int64_t heard_ns;        /* when it said so; 0: never */
    uint64_t match;          /* leader: its log is known to be ours up to here */
    uint32_t can;            /* the highest level that its release knows; 0: it has not said */
    bool reached, calls;     /* we have a connection to it; it has one to us */
    uint32_t unreached[GUARD_MEMBERS_MAX]; /* members to which it has none, as it said */
    unsigned n_unreached;
    char warnings[REPLICA_WARNINGS_SIZE];  /* as it said: whole lines without control characters */
    char urls[REPLICA_URLS_SIZE];          /* as it said: printable ASCII */
    unsigned n_without_urls;               /* messages since it last named them */
    struct replica_about about;
    bool refused;            /* it does not let us in, or we do not want it */
    char said[160];          /* why there is no connection to it; "" */
    struct standing_points points; /* raft loop only */
};

struct standing {
    /* Under `lock`. */
    pthread_mutex_t lock;
    struct standing_member members[GUARD_MEMBERS_MAX]; /* those of raft's configuration and those that have spoken */
    unsigned n;
    struct standing_points own; /* put here by the store thread */
    char urls[REPLICA_URLS_SIZE]; /* replica_tell_urls */
    char diverged[160];      /* "": no; else which index no majority agrees on */
    struct lag lag;

    /* Raft loop. */
    int64_t told_ns;         /* when we last told the others */
    enum standing_rewrite rewrite; /* ours */
    struct disk_room room;   /* ours, as it was told */
    bool was_odd;            /* our state has differed from that of the majority */
    uint64_t configuration;  /* 1 + index of the configuration that `members` shows */
    _Atomic bool news;       /* the next tick tells the others. Any thread. */
};

void standing_init(struct replica *r);
void standing_fini(struct replica *r);
/* Store thread: the state at `index` is this one. Called at multiples of the stride and when the
 * store has nothing left to do. */
void standing_point(struct replica *r, uint64_t index, int64_t rev, uint64_t hash);
void standing_step(struct replica *r);                  /* raft loop: a new configuration is shown at once */
void standing_tick(struct replica *r, int64_t now_ns);  /* raft loop */
void standing_up(struct replica *r, uint32_t id);       /* raft loop: there is a new connection to that member */
void standing_down(struct replica *r);                  /* raft loop: a connection has broken */
bool standing_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m); /* raft loop; false: it is of another kind */
bool standing_agreed(struct replica *r, struct standing_point *out); /* the newest state that a majority of the voters has too. Any thread */
uint64_t standing_committed(struct replica *r); /* the highest index that is known to be, here or elsewhere. Any thread */
void standing_own_urls(struct replica *r, char out[REPLICA_URLS_SIZE]); /* any thread */
unsigned standing_peers(struct replica *r, struct standing_peer out[GUARD_MEMBERS_MAX]); /* any thread */
void standing_tell_rewrite(struct replica *r, enum standing_rewrite rewrite); /* the loop */
/* A copy of one member's. False: nothing is known of it. Any thread. */
bool standing_get(struct replica *r, uint32_t id, struct standing_member *out);

#endif
