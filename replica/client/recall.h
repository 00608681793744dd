/* recall: a command whose caller has gone must not reach the leader late, since it could undo what
 * its user has written elsewhere meanwhile.
 *
 * A late command waits in a socket, from which nothing can be taken back except by a reset of the
 * connection. So the machine sends a Recall after it, at each tick. Each sender on the way resets
 * its connection if that is stuck. The first one also does so if a large command is
 * only slow. The next stream leaves the command out, or has it with the condition that it needs
 * now.
 *
 * A reset does not reach packets that have left the socket. These can wait for seconds too, as for
 * ARP after a cable was pulled. They are few, so the leader can tell by their age that they are
 * late (quorum/inbox.h). That test alone would not do, since a large frame may just be slow.
 *
 * Raft loop only. */
#ifndef QFS_REPLICA_RECALL_H
#define QFS_REPLICA_RECALL_H

#include "replica/replica.h"

bool recall_drops(const struct replica_request *req); /* it is not to be sent any more */
/* `is_slow`: much has waited for the first connection since the last tick. */
void recall_tick(struct replica *r, bool is_slow);

#endif
