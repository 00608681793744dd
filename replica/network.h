/* network: joins libraft with the connections between members. What libraft sends goes to
 * peer.h, and what comes from there goes to libraft. The guard, above it, does not notice. */
#ifndef QFS_REPLICA_NETWORK_H
#define QFS_REPLICA_NETWORK_H

#include <raft.h>

#include "store/base/buf.h"

struct replica;
struct peers;

struct network {
    struct peers *peers;       /* raft loop; NULL: not open */
    raft_io_recv_cb recv;      /* the guard's, to be given what comes in */
    int (*start)(struct raft_io *io, unsigned msecs, raft_io_tick_cb tick, raft_io_recv_cb recv); /* log_io's */
    void (*close)(struct raft_io *io, raft_io_close_cb cb);                                       /* log_io's */
    raft_io_close_cb close_cb; /* the guard's */
    bool has_called_all;       /* network_abstains has been false */
    bool closed;               /* the cluster is, and what was in the clear has ended */
};

void network_install(struct replica *r);                 /* after log_io_init, before guard_install */
int network_open(struct replica *r, struct buf *why);    /* after raft_start, before the loop runs; errors as peer_open's */
void network_members_changed(struct replica *r);         /* raft loop: the table of members changed */
void network_abandon(struct replica *r);                 /* raft loop, fail-stop or the end of a reader: closes the sockets */

/* A guard hook: this member has not yet called all the others since its start. One of them may know
 * that it is an old copy or a clone. */
bool network_abstains(void *replica);
void network_tick(struct replica *r);    /* once the cluster is closed, what is in the clear ends */

#endif
