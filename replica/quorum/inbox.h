/* inbox: what other members, and readers, have sent to this one, the leader, to be proposed.
 *
 * A member sends its commands in a stream: numbered frames of commands, each once, in the order
 * of their sequence numbers. A stream ends when anything may have been lost (the connection, the
 * leader, its term), and the next one begins with all that is unanswered. So a leader takes a
 * frame only if it continues the newest stream of that member: nothing can overtake, nothing can
 * be left out. Stream numbers of a member grow, also over its restarts.
 *
 * A reader sends in the same way. There may be thousands, so no cost grows with the number of
 * silent senders. Readers have a ring and a budget of their own, so they cannot crowd members out.
 *
 * Pure bookkeeping: no network, no libraft, no lock. The raft loop owns it. */
#ifndef QFS_REPLICA_INBOX_H
#define QFS_REPLICA_INBOX_H

#include <stddef.h>
#include <stdint.h>
#include <uthash.h>

#include "replica/net/peer.pb-c.h"

enum {
    INBOXES_MAX = 128 << 10,   /* more than there can be readers and members */
    INBOX_BYTES = 32 << 20,    /* of one sender: twice the largest command, or many times what it sends unasked (SUBMIT_WINDOW_BYTES) */
    INBOX_COMMANDS = 8192,     /* of one sender: more than it has unanswered */
    INBOX_READERS_BYTES = 128 << 20, /* of all readers together */
    INBOX_RESERVED_BYTES = 32 << 20, /* the last so many of those are for small inboxes, */
    INBOX_SMALL_BYTES = 16 << 10,    /* which hold at most this */
    INBOX_LATE_MS = 500,             /* a frame is late if it takes so much longer than the quickest, */
    INBOX_BYTES_PER_MS = 100,        /* beyond the time for its bytes on a slow uplink, */
    INBOX_ANNOUNCED_BYTES_PER_MS = 8, /* or on a very slow one, if its notice was in time */
};

struct inbox_command {
    struct inbox_command *next;
    uint32_t member;     /* whose */
    uint64_t seq;        /* its number in its session; of a SESSION its nonce */
    bool internal;       /* the member's own need, or it gives something up: passes while the disk is nearly full */
    int64_t deadline_ns; /* then its caller stops waiting; 0: never */
    bool alone;          /* must have an entry of its own */
    size_t len;
    uint8_t bytes[];
};

struct inbox {
    uint32_t member;
    uint64_t stream;     /* the newest one */
    uint64_t next;       /* position in it of the next command to come */
    bool lost;           /* something of the stream is missing: nothing more is taken from it */
    int64_t transit_ms;  /* of the quickest frame, including the difference of the two clocks */
    int64_t timely_ns;   /* when the last frame came that was not late; or 0 */
    bool is_announced;   /* the notice of the next frame was in time */
    bool was_late;       /* a frame was refused for that. A clock may have moved, so the requested stream measures again */
    struct inbox_command *head, *tail; /* owned; in order. `tail` counts only with a `head` */
    size_t bytes, n;     /* bytes: with the struct of each command */
    bool of_reader;      /* it changes only while the inbox is empty */
    struct inbox *before, *after; /* in the ring of its kind, or among the empty ones */
    UT_hash_handle hh;
};

struct inbox_ring { /* inboxes that have commands */
    struct inbox *first; /* it has the next turn */
    size_t n, bytes;
};

struct inboxes {
    uint64_t term;       /* of our leadership; 0: we do not lead */
    int64_t now_ns;      /* the caller of inbox_take sets it */
    int64_t wall_ms;     /* likewise */
    struct inbox *all;   /* owned; a hash by sender */
    struct inbox_ring members, readers;
    struct inbox *empty; /* the one that has been idle for longest comes first */
    struct inbox_turns { /* propose.c */
        enum { INBOX_TURN_OWN, INBOX_TURN_READERS, INBOX_TURN_MEMBERS } whose;
        size_t members_left; /* so many members still have a turn in this round */
        bool readers_owed;   /* a reader's command did not fit: it begins the next entry, */
        bool readers_ahead;  /* and then they have had their next turn */
    } turns;
};

enum inbox_verdict {
    INBOX_TAKEN,
    INBOX_OLD,       /* of an ended stream or term, or a repetition: nothing to do */
    INBOX_RESTART,   /* the sender must begin a new stream */
    INBOX_MALFORMED, /* not something that a member sends */
};
/* The first frame of a sender makes its inbox. `reader`: the sender is no member. */
enum inbox_verdict inbox_take(struct inboxes *in, uint32_t from, bool reader, const Qfs__Forward *f, const uint8_t *payload, size_t len);

/* A notice makes the inbox too, and needs `now_ns` and `wall_ms` as well. */
void inbox_take_notice(struct inboxes *in, uint32_t from, bool reader, const Qfs__ForwardNotice *notice);

struct inbox *inbox_find(struct inboxes *in, uint32_t from); /* NULL: none. Valid until inbox_take or inbox_reset */
/* The oldest command, which the caller frees; NULL: none. The inbox goes to the end of its ring. */
struct inbox_command *inbox_pop(struct inboxes *in, struct inbox *box);
void inbox_lose(struct inboxes *in, struct inbox *box);     /* what is here is dropped; so is the rest of the stream */
void inbox_reset(struct inboxes *in, uint64_t term);        /* another term, or no leadership: everything is dropped */

#endif
