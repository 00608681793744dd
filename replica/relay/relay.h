/* relay: one node of the tree that brings committed entries to readers. README.md has the rules.
 *
 * A member is a top of the tree, and a reader hangs below a parent. Both feed children. This folder
 * only decides: sockets, entries and the store are behind struct relay_host. So the simulator runs
 * it as it is. All of a node belongs to one thread. */
#ifndef QFS_REPLICA_RELAY_H
#define QFS_REPLICA_RELAY_H

#include <stddef.h>
#include <stdint.h>

#include "replica/net/peer.pb-c.h"
#include "store/store.h"

enum {
    RELAY_TICK_MS = 100,    /* how often relay_tick is due */
    RELAY_BEAT_MS = 333,    /* between two beats of a top */
    RELAY_REPORT_MS = 1000, /* between two reports of a child */
    RELAY_SILENT_MS = 1000, /* a parent that says nothing for so long is lost */
    RELAY_LAG_MS = 1000,    /* for each hop: entries or answers that take longer are late */
    RELAY_WAY_MAX = 32,     /* nodes from a top to a reader, both included */
    RELAY_QUESTIONS = 2,    /* that a node has open */
    RELAY_CANDIDATES = 96,  /* for a parent, in one round of a search */
    RELAY_BATCH_ENTRIES = 512,
    RELAY_BATCH_BYTES = 256 << 10, /* of one message, unless a single entry is larger */
    RELAY_FULL = 255,              /* as the distance to a free place: there is none */
};

#define RELAY_ANY_MEMBER UINT32_MAX /* as an id: whichever answers at that address */

struct relay_link; /* a connection; the host defines it */

struct relay_peer {
    uint32_t id;                         /* 0: nobody */
    char address[STORE_ADDRESS_MAX + 1]; /* "": it feeds nobody */
};

struct relay_entry {
    uint64_t index, term;
    struct store_bytes data;
};

struct relay_point { /* the state after the entry at an index; index 0: none */
    uint64_t index;
    int64_t rev;
    uint64_t hash;
};

struct relay_news {  /* what a top tells all below it */
    uint32_t leader; /* 0: the top has none */
    uint64_t term;
    uint64_t upto;            /* the top has the log up to here */
    struct relay_point point; /* on which a majority of the voters agrees */
    uint64_t writable;        /* as in a Beat */
    bool may_be_old;          /* likewise */
};

struct relay_sum { /* of some readers */
    uint32_t fed, depth;
    uint32_t can; /* the lowest level that one of them knows; 0: there are none */
    uint64_t lag;
};

/* The host calls the relay from none of these functions, except relay_answer from `ask`, and
 * relay_mail_up or relay_mail_down from `mail` and `called`. */
struct relay_host {
    /* A message that cannot be sent ends the connection later, by relay_closed. */
    void (*send)(void *data, struct relay_link *link, const Qfs__PeerMessage *m,
                 const void *payload, size_t len);
    size_t (*queued)(void *data, struct relay_link *link); /* bytes that wait to be sent */
    void (*close)(void *data, struct relay_link *link);    /* nothing more is heard of it */

    /* The entries for children. All with commands after the index `first` are kept. */
    uint64_t (*first)(void *data);
    /* Appends the first one after `after` to `bytes`, and sets its index and term. QE_NOENT: there
     * is none yet. Any other error: it cannot be had here. */
    int (*next)(void *data, uint64_t after, struct relay_entry *out, struct buf *bytes);
    uint64_t (*applied)(void *data); /* the index up to which the store has everything */
    bool (*removes)(void *data, const struct relay_entry *e); /* it may remove a reader */
    bool (*is_removed)(void *data, uint32_t id);              /* by an entry up to `applied` */
    /* At a top: mail has come up. At a reader: mail for it has come down. */
    void (*mail)(void *data, const Qfs__Mail *mail, const void *payload, size_t len);

    /* A top. It finds an index that covers all that was committed before this call, and calls
     * relay_answer or relay_questions_lost, now or later. */
    void (*ask)(void *data, uint64_t question);

    /* A reader. */
    size_t (*members)(void *data, struct relay_peer *out, size_t max);
    /* Those that may know the members, if these are no longer where they were. May be NULL. */
    size_t (*others)(void *data, struct relay_peer *out, size_t max);
    /* relay_connected or relay_closed follows. NULL: that one cannot be the parent. */
    struct relay_link *(*connect)(void *data, const struct relay_peer *to);
    void (*address)(void *data, struct relay_link *link, char *out, size_t size); /* our own */
    bool (*can_take)(void *data);
    /* Checks the entries, keeps them for children and has them applied. QE_CORRUPT: one is damaged.
     * Any other error: there is no room. `taken` gets how many were taken, `crc` that of the last.
     */
    int (*take)(void *data, const struct relay_entry *entries, size_t n, size_t *taken,
                uint32_t *crc);
    void (*answered)(void *data, uint64_t id, uint64_t index); /* to relay_ask */
    void (*moved)(void *data); /* the way to the top is another one: mail may be lost */
    /* The database has to be replaced by a member's that has applied `needed`. With `astray` ours
     * is wrong, however far it is. relay_installed follows. */
    void (*needs_copy)(void *data, uint64_t needed, bool astray);
    void (*called)(void *data, const Qfs__StatusPoll *call);
};

struct relay_asker {  /* a child, or the node itself; the numbers are the asker's, 0: none */
    uint64_t waiting; /* came after our newest question had left */
    uint64_t covered[RELAY_QUESTIONS]; /* by our question q, at q % RELAY_QUESTIONS */
};

struct relay_child {
    struct relay_child *next, *prev; /* those that can feed first, else as they got their places */
    struct relay_link *link;
    struct relay_peer peer;
    unsigned kind; /* enum store_invite_kind */
    bool seated;   /* else it has only called */
    bool follows;  /* it wants entries */
    uint64_t sent; /* it has, or will get, all entries up to here */
    uint32_t crc;  /* of the entry at `sent`, until that was compared; else 0 */
    int64_t heard_ms;
    struct relay_sum sum; /* of it and all below it */
    uint32_t free;        /* hops from it to a free place */
    struct relay_asker asker;
    uint64_t answer_id, answer_index; /* an answer that waits for the comparison; id 0: none */
};

struct relay_candidate {
    struct relay_peer peer;
    unsigned rank; /* the lowest is asked first */
    bool asked;
};

/* Why a reader looks for a parent. */
enum relay_reason {
    RELAY_CONTENT,
    RELAY_RETURNS, /* it has just started, and knows its last one */
    RELAY_LOST,
    RELAY_BEHIND, /* only a member has what it lacks */
    RELAY_WAYLESS,
    RELAY_ADVISED, /* its parent has more children than places */
    RELAY_LAGS,
};

struct relay_search {
    enum relay_reason reason;
    struct relay_candidate *list; /* of the round under way; owned. NULL: there is none */
    unsigned n, n_asked;
    unsigned at;             /* who is being asked, */
    struct relay_link *link; /* over this connection; NULL: nobody */
    int64_t until_ms;        /* the end of that attempt, or of the pause between two rounds */
    unsigned rounds;         /* that have found nothing */
    struct relay_peer
        first; /* is asked first: the last parent after a start, else the grandparent */
    int64_t returns_until_ms;
    bool met_full;          /* a member has had no spare place, in this round */
    bool crowded;           /* that was so in the last round */
    unsigned copies_failed; /* since one was last installed */
    int64_t lagged_ms;      /* when it last looked for a quicker parent */
};

enum relay_stream {
    RELAY_FOLLOWS,
    RELAY_PAUSES,       /* the host has no room */
    RELAY_NEEDS_MEMBER, /* the parent is a reader, and cannot help */
    RELAY_COPIES,
};

struct relay_parent {
    struct relay_link *link; /* NULL: there is none */
    struct relay_peer peer;
    bool is_member;
    int64_t heard_ms;
    uint32_t way[RELAY_WAY_MAX]; /* from the top to the parent, as its last beat had it */
    unsigned n_way;
    bool rooted;       /* that way begins at a member, and entries come along it */
    unsigned children; /* how many it has, if its parent is a member; else 0 */
    bool advises;      /* to find another parent */
    int64_t way_ms;    /* when there was last a way to a leader */
    uint64_t mark;     /* an index that the top had, */
    int64_t mark_ms;   /* when that was heard */
    int64_t judged_ms; /* delays before this time were not the parent's fault */
    bool is_up_to_it;  /* a mark was reached since this parent was found */
};

/* Rules that tests switch off one by one. README.md says what each is for. */
enum relay_rule {
    RELAY_CHAIN = 1 << 0,
    RELAY_ONCE = 1 << 1,
    RELAY_UPTO = 1 << 2,
    RELAY_WINDOW = 1 << 3,
    RELAY_NO_LOOP = 1 << 4,
    RELAY_SILENCE = 1 << 5,
    RELAY_PATIENCE = 1 << 6,
    RELAY_QUICKER = 1 << 7,
    RELAY_COVER = 1 << 8,
    RELAY_RETURN = 1 << 9,
    RELAY_COMPARE = 1 << 10,
    RELAY_REMOVAL = 1 << 11,
};

struct relay {
    /* The host sets these. */
    const struct relay_host *host;
    void *data;
    uint32_t id;
    bool is_top;
    unsigned kind;           /* a reader's enum store_invite_kind */
    unsigned places;         /* for children */
    unsigned spare;          /* more, for those that find no other parent */
    uint32_t forget_after_s; /* a reader tells that to the members */
    unsigned off;            /* tests: enum relay_rule */
    bool awaits_news;        /* a reader: its children are to doubt the age of its beats */
    uint64_t random;

    uint64_t upto;          /* all entries up to here are at this node */
    uint64_t cleared;       /* up to here they may be passed on: each removal is applied */
    uint64_t last;          /* a reader: the last of them that has commands, */
    uint32_t crc;           /* and its checksum; 0: not known */
    struct relay_news news; /* the newest */
    enum relay_stream stream;
    uint64_t large_after; /* the entry after this index is a large one */
    bool feeds_more;      /* a child still lacks something after the last relay_feed */
    bool astray;          /* the state of this reader is not that of the cluster */

    struct relay_parent parent;
    struct relay_search search;
    struct relay_child *children; /* owned */
    unsigned n_children, n_seated;
    int64_t tick_ms, beat_ms, report_ms; /* when each was last done */
    int64_t turned_away_ms; /* a top: when it last had no place for a reader that finds none */
    uint32_t told_fed, told_free; /* in the last report */

    struct relay_asker own;
    bool doubts; /* it has more than its new parent's top has named, and asks whether that is so */
    uint64_t asked, answered; /* our newest question, and the newest that is over */
    struct {
        int64_t left_ms;
        uint64_t last; /* `last` at that time */
    } open[RELAY_QUESTIONS];
};

/* ---- Any node ---- */

void relay_fini(struct relay *n); /* closes all connections */
void relay_tick(struct relay *n);
/* A reader whose key is right has connected. False: the host has to close the connection. */
bool relay_accepted(struct relay *n, struct relay_link *link, uint32_t id, unsigned kind);
void relay_message(struct relay *n, struct relay_link *link, const Qfs__PeerMessage *m,
                   const uint8_t *payload, size_t len);
/* More of an unfinished message has come, and `bytes` of its payload are here. The host says so at
 * least once a tick. */
void relay_arriving(struct relay *n, struct relay_link *link, size_t bytes);
void relay_closed(struct relay *n, struct relay_link *link); /* the host closes it afterwards */
/* Sends each child one message of what it lacks. While `feeds_more` is set, the host calls this
 * again whenever a message has left. */
void relay_feed(struct relay *n);
/* Mail of a reader that may write must not pass one that may not, which could forge it. */
bool relay_may_feed(unsigned parent_kind, unsigned child_kind);
struct relay_sum relay_sum_of(const Qfs__Report *report);
void relay_sum_add(struct relay_sum *to, const struct relay_sum *more);
void relay_sum(const struct relay *n, struct relay_sum *out); /* of all below this node */
/* Mail may be lost. Its `path` names the child that gets it last, and the receiver first. */
void relay_mail_down(struct relay *n, const Qfs__Mail *mail, const void *payload, size_t len);
void relay_status_poll(struct relay *n, const Qfs__StatusPoll *call);

/* ---- A top ---- */

/* Children hear of another leader at once. They get the entries with relay_feed. */
void relay_tell(struct relay *n, const struct relay_news *news);
bool relay_turns_away(const struct relay *n); /* readers that find no other place, lately */
void relay_answer(struct relay *n, uint64_t question, uint64_t index);
void relay_questions_lost(struct relay *n); /* they are asked again with the next tick */

/* ---- A reader ---- */

/* The store has applied the entry `last`. `parent` is the last one, or has the id 0. */
void relay_start(struct relay *n, uint64_t last, uint32_t crc, const struct relay_peer *parent);
/* The other side has answered a step of the handshake, so the attempt gets its time again. */
void relay_connecting(struct relay *n, struct relay_link *link);
void relay_connected(struct relay *n, struct relay_link *link);
bool relay_has_way(const struct relay *n); /* to a member that has a leader */
uint64_t relay_lag(const struct relay *n);
/* `answered` will name an index that covers all that was committed before this call. Ids grow, and
 * an answer counts for all earlier ones. */
void relay_ask(struct relay *n, uint64_t id);
bool relay_mail_up(struct relay *n, const Qfs__Mail *mail, const void *payload, size_t len);
void relay_go_astray(struct relay *n);                 /* the state differs from news.point */
void relay_copy_failed(struct relay *n);               /* another member may do better */
void relay_excuse_parent(struct relay *n);             /* delays up to now are not its fault */
void relay_installed(struct relay *n, uint64_t index); /* the store is at that index now */

#endif
