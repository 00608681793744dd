/* The mount's side of locks in the simulator (sim -k). README.md explains what runs here. */
#ifndef QFS_TESTS_SIM_LOCKS_H
#define QFS_TESTS_SIM_LOCKS_H

#include "fs/mount/commit/flock.h"
#include "fs/mount/control/claim.h"
#include "fs/mount/host/notebook.h"
#include "tests/sim/sim.h"

enum { FILES = 2, BYTES = 4, THREADS = 2, PROGRAMS = 5 /* on each machine */ };
enum { TIMEOUT_MS = 1500 }; /* longer than session-ttl, so a request can outlive a lapse */

/* ---- daemon.c: the process that serves the mount of one machine ---- */

struct daemon {
    struct fs fs; /* the first, for daemon_of */
    struct fs_options options;
    struct member *m;
    struct inode *files[FILES];
    int notebook;
    struct notebook *kept; /* the notebook as the keeper sees it */
    bool is_frozen;
    bool is_turning;        /* the loop is at work */
    uint64_t turn_at;       /* its next turn; 0: it sleeps until it is woken */
    uint64_t stalled_until; /* only the loop stands still, and not the member's other threads */
    uint64_t stop_by;
};
extern const struct tenant daemon_tenant;

struct daemon *daemon_on(const struct member *m); /* NULL: none reads requests */
/* Serves one request as serve.c does, by calling serve(fs, arg). */
void daemon_serve(struct daemon *d, void (*serve)(struct fs *fs, void *arg), void *arg);
void daemon_wake(struct member *m);
void daemon_restart(struct daemon *d); /* SIGHUP */

/* ---- programs.c: processes that lock, and what they believe ---- */

enum level { NONE, SHARED, EXCLUSIVE };

struct program;
struct fuse_req { /* one system call */
    struct program *p;
    struct daemon *d;
    struct fuse_ctx ctx;
    enum level level; /* NONE: an unlock */
    int first, last;
    bool waits, closes;
    bool is_alone;                         /* no other call on these bytes has run beside it */
    enum level least[BYTES], most[BYTES];  /* what a success leaves, beside those calls */
    enum level had[BYTES], may_had[BYTES]; /* `sure` and `may` before it */
    fuse_interrupt_func_t interrupt;
    void *interrupt_data;
};

struct program {
    struct member *m;
    pid_t pid; /* 0: it has ended */
    enum store_lock_class class;
    unsigned file;
    struct handle *h;        /* WHOLE, RANGE */
    struct lock_file *named; /* NAMED */
    size_t fh;               /* the note of either */
    bool is_dying, is_closing;
    bool knows_loss;
    struct fuse_req *calls[THREADS];
    enum level sure[BYTES]; /* what it was told that it holds */
    enum level may[BYTES];  /* what it holds at most */
};
extern struct program programs[MEMBERS_MAX][PROGRAMS];
/* clang-format off */
#define EACH_PROGRAM(p) \
    for (struct program *(p) = *programs; (p) < programs[MEMBERS_MAX - 1] + PROGRAMS; (p)++)
/* clang-format on */

/* Programs make no new calls when the trouble is over. With this they close their files. */
extern bool programs_end;

void programs_start(struct daemon *d);   /* a daemon has taken the mount over */
void programs_end_all(struct member *m); /* its mount has ended */
void programs_abort(struct member *m);   /* its daemon is gone */
void programs_answer(struct fuse_req *call, int error);
bool program_has_loss(struct program *p); /* as poll(2) would say now */
struct program *program_of(pid_t pid);

/* ---- kernel.c: what the code under test uses of libfuse and of the rest of the mount ---- */

void kernel_mount(struct daemon *d); /* makes its files, and the state of .quorum */
struct handle *kernel_open(struct daemon *d, const struct program *p);
struct handle *kernel_revive(struct daemon *d, const struct program *p, struct note *n);

/* ---- delayed.c ---- */

void delayed_collect(struct replica *r, const struct member *m); /* its daemon is gone */
void delayed_deliver(const struct member *m); /* the next one has resumed the session */

/* ---- judge.c ---- */

void judge_store(struct member *m); /* it has applied an entry that nobody had applied */
void judge_soon(void);              /* a program believes more than before */
void judge_event(struct member *m);
void judge_end(void); /* the trouble is over */

/* ---- trouble.c ---- */

void trouble_start(void);
bool trouble_hides_events(void); /* this history has faults that only the comparison mends */
void trouble_set_disks(enum room_left left);

#endif
