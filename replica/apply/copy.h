/* copy: hands out copies of our database, to members that are far behind to guests that
 * join, and to readers. Raft loop only.
 *
 * The other side asks for a copy (CopyBegin). A worker of libuv writes it to a file in DIR that
 * has no name, while this member goes on. The other side then asks for piece after piece. If it goes
 * in the middle, the copy is kept for COPY_IDLE_MS, so that it can come back and say `resumes`.
 * Such a copy gives way whenever its place or its room is needed.
 *
 * An asker that says `shares` takes a copy that was begun in the last COPY_SHARE_MS, if its
 * `applied` is high enough. Else a new one is made. A copy that was begun after the question is
 * handed out whatever its `applied`, because we have nothing newer.
 *
 * Readers never use all copies or all places for askers, so they cannot keep a member waiting. An
 * asker counts as a reader if its id is not a member's, or if it is a guest that shares. */
#ifndef QFS_REPLICA_COPY_H
#define QFS_REPLICA_COPY_H

#include <stdatomic.h>
#include <stdint.h>
#include <uv.h>

#include "replica/net/peer.h"
#include "store/store.h"

enum {
    COPIES_MAX = 3,              /* at once: each takes the room of the database on our disk */
    COPIES_OF_READERS_MAX = COPIES_MAX - 1,
    COPY_READERS_MAX = 256,      /* that fetch at once; the next hears QE_BUSY */
    COPY_ORDERS_MAX = COPY_READERS_MAX + STORE_MEMBERS_MAX + PEER_GUESTS_MAX,
    COPY_SPARE_BYTES = 64 << 20, /* stay free beside a copy: the log and the WAL grow meanwhile */
    COPY_PIECE_BYTES = 256 << 10,
    COPY_SILENT_MS = 30000,      /* an asker that reads nothing for so long has gone */
    COPY_IDLE_MS = 300000,
    COPY_SHARE_MS = 10000,
};

struct copy_asker { /* a member, a reader, or a guest */
    uint32_t member;          /* the id of a member or a reader */
    struct peer_guest *guest; /* NULL: no guest */
};

struct copy { /* a file */
    struct replica *r;
    enum { COPY_FREE, COPY_MAKING, COPY_READY } at;
    uint64_t id;
    int64_t begun_ns;
    int64_t kept_until_ns;   /* for an asker that has gone in the middle */
    unsigned users;          /* orders that point here */
    bool of_readers;         /* a reader has used it. Without users it stays while it may be shared */
    int fd;                  /* -1: none */
    int err;                 /* of making it */
    struct store_export x;
    uv_work_t work;
};

struct copy_order { /* what one asker has asked for */
    enum { COPY_ORDER_FREE, COPY_ORDER_OPEN, COPY_ORDER_ENDING /* when its read has ended */ } at;
    struct copy_asker asker;
    bool reader, shares;
    bool midway;             /* it has read a part of the copy, and not the end */
    uint64_t ticket, at_least;
    uint64_t ids_before;     /* copies with higher ids were begun after the question */
    struct copy *copy;       /* NULL only while one is looked for */
    uv_fs_t read;
    uint8_t *piece;          /* owned; there while `read` is under way, else NULL */
    uint64_t offset;         /* of that */
    int64_t used_ns;
};

struct copies {
    struct copy list[COPIES_MAX];
    struct copy_order orders[COPY_ORDERS_MAX];
    unsigned n_orders;       /* those from here on have never been used */
    uint64_t ids;            /* given out */
    _Atomic bool stop;       /* what is being made is given up; any thread */
};

/* False: the message is of another kind. */
bool copy_message(struct replica *r, const struct copy_asker *from, const Qfs__PeerMessage *m);
void copy_asker_gone(struct replica *r, const struct copy_asker *who); /* else its place is free after COPY_SILENT_MS */
void copy_guest_gone(struct replica *r, const struct peer_guest *g);
void copy_tick(struct replica *r, int64_t now_ns);
bool copy_making(const struct replica *r); /* a worker is at it; also after the loop has ended */
void copy_stop(struct replica *r); /* before the loop ends: lets go of all, as soon as it can */

#endif
