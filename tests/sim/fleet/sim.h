/* A fleet in virtual time: the real replica/relay on simulated machines. See README.md. */
#ifndef QFS_TESTS_SIM_FLEET_H
#define QFS_TESTS_SIM_FLEET_H

#include <inttypes.h>

#include "replica/relay/relay.h"

#define MS INT64_C(1000) /* all times are in microseconds */
#define SECOND (1000 * MS)

enum { ASKS = 64 }; /* the newest questions of a reader that are remembered */

struct entry {
    struct entry *made_before; /* the list of all, which owns them */
    uint64_t index, term;
    struct buf data; /* empty: it has no commands */
    uint32_t crc;
    uint64_t hash;    /* of the state after it */
    uint64_t command; /* the index of the last entry with commands, up to this one */
    bool taken;       /* by some reader */
};

struct cluster {
    struct entry **log, *newest; /* by index */
    size_t cap;
    uint64_t last, commit, term;
    struct node *leader; /* NULL: there is none */
    int64_t elects_at;
    int64_t put_every; /* on average; 0: nobody writes */
    size_t put_bytes;  /* at most */
    bool was_put_back;
    uint32_t removed;    /* a reader, */
    uint64_t removed_at; /* and the entry that says so */
};

struct top {
    uint64_t first, upto;
    uint32_t leader; /* as far as it knows */
    uint64_t term;
    int64_t led_at; /* when it last heard of the leader */
    int64_t lag;    /* until it hears of a commit */
    int64_t point_at;
    struct relay_point point;
    uint64_t wanted, serves; /* questions: the newest, and that of the barrier under way */
    uint64_t needed;         /* the barrier ends at this index */
    int64_t fails_at;
};

struct kept { /* an entry at a reader, and the hash of the reader's state after it */
    const struct entry *entry;
    uint64_t hash;
};

struct reader {
    /* On its disk. list[0] is what its last copy ended with. */
    struct kept *list;
    size_t n, cap;
    size_t applied, recent; /* places in the list: the store's, and that before the first kept */
    struct relay_peer last_parent;

    bool applies;       /* a batch is under way */
    int64_t apply_time; /* of a batch */
    bool full, rots;    /* it has no room; it reads damaged entries from its disk */
    bool damaged;       /* its state was changed, and no copy has mended that */
    struct {
        bool wanted, replaces;
        uint64_t needed, index;
        uint32_t donor;
        int64_t done_at;
    } copy;

    uint64_t asked, answered, served; /* ids of questions */
    uint64_t needed[ASKS];            /* what was committed when each was asked */
    uint64_t answer;                  /* the index that the newest answer named */
    uint64_t mailed, mail_back;       /* numbers of letters */
    unsigned called;
};

struct node {
    struct relay relay;
    uint32_t id;
    bool is_top;
    unsigned kind, places;
    bool runs, stands_still;
    bool unplugged;       /* its machine answers nothing */
    unsigned side;        /* of a partition */
    unsigned life;        /* counts its starts */
    struct event *parked; /* what has happened while it stood still; owned */
    size_t n_parked, cap_parked;

    struct relay_link *links;
    int64_t latency;                   /* to the middle of the network */
    int64_t rate;                      /* bytes a second, in each direction */
    int64_t sends_until, shakes_until; /* its wire and its processor are busy */
    unsigned backlog;                  /* callers that wait for their handshake */
    bool feeds_soon;

    struct top top;
    struct reader reader;
};

struct event {
    int64_t at;
    uint64_t order;
    void (*run)(struct node *n, void *data, uint64_t number);
    struct node *node; /* if it stands still the event waits */
    unsigned life;     /* not 0: the event is dropped if that life of the node is over */
    void *data;
    uint64_t number;
};

struct shape { /* of a fleet */
    unsigned tops, readers;
    unsigned top_places, places;
    unsigned leaves, read_only; /* of a thousand readers */
    size_t batch;               /* entries that a store applies at a time */
    uint64_t recent, log;       /* entries that a reader keeps, and a member */
    int64_t latency, rate, copy_time, barrier_time;
    unsigned barrier_fails; /* of a thousand */
};

struct world {
    uint64_t seed, random;
    unsigned off; /* enum relay_rule */
    bool verbose;
    int64_t now;
    struct shape shape;
    struct cluster cluster;
    struct node *tops, *readers; /* one array; the id of a node is its place in it, plus 1 */
    unsigned n_nodes;
    int64_t read_every; /* each reader asks and sends a letter so often; 0: never */
    size_t entry_max;   /* the largest so far */
    struct {
        uint64_t events, handshakes, top_handshakes, moves, copies, answers, letters;
    } count;
};

extern struct world world;

#define EACH_TOP(n) for (struct node * (n) = world.tops; (n) < world.readers; (n)++)
#define EACH_READER(n) \
    for (struct node * (n) = world.readers; (n) < world.tops + world.n_nodes; (n)++)
#define EACH_NODE(n) for (struct node * (n) = world.tops; (n) < world.tops + world.n_nodes; (n)++)

/* world.c */
typedef void event_fn(struct node *n, void *data, uint64_t number);
extern const struct shape usual_shape;
void world_make(const struct shape *shape); /* nothing runs yet */
void world_end(void);
uint64_t world_random(uint64_t below);
int64_t world_between(int64_t least, int64_t most);
bool world_chance(unsigned of_thousand);
struct node *world_node(uint32_t id); /* NULL: there is none */
struct node *world_any_reader(void);
void world_at(int64_t at, event_fn *run, struct node *n, void *data, uint64_t number);
void world_timer(int64_t after, event_fn *run, struct node *n, uint64_t number); /* in this life */
void world_run(int64_t time);
void *world_must(void *pointer); /* aborts on NULL */
[[noreturn]] void world_fail(const struct node *n, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void world_trace(const struct node *n, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void node_start(struct node *n);
void node_kill(struct node *n);      /* the process ends, and its connections are closed */
void node_power_cut(struct node *n); /* the machine is gone without a word */
void node_stand_still(struct node *n);
void node_go_on(struct node *n);

/* net.c: the first five are those of struct relay_host */
void net_send(void *data, struct relay_link *l, const Qfs__PeerMessage *m, const void *payload,
              size_t len);
size_t net_queued(void *data, struct relay_link *l);
void net_close(void *data, struct relay_link *l);
struct relay_link *net_connect(void *data, const struct relay_peer *to);
void net_address(void *data, struct relay_link *l, char *out, size_t size);
bool net_reaches(const struct node *a, const struct node *b);
void net_close_all(struct node *n, bool says_so);
void net_break(struct relay_link *l);   /* both sides hear of it */
void net_swallow(struct relay_link *l); /* nothing passes any more, and nobody hears of it */
void net_cut_removed(struct node *n);
void net_feed_soon(struct node *n);

/* cluster.c */
extern const uint8_t cluster_id[STORE_CLUSTER_ID_SIZE];
void cluster_begin(void);
void cluster_end(void);
void cluster_put(size_t bytes);
void cluster_depose(void);
void cluster_put_back(uint64_t index); /* while no member runs */
void cluster_remove(const struct node *reader);
bool cluster_knows_removed(const struct node *n, uint32_t id);
/* For struct relay_host. */
bool cluster_removes(void *data, const struct relay_entry *e);
bool cluster_is_removed(void *data, uint32_t id);

/* top.c */
void top_start(struct node *n);
void top_hears(struct node *n, void *data, uint64_t upto); /* of the leader */

/* reader.c */
void reader_join(struct node *n); /* with a copy of the database as it is now */
void reader_start(struct node *n);
void reader_lose_newest(struct node *n);
void reader_damage(struct node *n);
void reader_ask(struct node *n);
void reader_mail(struct node *n);
uint64_t reader_reached(const struct node *n);

/* check.c */
struct letter { /* the payload of a mail; net.c notes who has passed it on */
    uint64_t number;
    uint32_t reader, n_hops, hops[RELAY_WAY_MAX];
};
void check_node(const struct node *n);
const struct entry *check_taken(const struct node *n, const struct relay_entry *e);
void check_answer(const struct node *n, uint64_t id, uint64_t index);
void check_read(const struct node *n);
struct letter check_mail(const struct node *n, const Qfs__Mail *mail, const void *payload,
                         size_t len);
unsigned check_depth(const struct node *n); /* 0: its parents lead to no member */
/* Each waits for its condition, fails after `bound`, and returns how long it has waited. */
int64_t await_placed(int64_t bound); /* all readers that run have a way, and what was committed */
int64_t await_quiet(int64_t bound);  /* nobody searches, and the leader has no children */
void await_all_well(void);           /* those two; then each reader reads, writes and is called */

/* history.c, scenes.c */
void history(unsigned readers);
struct scene {
    const char *name;
    void (*play)(unsigned readers);
    unsigned readers; /* unless the command line says otherwise */
};
extern const struct scene scenes[]; /* the last has no name */

#endif
