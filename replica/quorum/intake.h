/* intake: the leader's end of client/forward.c. It puts the commands of other members into their
 * inboxes, and tells a member what will not be proposed. Raft loop only. */
#ifndef QFS_REPLICA_INTAKE_H
#define QFS_REPLICA_INTAKE_H

#include "replica/quorum/inbox.h"

struct replica;

/* False: the message is of another kind. */
bool intake_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m,
                    const uint8_t *payload, size_t len);
void intake_up(struct replica *r, uint32_t member); /* our connection to it can be used again */
void intake_refuse(struct replica *r, const struct inbox_command *c, int err);
/* Drops all that waits. Its senders send again, and so do those of the list `taken`. */
void intake_lose_all(struct replica *r, const struct inbox_command *taken);

/* propose.c: proposes the next entry while this member leads, and else sends what waits to the
 * leader. Call it after anything that may have changed. */
void propose_pump(struct replica *r);

#endif
