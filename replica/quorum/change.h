/* change: who belongs to the cluster, and what it does there: roles, removal, handing leadership over.
 *
 * What is wished for stands in the table of members, which is replicated; what is, in raft's configuration. The leader brings the second
 * to the first, one step at a time (change_step), so that a change which lost its leader half way is completed by the next one:
 *
 *   row                       server of raft       step
 *   standby or voter          none                 raft_add: a spare, which gets nothing yet
 *   standby or voter          spare                raft_assign standby: it gets the log, or the database
 *   voter                     standby, caught up   raft_assign voter
 *   standby                   voter                raft_assign standby, or spare if two vote; the leader itself hands over first
 *   leaving                   any                  raft_remove; the leader itself hands over first
 *   leaving                   none                 the row is removed; the others then tell the member that it is one no more
 *
 * A step that changes who votes needs all voters of the new configuration to be there and caught up, and a majority of the old one; if it takes
 * the vote of one that is not, or gives a vote to one that is, a majority of both.
 * (Raft dissertation 4.1: one server at a time, and not before an entry of the leader's own term is committed; 4.2.1: a new server
 * catches up before it votes.)
 *
 * A request (replica_change) comes from any member to the leader, which refuses it, or writes the wish down and answers when it has come
 * true. The member asks again until it has the answer, also of the next leader. A leader gives a repeated request the same answer, and
 * gives up the row that it is writing when it is deposed.
 *
 * Everything but change_init and replica_change belongs to the raft loop. */
#ifndef QFS_REPLICA_CHANGE_H
#define QFS_REPLICA_CHANGE_H

#include <stdatomic.h>
#include <stdint.h>

#include "replica/guard/guard.h"
#include "replica/net/peer.pb-c.h"
#include "replica/common/request.h"

enum {
    CHANGE_GOALS_MAX = 64,      /* requests that the leader remembers */
    CHANGE_LAG_MAX = 64,        /* entries that a caught-up member may be behind for the moment */
    CHANGE_STEP_MS = 50,        /* between two looks at what is wished for */
    CHANGE_AGAIN_MS = 1000,     /* to the next one, when a row could not be written: the disk is full, perhaps */
    CHANGE_MOVE_MS = 2000,      /* between two tries to tell our address */
    CHANGE_GOAL_MS = 60000,     /* a request that has not come true by then is forgotten; its asker has gone long before */
};

struct change_goal { /* a request, at the leader */
    uint32_t from;              /* who asks; 0: unused */
    uint64_t ticket;            /* its number for the request */
    enum replica_change_kind kind;
    uint32_t id;                /* about whom */
    int role;                   /* enum store_member_role; REPLICA_CHANGE_LEVEL: the level */
    enum { GOAL_NEW, GOAL_WRITING, GOAL_WAITING, GOAL_ANSWERED } at; /* not looked at; the wish is being written; it has to come true; over */
    int err;                    /* GOAL_ANSWERED: the answer */
    int64_t deadline_ns;
    struct replica_asker by;
    char host[REPLICA_HOST_SIZE]; /* on which `by` has asked; "": this one, or it is not known */
};

struct change {
    /* As the leader. */
    struct change_goal goals[CHANGE_GOALS_MAX];
    struct guard_request request; /* the change of the configuration that is under way */
    uint64_t term;              /* in which the following hold */
    uint64_t fence;             /* the table is as new as raft's configuration once the store has applied this; 0: not known yet */
    int64_t looked_ns;          /* when change_step last did its work */
    uint32_t warned;            /* the number of voters that was last warned of */

    /* The row that is being written; one at a time. */
    struct replica_request row;
    bool writing;               /* it is on its way */
    _Atomic bool written;       /* it has been answered: by any thread */
    int row_err;                /* the answer; read after `written` */
    uint32_t row_from;          /* whose goal it is; 0: our own step */
    uint64_t row_ticket;
    uint64_t row_term;          /* in which this member decided on it */

    /* Our own address, which may be newer than the table. */
    char address[STORE_ADDRESS_MAX + 1]; /* "": there is nothing to tell; set before the loop runs, and by change_tell_address */
    struct replica_request move;
    _Atomic bool moving;        /* it is on its way */
    int64_t moved_ns;           /* when it was last tried */

    /* As the one who asks. */
    struct request_list asked; /* unanswered requests of this member */
    uint32_t asked_of;          /* the leader that they were last sent to */
    uint64_t tickets;           /* given out; begins at a random number, so that no earlier run's are taken for ours */
};

void change_init(struct replica *r);
void change_take(struct replica *r, struct request_list *fresh); /* from the mailbox */
void change_step(struct replica *r, int64_t now_ns);       /* after anything has happened */
void change_step_address(struct replica *r, int64_t now_ns); /* the part of it that tells our address, at once */
uint32_t change_successor(const struct replica *r);         /* leader: the healthy voter that has most of its log; 0: none */
void change_refuse(struct replica *r, int err);            /* answers all that was asked here */
/* Tells the cluster that this member is at `address`. False: not now. True: the table has it
 * before anything that is submitted later. */
bool change_tell_address(struct replica *r, const char *address);
bool change_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m); /* false: it is of another kind */

#endif
