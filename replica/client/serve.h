/* serve: gets what a member needs before it can write: a session and inode numbers. It asks for
 * them when the member starts, until it has them. Until then commands are refused with
 * QE_TIMEDOUT.
 *
 * Then the member introduces itself: it tries once to write its address and its key into the table
 * of members, if these are new, and to close the cluster if it has to (closing.h). A start waits
 * for that, so that others can be invited and join as soon as it has returned.
 *
 * A reader asks for its session with its first command, which waits for that. */
#ifndef QFS_REPLICA_SERVE_H
#define QFS_REPLICA_SERVE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "replica/replica.h"

struct serve {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    bool ready;                     /* under `lock`: there is a session, and inode numbers */
    bool introducing;               /* raft loop: address and key were submitted, if need be */
    bool introduced;                /* they have been answered; the raft loop writes it under `lock` */
    int err;                        /* under `lock`: asking was given up */
    struct replica_request request; /* for the session; under way until `ready` or `err`, but while `refused` */
    _Atomic bool begun;             /* a reader has asked for it */
    _Atomic unsigned taken;         /* so often its older session had locks */
    _Atomic bool refused;           /* the leader has no room for it just now: it is asked again after a while */
    _Atomic bool no_room;           /* that was the last answer; set under `lock` */
    struct replica_request nudge;   /* under way while `nudging` */
    _Atomic bool nudging;
    int64_t asked_ns;               /* raft loop: when it last was */
};

void serve_init(struct replica *r);
void serve_fini(struct replica *r);
void serve_begin(struct replica *r);             /* asks; any thread */
void serve_on_demand(struct replica *r, bool locks); /* a reader has queued a command, perhaps for a lock; any thread */
void serve_nudge(struct replica *r);             /* submits a command that changes next to nothing; the loop */
void serve_introduced(struct replica *r);        /* the loop: the start need not wait any longer */
void serve_tick(struct replica *r, int64_t now_ns); /* raft loop: what was refused is asked again */
void serve_note(struct replica *r, int err);     /* ino.c: numbers have come, or will not */
bool serve_is_ready(struct replica *r);          /* any thread */
/* Waits until `introduced`, until an error or `no_room`, or until clock_boottime_ns() is until_ns.
 * 0 if it is `ready` then; else the error, QE_DISKFULL, or QE_TIMEDOUT. */
int serve_wait(struct replica *r, int64_t until_ns);

#endif
