/* What the files of a member's side share. All belongs to the thread of parts, unless it is marked.
 */
#ifndef QFS_REPLICA_PARTS_SERVER_H
#define QFS_REPLICA_PARTS_SERVER_H

#include <pthread.h>

#include "replica/parts/life.h"
#include "replica/parts/talk.h"
#include "replica/parts/parts.h"
#include "replica/parts/parts.pb-c.h"
#include "replica/parts/rules.h"
#include "replica/parts/view.h"
#include "replica/replica.h"

#define ANSWER(KIND, field, body) \
    (&(Qfp__Answer){.base = PROTOBUF_C_MESSAGE_INIT(&qfp__answer__descriptor), \
                    .kind_case = QFP__ANSWER__KIND_##KIND, \
                    .field = (body)})

enum { PARTS_WORKERS = 4 };

struct grant { /* a line that has connections */
    UT_hash_handle hh;
    char name[PART_NAME_MAX + 1];
    struct part_rules rules;
    uint64_t ino; /* of its file */
    int64_t mod_rev;
    unsigned n_visitors;
    size_t unsent;           /* of all of them */
    size_t uploads, replies; /* bytes of their jobs */
    bool has_worker;
    bool is_doubted; /* an event may have changed the file */
    bool is_void;    /* its connections have to end; it is out of the table */
};

enum visitor_stage { VISITOR_SHAKES, VISITOR_GREETS, VISITOR_WAITS, VISITOR_SERVED, VISITOR_GONE };

struct visitor { /* one connection */
    struct visitor *prev, *next;
    struct talk talk;
    enum visitor_stage stage;
    uint32_t events;      /* that it is polled for */
    size_t unsent;        /* as parts.unsent counts it */
    bool has_closed;      /* the other side has ended the connection */
    bool is_refused;      /* it ends when all is sent */
    Qfp__Call *hello;     /* owned, while it waits */
    uint64_t barrier;     /* the number of the one that it waits for */
    int64_t rev;          /* of its last answer; 0: it has had no listing */
    int64_t ask_until_ns; /* 0: it has no Ask open */
    struct put *put;      /* that is open */
    int64_t put_ns;
    struct job *job;                  /* its Request that is open */
    const struct part_secret *secret; /* of its grant; the one that it has shown */
    uint64_t members_sum;             /* of the members that its welcome has named */

    /* Written under the lock. */
    int64_t heard_ns;
    struct grant *grant;
    struct view **views; /* owned */
    size_t n_views;
    Qfp__Call *report; /* owned; NULL: it has made none */
};

struct parts_request { /* to the member; any thread answers it */
    struct replica_request request;
    struct parts *parts;
    void (*done)(struct parts_request *req); /* on the thread of parts */
    int err;
    uint64_t ino;
    struct parts_request *next;
};

struct job { /* a Request, from its first byte to the last one of its reply */
    struct parts_request done;
    struct replica_token_request request;
    enum { JOB_UPLOADS, JOB_WAITS, JOB_RUNS, JOB_REPLIES } stage;
    struct visitor *visitor; /* NULL: it has gone */
    struct grant *grant;     /* it counts as one of its visitors */
    size_t size, reserved;
    int64_t sent, told_ns;
    struct job *prev, *next; /* in parts.waiting, or in workers.jobs */
};

struct pool {
    pthread_t threads[PARTS_WORKERS];
    size_t n_threads, n_busy;
    pthread_cond_t has_work;
    struct job *jobs; /* under the lock of parts, as the next one is */
    bool stop;
};

struct parts {
    struct replica *r;
    pthread_t thread;
    bool is_started; /* raft loop */
    int poll_fd, shake_fd, wake_fd;

    pthread_mutex_t lock; /* of these: */
    bool stops;
    struct visitor *arrivals;
    size_t n_arrivals;
    struct parts_request *answered;
    struct visitor *visitors; /* the thread reads this and the next one without the lock */
    int64_t rev;              /* all views and grants are as of this revision */
    struct use *uses;
    bool has_uses, has_new_uses;
    struct absent *absent;
    bool has_new_followers; /* since they were saved */
    int64_t next_expiry_s;  /* of any token or old secret; 0: none */
    char warning[320];      /* of invalid files; "" */

    bool is_whole; /* the last round has come to its end, so answers may be given */
    size_t n_visitors, n_strangers, max_visitors, unsent;
    bool has_gone; /* some visitor has */
    unsigned n_requests;
    struct views views;
    struct grant *grants;
    uint64_t directory; /* the inode of .quorum-parts; 0: there is none */
    struct parts_request barrier;
    uint64_t barriers_begun, barriers_passed;
    bool wants_barrier;
    bool wants_round; /* somebody waits for a welcome */
    struct pool workers;
    struct job *waiting;
    size_t uploads, replies;  /* bytes of all jobs */
    struct replica_roll roll; /* by which absent.c asks the other members */
    parts_roll_call_fn *roll_call;
    struct parts_request roll_done;
    int64_t roll_ns; /* when that is due; 0: never; INT64_MAX: it is under way */
    int64_t save_ns;

    int64_t audited_rev, audit_ns;

    int64_t barrier_ns, complained_ns, saved_ns;
    struct pki *pki; /* owned */
    int64_t pki_ns;
    struct buf content; /* of the file that a Get has read last, which is this version: */
    uint64_t content_ino;
    int64_t content_version;
};

/* ---- thread.c ---- */

/* Readies a request, which the caller gives to the member at once. */
struct replica_request *parts_expect(struct parts *p, struct parts_request *req,
                                     void (*done)(struct parts_request *req));

/* ---- visitor.c ---- */

void visitor_arrive(struct parts *p, struct visitor *v);
void visitor_serve(struct parts *p, struct visitor *v, uint32_t events);
void visitor_send(struct parts *p, struct visitor *v, const Qfp__Answer *answer);
void visitor_refuse(struct parts *p, struct visitor *v, Qfp__Refusal__Cause cause,
                    const char *text);
void visitor_end(struct parts *p, struct visitor *v); /* it is freed by the next sweep */
void visitors_sweep(struct parts *p);
/* One line in the log, unless there were others just now. */
void parts_complain(struct parts *p, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- grant.c ---- */

void grant_refuse(struct parts *p, struct visitor *v,
                  int err);                             /* by the error of one of its views */
void grant_welcome(struct parts *p, struct visitor *v); /* or refuses it, or lets it wait on */
bool grant_has_expired(const struct parts *p, int64_t until_s);
void grant_release(struct parts *p, struct grant *g); /* it has one visitor less */
void grant_leave(struct parts *p, struct visitor *v);
void grants_doubt(struct parts *p, const struct store_event *e); /* NULL: all of them */
/* Voids those that have changed or ended. QE_STALE: `rev` is compacted. */
int grants_check(struct parts *p, int64_t rev);

/* ---- round.c ---- */

void parts_round(struct parts *p);

/* ---- answer.c ---- */

void answer_ask(struct parts *p, struct visitor *v, int64_t now_ns); /* if it is time */
void answer_get(struct parts *p, struct visitor *v, const Qfp__Get *get);

/* ---- put.c ---- */

void put_begin(struct parts *p, struct visitor *v, Qfp__Call *call); /* takes the call */
void put_abandon(struct visitor *v);

/* ---- job.c ---- */

void job_take(struct parts *p, struct visitor *v, const Qfp__Request *m);
void job_send_more(struct parts *p, struct visitor *v); /* if its socket has taken all */
void job_tick(struct parts *p, struct visitor *v, int64_t now_ns);
void job_abandon(struct parts *p, struct visitor *v);
void jobs_dispatch(struct parts *p);

/* ---- workers.c ---- */

bool pool_have_room(struct parts *p);            /* it starts a thread if it has to */
void pool_run(struct parts *p, struct job *job); /* job->done is answered afterwards */
void pool_stop(struct parts *p);

/* ---- absent.c ---- */

void absent_note(struct parts *p, struct visitor *v,
                 enum follower_life life); /* by its last report, which it drops */
void absent_forget(struct parts *p, const struct visitor *v); /* it has made its first report */
void absent_tend(struct parts *p, int64_t now_ns);
void absent_save(struct parts *p);
/* Under the lock. */
void absent_load(struct parts *p);
int absent_tell(const struct parts *p, size_t room, struct buf *out);
void absent_count(const struct parts *p, struct follower_counts *counts);
void absent_fini(struct parts *p);

/* ---- audit.c ---- */

void audit_tokens(struct parts *p); /* if it is time */

/* ---- tell.c ---- */

void tell_used(struct parts *p, const struct visitor *v);    /* under the lock */
size_t *tell_directories(struct parts *p, const char *name); /* for put.c; NULL: no memory */
void tell_save(struct parts *p);
void tell_fini(struct parts *p);

#endif
