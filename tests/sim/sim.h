/* sim: a cluster of members in one process, with virtual time and one seed. libraft and the guard are real; the network, the disks
 * and the state machine are ours. The same seed gives the same history. See README.md.
 *
 * Everything happens in events, which run one at a time. Memory of a crashed member is not freed: each seed has a process of its own. */
#ifndef QFS_TESTS_SIM_H
#define QFS_TESTS_SIM_H

#include <raft.h>
#include <stdint.h>

#include "replica/guard/guard.h"
#include "store/store.h"

#define MEMBER_ELECTION_MS (world.opt.sick ? 1000U : ELECTION_MS)
enum { ELECTION_MS = 100, HANDOVER_MS = 600 /* for a leader that stops: longer than a promise */ };
enum { MEMBERS_MAX = 24, INDEX_MAX = 1 << 16, TERM_MAX_SIM = 1 << 14, MS = 1000 /* virtual microseconds */ };

/* ---- World: world.c ------------------------------------------------------------------------------------------------------ */

struct options {
    uint64_t seed;
    unsigned members;  /* voters at the beginning; 0: the seed decides */
    unsigned off;      /* enum guard_rule that are switched off */
    bool store;        /* the real store as state machine */
    bool lives;        /* leases, sessions and locks on it: lives.c */
    bool locks;        /* the mount's side of locks, on members and readers: locks/ */
    bool progress;     /* members tell their progress, and judge each other at a start */
    bool sick;         /* one sick machine at a time, with the default timeouts: sick.c */
    bool drift;        /* clocks differ in rate */
    bool slewed;       /* by as much as chrony can make them */
    unsigned fresh_off; /* enum fresh_rule that are switched off */
    bool verbose;      /* print a trace */
    unsigned ms;       /* how long trouble lasts; 0: the default */
};

struct knobs { /* what the seed makes of this history; times in us */
    uint64_t net_min, net_max;     /* one way */
    uint64_t disk_min, disk_max;   /* of a write */
    uint64_t vote;                 /* of a write of term and vote */
    unsigned spike_permille;       /* messages that are late */
    uint64_t trouble;              /* mean time between troubles */
    unsigned inflight;             /* entries that a client has under way */
    uint64_t client;               /* mean time between commands */
    uint64_t marker_bytes;         /* of log before a marker snapshot; 0: none are taken */
    unsigned trailing_max;         /* entries kept below a marker: 1 to this */
    unsigned message_entries;      /* that one message carries at most */
    bool membership, transfers, failures, reckless;
};

/* What runs on the machines in place of the users of lives.c: locks/daemon.c. */
struct member;
struct tenant {
    void (*begin)(void);                 /* of the history */
    void (*start)(struct member *m);
    void (*locks)(struct member *m, const struct store_lock_event *e, size_t n);
    void (*result)(struct member *m);    /* its store is about to report one */
    void (*lapsed)(struct member *m);
    struct replica_saved_session *(*resume)(struct member *m); /* before `start` */
    void (*installed)(struct member *m);
    void (*committed)(uint64_t index, uint64_t term, const void *data, size_t len); /* an entry */
    void (*news)(struct member *m);      /* it has applied an entry that nobody had applied */
    void (*event)(struct member *m);     /* after each event; NULL: of no machine */
    void (*crashed)(struct member *m);
    void (*end)(void);                   /* the trouble is over, and all members follow */
};

struct world {
    struct options opt;
    const struct tenant *tenant; /* or NULL */
    struct knobs knobs;
    uint64_t now;            /* us */
    uint64_t steps;          /* events run */
    bool healed;             /* the time of trouble is over */
    uint64_t counts_from;    /* the last election, grant or new TTL: each starts the count of a lease again */
    struct { uint64_t commands, acked, elections, crashes, markers, installs, changes, transfers, lost, stops, renewals, attached, ends, lapses, grants, reads, asked, wishes, fulfilled, refused, restarts, repairs, unadmitted; } count;
};
extern struct world world;

uint64_t world_random(uint64_t below);
uint64_t world_between(uint64_t min, uint64_t max);
bool world_chance(unsigned permille);
uint64_t world_exp(uint64_t mean); /* random, exponentially distributed */
/* Runs fn(arg) after that time, unless the member has crashed by then; member NULL: in any case. */
void world_after(uint64_t us, struct member *m, void (*fn)(struct member *m, void *arg), void *arg);
void world_set_clock(void);         /* from here on clock.h tells virtual time, */
void world_read_clock_of(const struct member *m); /* as this member's clock has it; NULL: without error */
struct member *world_member(void); /* whose clock is read */
void *world_alloc(size_t size);    /* zeroed */
void world_run(uint64_t us);       /* the events of that much time */
bool world_step(void);             /* runs one event; false: there is none */
void world_log(const struct member *m, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Something that must never be: prints it with the seed and ends the process. */
[[noreturn]] void world_fail(const struct member *m, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* ---- Disk: disk.c -------------------------------------------------------------------------------------------------------- */

struct disk_entry { uint64_t index, term; enum raft_entry_type type; size_t len; void *data; };
struct disk_conf { unsigned n; struct { uint64_t id; int role; } servers[MEMBERS_MAX]; };
struct disk_snapshot { uint64_t index, term, conf_index; struct disk_conf conf; size_t len; uint8_t data[64]; };
struct disk_op;

struct disk {
    /* What a crash leaves. */
    uint64_t term, vote;
    struct disk_entry *log;
    size_t n, cap;
    struct disk_snapshot snapshot; /* index 0: none */
    /* What it takes with it. */
    struct disk_op *head, *tail;   /* in order */
    struct disk_op *put;           /* a marker being written beside them */
    uint64_t next_index, next_term;
    uint64_t voted_at;             /* when the newest write of term and vote ends */
    uint64_t start_at, busy_until; /* of the newest write */
    bool failed;                   /* a write has failed */
    /* Trouble. */
    uint64_t delay;                /* us that each write takes longer */
    bool slow, fail_append, fail_meta;
};

void disk_bootstrap(struct disk *d, const struct disk_conf *conf);
void disk_crash(struct member *m);
int disk_load(struct member *m, raft_term *term, raft_id *vote, struct raft_snapshot **snapshot, raft_index *start,
              struct raft_entry **entries, size_t *n);
int disk_append(struct member *m, struct raft_io_append *req, const struct raft_entry *entries, unsigned n, raft_io_append_cb cb);
int disk_vote(struct member *m, uint64_t vote); /* with next_term */
int disk_truncate(struct member *m, uint64_t index);
int disk_put(struct member *m, unsigned trailing, struct raft_io_snapshot_put *req, const struct raft_snapshot *s,
             raft_io_snapshot_put_cb cb);
void disk_conf_copy(const struct disk_conf *from, struct raft_configuration *to);
void disk_conf_from(const struct raft_configuration *from, struct disk_conf *to);

/* ---- Network: net.c ------------------------------------------------------------------------------------------------------ */

int net_send(struct member *m, struct raft_io_send *req, const struct raft_message *message, raft_io_send_cb cb);
void net_cut(unsigned from, unsigned to, bool cut); /* one direction */
void net_break(unsigned from, unsigned to);         /* the connection is lost with what is under way, and made again */
void net_join(unsigned from, unsigned to);          /* a connection that was cut is there again at once */
void net_mute(unsigned from, unsigned to);          /* what net_post is given is lost from now on, as when a queue is full */
void net_delay(unsigned from, unsigned to, uint64_t us); /* messages take so much longer, and outlast their sender; 0 ends that */
void net_heal(void);
bool net_is_cut(unsigned from, unsigned to);
bool net_is_up(unsigned from, unsigned to);         /* as the sender sees it: a cut does not end the connection */
/* What is not raft's: fn(arg) on the other member, later, in order, or never. False: there is no connection. */
bool net_post(struct member *m, unsigned to, void (*fn)(struct member *m, void *arg), void *arg);

/* ---- State machine: fsm.c ------------------------------------------------------------------------------------------------ */

struct fsm {
    uint64_t applied, synced; /* index of the last command; up to where a crash takes nothing */
    uint64_t installed_at;    /* as of the store */
    uint64_t hash;            /* of all commands up to `applied` */
    unsigned stream;          /* number of the newest install */
    struct store *store;      /* with -f */
    struct store_reader *reader;
    char dir[64];
    bool has_dir;
};

void fsm_hook(struct guard_hooks *h);
void fsm_open(struct member *m);    /* at each start */
void fsm_crash(struct member *m);
struct store_position fsm_position(struct member *m);
void fsm_install(struct member *m, uint64_t leader, const struct raft_install_snapshot *args);
void fsm_tick(struct member *m);
void fsm_take(struct member *m, const struct store_entry *entry); /* applies one that it lacks */
void fsm_replace(struct member *m, const struct member *from);    /* its store by a copy */
extern const uint8_t sim_cluster_id[STORE_CLUSTER_ID_SIZE];

/* ---- Members: member.c --------------------------------------------------------------------------------------------------- */

enum room_left { ROOM_FOR_ALL, ROOM_TO_GIVE_UP, ROOM_FOR_NOTHING };

struct member {
    unsigned i;              /* place in members[]; the id is i + 1 */
    uint64_t id;
    char address[8];
    bool exists;             /* was ever part of the cluster */
    bool alive;              /* runs */
    bool retired;            /* was removed; never comes back */
    bool fresh;              /* joins with an empty log */
    bool is_reader;          /* readers.c: it has no raft, and does not count as `exists` */
    enum room_left room;     /* what it admits as a leader */
    bool lacked_memory;      /* in this life */
    bool dying;              /* the guard stopped it in this event */
    unsigned life;           /* number of starts */
    bool is_old_copy;        /* so the others may refuse it */
    bool has_other_history;  /* the cluster has gone on without its writes, so it is compared with nobody */
    bool is_calling;         /* the only voter, until its handshakes are over */
    int64_t clock_error_ns;  /* of its wall clock */
    struct replica *last_life; /* or NULL */
    uint64_t paused_until;
    struct disk disk;
    struct fsm fsm;
    /* Of this life. */
    struct raft *raft;
    struct raft_io *io;
    struct guard *guard;
    struct lives *lives;     /* NULL: none */
    raft_io_tick_cb tick;
    raft_io_recv_cb recv;
    unsigned inflight;
    uint64_t seen_commit, led_term;
};
extern struct member members[MEMBERS_MAX];

void member_start(struct member *m);
void member_crash(struct member *m, const char *why);
void member_describe(const struct member *m); /* on standard output */
void member_found(unsigned voters); /* starts a new cluster */
struct member *member_leader(void); /* that with the highest term, or NULL */

/* ---- What must hold: check.c --------------------------------------------------------------------------------------------- */

void check_member(struct member *m);    /* after each event of a member */
void check_applied(struct member *m, uint64_t index, uint64_t term, uint32_t crc, bool news);
void check_acknowledged(struct member *m, uint64_t index, uint32_t crc);
uint64_t check_term_of(uint64_t index); /* of a committed entry; 0: unknown */
uint32_t check_crc_of(uint64_t index);  /* 0: not a command */
uint64_t check_hash_of(uint64_t index); /* of the state after that command */
uint64_t check_commit(void);            /* the highest index known to be committed */
void check_state(struct member *m, uint64_t index, int64_t rev, uint64_t hash);
void check_rewind(uint64_t index);      /* another history begins after that entry */
void check_once(struct member *m, uint64_t seq, uint64_t index);

/* ---- Clients and trouble: chaos.c ---------------------------------------------------------------------------------------- */

void chaos_start(void);
void chaos_heal(void);
uint64_t chaos_acked_since(void);       /* index of the first command submitted and acknowledged after chaos_heal; 0: none yet */
void chaos_acked(uint64_t index);       /* somebody else's command was */
void client_applied(uint64_t session, uint64_t ino); /* a result of the store, for the client that waits for it */

/* ---- Reads: reads.c ------------------------------------------------------------------------------------------------------ */

struct replica;
struct replica_request;
struct upstream;
void reads_start(struct member *m);
void reads_look(struct member *m);       /* writes do not wait for readers for long */
void reads_hook(struct guard_hooks *h);  /* what read leases want to know of the guard */
void reads_applied(struct member *m, uint64_t index, bool at_once); /* readers see it, now or a little later */

/* ---- Leases, sessions and locks: lives.c --------------------------------------------------------------------------------- */

void lives_open(struct member *m);      /* at each start, once the store is open: fills m->raft and m->guard */
void lives_start(struct member *m);     /* raft has started */
void lives_tick(struct member *m);
void lives_told(void *m, const struct store_life_event *e, size_t n);  /* of a struct store_sink */
void lives_locks(void *m, const struct store_lock_event *e, size_t n); /* likewise */
void lives_step(struct member *m);      /* one turn of its loop */
void lives_applying(struct member *m, uint64_t index);
void lives_applied(struct member *m, uint64_t index);
void lives_installed(struct member *m); /* another database is in its place */
bool lives_counts_on_promises(struct member *m); /* of a majority of the voters, at this moment */
uint64_t lives_patience(void);          /* us after all trouble within which leases go that nobody renews */
bool lives_over(void);                  /* they have gone */
struct replica *lives_replica(struct member *m);
uint64_t lives_new_ino(struct member *m); /* for a file; 0: it has no numbers, or none left */
void lives_members(void *m);            /* of a struct store_sink */
void lives_stop(struct member *m);      /* it hands its leadership over, as a member that is stopped does */
uint64_t lives_newest(void);            /* index of the newest command that any member has applied */
void lives_rewind(uint64_t index);      /* as check_rewind, for all checks; no member runs */
void lives_describe(void);              /* on standard output: those that have not */

/* memory.c: from now on, some allocations of libraft and the guard fail */
void memory_start(void);

/* sick.c, handshake.c */
void sick_history(void);
void handshake_start(struct member *m); /* with `progress`; a member that is refused crashes */
bool handshake_abstains(void *m);       /* of a struct guard_hooks */

/* readers.c */
extern const struct upstream readers_upstream; /* but for `send` */
void readers_start(unsigned n);                /* they follow the voters in members[], and come back after a crash */
void readers_note(uint64_t index, uint64_t term, const void *data, size_t len); /* a committed entry */
void readers_step(struct member *m);

/* commands.c: the commands and messages of these members. */
void commands_open(struct member *m);
void commands_rewind(void); /* the ids of sessions may be given out again */
void commands_result(struct member *m, const struct store_result *r); /* its store has applied one */
void commands_link_up(struct member *m, void *to); /* its connection to the member with that id can be used again */
void commands_given_up(struct member *m, const struct replica_request *req); /* its session may leave that command out */
/* Scenes: how often a message of that kind (Qfs__PeerMessage__KindCase) arrives: 0, 1 or 2 times. NULL: once. */
extern unsigned (*commands_copies)(int kind);

#endif
