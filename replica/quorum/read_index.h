/* read_index: the leader's end of a read barrier. client/barrier.c tells the whole story. Raft
 * loop only. */
#ifndef QFS_REPLICA_READ_INDEX_H
#define QFS_REPLICA_READ_INDEX_H

#include "replica/quorum/rounds.h"

enum { READ_INDEX_READS = 512 }; /* open questions; those above it are asked again */

struct index_read { /* the leader's: a question that waits for its confirmation */
    struct rounds_question question;
    uint64_t id;    /* the asker's */
    uint64_t index; /* what is committed or offered; 0: we have not committed an entry of our own
                       term yet */
    bool lease;     /* the asker would like one (fresh.h) */
};

struct read_index {
    struct index_read reads[READ_INDEX_READS];
    unsigned n_reads;
};

void read_index_ask(struct replica *r, Qfs__BarrierAsk *ask); /* a question of this member */
/* False: the message is of another kind. */
bool read_index_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m);

/* For rounds.c. */
bool read_index_has_questions(const struct replica *r);
void read_index_confirm(struct replica *r);              /* answers those that are confirmed */
void read_index_join(struct replica *r, uint64_t round); /* those in no round are in this one */
void read_index_drop(struct replica *r);

#endif
