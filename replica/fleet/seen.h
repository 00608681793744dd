/* seen: when a member last heard of each reader, and forgetting those that ask for it.
 *
 * Each member calls all readers once a minute, or more often if one is to be forgotten sooner. A
 * reader counts as away only for the time in which it has missed these calls while the member had a
 * leader and reached all other members. So an outage of the cluster is never blamed on a reader.
 * After a pause of over ten minutes in that watch, all counts begin again at 0.
 *
 * Nothing of this is replicated. The file DIR/seen keeps it over a restart:
 *
 *     0 TIME 0 0                     when the member last kept watch
 *     ID TIME AWAY FORGET_AFTER      a line for each reader; all in seconds
 *
 * The file is not flushed. What it loses only delays a removal. */
#ifndef QFS_REPLICA_SEEN_H
#define QFS_REPLICA_SEEN_H

#include <stdatomic.h>

#include "replica/replica.h"

struct seen_readers {
    struct sighting *all; /* owned; a hash by id. The loop changes it under fleet.lock */
    int64_t called_ns;    /* when the last call left; 0: none has */
    bool watched;         /* this member could hear all readers then */
    int64_t watched_s;    /* the time of day at which that was last so */
    uint32_t shortest_s;  /* of all forget-after; 0: there is none */
    bool has_due;         /* some reader may be due for removal */
    bool changed;         /* a forget-after is not in the file yet */
    int64_t written_ns;
    struct replica_request removal;
    _Atomic bool removing; /* that request is under way */
};

void seen_open(struct replica *r);
void seen_close(struct replica *r);
void seen_fini(struct replica *r);
/* A reader lives, and asks to be forgotten after so many seconds, or with 0 never. Other readers
 * could forge what they pass on, so only its own word (`direct`) can make that time shorter. */
void seen_note(struct replica *r, uint32_t id, uint32_t forget_after_s, bool direct);
bool seen_is_away(struct replica *r, uint32_t id); /* it has missed a call, and is not back */
void seen_beat(struct replica *r, int64_t now_ns);

#endif
