/* rival: a second process calls under the id of a member that is still connected. It is either a
 * clone or the next start of that member. A kernel goes on delivering what a dead process has sent,
 * so the arrival of a message proves nothing. Only an answer to a ping that was sent after the
 * rival's first call shows that both processes ran at the same time. */
#ifndef QFS_REPLICA_RIVAL_H
#define QFS_REPLICA_RIVAL_H

#include <stdint.h>

#include "replica/net/peer.pb-c.h"

struct rival {         /* all zeros: there is none */
    uint64_t run;      /* of its start */
    int64_t called_ns; /* our boot time at its first call */
    bool is_clone;
};

/* That process calls while another one is connected. Returns whether it is proven to be a clone. */
bool rival_calls(struct rival *rival, uint64_t run);
/* A ping, or the answer to one, has come from the process that is connected. */
void rival_note_ping(struct rival *rival, const Qfs__Ping *ping);

#endif
