/* submit: the way of a command from replica_submit to its answer.
 *
 *   held      only a heavy one, until its turn (share.h); it has no number yet
 *      v
 *   waiting   stamped, encoded; nobody else knows of it (unless it was sent before: SUBMIT_SENT)
 *      |  on the leader: propose_pump puts what waits into an entry (propose.c)
 *      |  elsewhere: forward_pump sends it to the leader, in a stream (forward.c)
 *      v
 *   proposed  in the log, or on its way there: it may take effect whatever we answer
 *      |  submit_result (store thread): our own store has applied it
 *      v
 *   answered  the callback runs, on whatever thread came first, with no lock held
 *
 * A request leaves a list exactly once, under the lock; who unlinks it answers it. Timeouts (submit_expire), a leader's refusal, a
 * stop and a failure unlink as well. One rule of retry: when there is another leader, another term, or a new connection to the leader,
 * everything that is proposed goes back in front of what waits and is sent again, in order and before anything new; the store's
 * session answers a repetition from its kept results. What was answered with a timeout is never proposed or sent again.
 *
 * A leader whose disk is nearly full refuses some commands of a stream and takes others. So a later command can overtake an earlier
 * one, which then never runs. The result of the later one answers both: the earlier one gets QE_DISKFULL, as after a refusal. */
#ifndef QFS_REPLICA_SUBMIT_H
#define QFS_REPLICA_SUBMIT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "replica/client/share.h"
#include "replica/net/peer.pb-c.h"
#include "replica/replica.h"
#include "replica/common/request.h"

enum {
    SUBMIT_WINDOW_BYTES = 4 << 20,                /* sent to the leader and unanswered, unless one command alone is larger */
    SUBMIT_COMMAND_BYTES = (17 << 20) - 128,      /* of one command: it and the entry around it go in one frame (FRAME_PAYLOAD_MAX) */
    SUBMIT_LARGE_BYTES = 8 << 10,                 /* less than that takes no noticeable time even at 200 kbit/s */
    SUBMIT_EXPIRED_KEPT = 64,                     /* local commands that timed out; the changes of older ones count as foreign */
    SUBMIT_WINDOW_COMMANDS = STORE_RESULTS_MAX,   /* likewise: what is repeated must still find its kept result */
};

enum { /* bits of priv.command.flags */
    SUBMIT_INTERNAL = 1, /* the member's own: no timeout, passes while the disk is nearly full */
    SUBMIT_SESSION = 2,  /* makes the session: not numbered, alone in its entry */
    SUBMIT_FINAL = 4,    /* ends the session: passes while the member stops */
    SUBMIT_SENT = 8,     /* it was proposed or sent once, so it may take effect whatever comes */
    SUBMIT_PATIENT = 16, /* no timeout */
    SUBMIT_GIVES_UP = 32, /* store_op_gives_up: passes while the disk is nearly full */
    SUBMIT_EARLY = 64,   /* a reader's or a close, from before the session: it is not sent until that is in its bytes */
    SUBMIT_REFUSED = 128, /* the leader has refused it, but an earlier try may be in a log: it is sent again */
    SUBMIT_CONDITIONAL = 256, /* its amendment has a condition */
};

struct submit {
    uint64_t expired[SUBMIT_EXPIRED_KEPT], n_expired; /* a ring of their numbers; under `lock` */
    pthread_mutex_t lock;
    pthread_cond_t empty;        /* n_waiting has become 0 */
    /* Under `lock`. */
    struct request_list waiting;  /* in order of seq */
    struct request_list proposed; /* in order of seq; all before `waiting` */
    struct share share;
    uint64_t n_waiting;          /* in both lists, or held */
    size_t waiting_bytes;        /* of commands in `waiting` */
    size_t proposed_bytes;       /* of commands in `proposed` */
    uint64_t session;            /* ours, 0 before there is one */
    uint64_t nonce;              /* of the command that makes it; above that of any earlier run */
    uint64_t next_seq;           /* the last one given out */
    int refuse;                  /* 0, or what new requests are answered */
    bool busy;                   /* no entry can be proposed now; the end of a write or a commit looks for what waits */
    bool shut;                   /* what waits does not fit into the window: an answer must wake the loop */
    int64_t progress_ns;         /* when something of ours was applied, or was last seen being sent */

    /* Raft loop only: where commands go (forward.c). */
    uint32_t leader;             /* 0: nobody is known */
    uint64_t term;               /* its term */
    uint64_t stream;             /* number of the stream to it; begins at `nonce` */
    uint64_t position;           /* commands sent in it */
    uint32_t receiver;           /* of that stream: the last leader that was known */
    uint64_t requested_stream;   /* the one that follows the leader's last ForwardRestart */
    size_t unsent;               /* bytes that waited for the link to the leader at the last tick */
    bool broken;                 /* a new stream is due */
    unsigned restarts;           /* a reader: so often the leader has asked for one lately, */
    int64_t paused_until_ns;     /* and so nothing is sent before this time */

    _Atomic bool displaced;      /* a reader whose session another process has ended: it cannot write any more */
    bool read_only;              /* a reader that may not write; set once */
    _Atomic bool leaderless;     /* no leader was heard of for two election timeouts; any thread */
    _Atomic int64_t leader_heard_ns; /* while `leaderless`: when the last one was; any thread */
};

void submit_init(struct replica *r);
void submit_fini(struct replica *r);
/* Nonce and streams begin above those of earlier starts. */
void submit_number(struct replica *r, uint64_t incarnation, uint64_t run);
/* As replica_submit, for the member's own commands: they have no timeout, and pass while the
 * disk is nearly full. */
void submit_internal(struct replica *r, struct replica_request *req, const struct store_command *cmd);
bool submit_is_local(struct replica *r, uint64_t session, uint64_t seq); /* it was submitted with `is_local`; store thread */
void submit_result(struct replica *r, const struct store_result *result); /* store thread */
/* Raft loop: answers those whose time is over with QE_TIMEDOUT; `all`: everybody's but the
 * member's own, the patient ones, and those with a `close_timeout_ms`. */
void submit_expire(struct replica *r, int64_t now_ns, bool all);
void submit_release(struct replica *r); /* raft loop: queues the commands that need not wait for room any more */
/* New requests are answered with `err`, but for the end of the session while the member stops
 * (QE_SHUTDOWN). `all`: what waits is, too; what is proposed is answered with QE_TIMEDOUT. */
void submit_refuse(struct replica *r, int err, bool all);
void submit_displaced(struct replica *r); /* answers all that waits */
void submit_raise_nonce(struct replica *r, uint64_t above);
bool submit_in_session(struct replica *r); /* any thread: commands can be numbered; before that they would get no answer */
uint64_t submit_count(struct replica *r);               /* unanswered */
bool submit_drain(struct replica *r, int64_t until_ns); /* waits until all are answered; false: clock_boottime_ns passed until_ns */
/* Answers commands that are in neither list any more with `err`; what was ever sent with QE_TIMEDOUT. */
void submit_end(struct replica *r, struct request_list *l, int err);

/* Under the lock; for propose.c and forward.c. */
/* The first that waits, with its bytes as they have to be sent now. NULL: none can be sent. */
struct replica_request *submit_peek(struct replica *r);
struct replica_request *submit_take(struct submit *s); /* the first that waits, out of its list; NULL: none */
void submit_leave(struct submit *s);                   /* one that was taken will be answered, not proposed */
void submit_drop(struct submit *s, struct request_list *list, struct replica_request *req); /* out of `waiting` or `proposed`, to be answered */
void submit_note_proposed(struct submit *s, struct request_list *taken); /* they are proposed now */
/* What is proposed goes back in front of what waits. `sent`: it may be in a log. Takes the lock. */
void submit_take_back(struct replica *r, bool sent);

/* forward.c (raft loop). */
void forward_aim(struct replica *r);                    /* looks who leads; after a change everything is sent again */
void forward_again(struct replica *r);                  /* everything unanswered is sent again, as after a change */
void forward_pump(struct replica *r);
void forward_tick(struct replica *r, int64_t now_ns);
bool forward_is_relaying(struct replica *r, int64_t now_ns); /* a reader's large commands may still be on their way */
void forward_up(struct replica *r, uint32_t member);    /* our connection to it can be used again */
bool forward_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m); /* false: not ours */

/* Waits for a read barrier; for the start, never on the loop or the store thread. */
int submit_await_barrier(struct replica *r);

#endif
