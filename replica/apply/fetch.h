/* fetch: takes another member's database, piece by piece, into a file; copy.h is the other end.
 * It checks and writes what has come. The messages are sent by its users, install.c and join.c.
 * One thread at a time.
 *
 * One piece is asked for at a time, of a size that takes the link a second or two. So little is
 * lost when a connection breaks, and other messages do not wait long behind a piece. */
#ifndef QFS_REPLICA_FETCH_H
#define QFS_REPLICA_FETCH_H

#include <stdint.h>

#include "replica/net/peer.pb-c.h"
#include "store/store.h"

struct fetch {
    char *dir;                          /* owned */
    char name[STORE_STAGE_NAME_SIZE];   /* the file in it */
    int fd;                             /* -1: none */
    uint64_t ticket;                    /* of our CopyBegin */
    uint64_t copy;                      /* its number at the one that has it; 0: not known yet */
    uint64_t bytes, have;               /* of it; so many are here */
    struct store_copy what;
    uint64_t resumes;                   /* the copy that `have` is of, while `copy` is 0; or 0 */
    uint32_t piece_bytes;               /* to ask for */
    int64_t asked_ns;                   /* when the piece that is under way was first asked for */
};

int fetch_init(struct fetch *f, const char *dir, const uint8_t cluster_id[STORE_CLUSTER_ID_SIZE], uint64_t ticket);
void fetch_fini(struct fetch *f, bool keep); /* removes the file unless `keep` */
/* The order is gone at the other side. The next CopyBegin, with this ticket, asks for the same copy if that goes to the
 * `same` member. What is here stays until another copy is offered. */
void fetch_reorder(struct fetch *f, uint64_t ticket, bool same);
void fetch_fill_begin(const struct fetch *f, Qfs__CopyBegin *out); /* all but `shares` and `at_least` */
/* `again`: the last question has had no answer. That may still be on its way, so this one asks for a single byte. */
void fetch_fill_read(struct fetch *f, bool again, Qfs__CopyRead *out);
/* Takes an answer. QE_AGAIN: it is not for us. Else 0, or why the fetch has failed. */
int fetch_info(struct fetch *f, const Qfs__CopyInfo *m);
int fetch_piece(struct fetch *f, const Qfs__CopyPiece *m, const void *data, size_t len);
bool fetch_done(const struct fetch *f);
/* All is here: durable, verified, and this member's. Takes a while. A sentence in `why`. */
int fetch_verify(struct fetch *f, uint64_t epoch, struct buf *why);

#endif
