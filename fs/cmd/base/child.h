/* A user's COMMAND. There are three processes:
 *
 * - The wrapper is the one that the user has started.
 * - The keeper is its child. It adopts what COMMAND leaves behind, so it can end all of that, even
 *   after the wrapper was killed. It stays as long as a process that it could not end.
 * - COMMAND is the keeper's child.
 */
#ifndef QFS_FS_CMD_BASE_CHILD_H
#define QFS_FS_CMD_BASE_CHILD_H

#include <signal.h>
#include <sys/types.h>

#include "fs/cmd/base/client.h"
#include "fs/cmd/base/processes.h"

#define CHILD_KEEPER_NAME "qfs-keeper"

enum { CHILD_HELD_MAX = 2, CHILD_SURVIVES = -1 };

/* Fails with status 127 if c->run is no program. */
int child_check(struct client *c);
/* Replaces this process, or ends it with status 126 or 127. */
[[noreturn]] void child_exec(char *const argv[]);
/* What a shell makes of a status of waitpid(2). */
int child_exit_status(int status);

/* ---- lock and announce ----
 *
 * The wrapper passes signals on, and ends when and as COMMAND ends. The keeper holds the lock or
 * the lease until all descendants have ended. All are in one process group, so that COMMAND can use
 * the terminal.
 *
 * If no descriptor holds the lock, the descendants would outlive it once the keeper is killed. So a
 * guard then stands between wrapper and keeper, outside of that group, and ends them. */

/* What the keeper knows of COMMAND. */
struct child {
    pid_t pid;  /* 0: it has ended */
    int status; /* as waitpid(2) tells it, when it has ended */
    /* Between SIGTERM and SIGKILL. CHILD_SURVIVES: it is not ended when the wrapper is killed. */
    int64_t grace_ns;
    int signals;             /* a signalfd */
    int wrapper;             /* a socket; -1: it is closed */
    bool is_abandoned;       /* the wrapper was killed, or asks for the end */
    bool is_released;        /* the wrapper lets the descendants live on */
    pid_t session;           /* the wrapper's, if the keeper has left it */
    struct pid_list daemons; /* that child_end spares */
    bool is_ended;           /* child_end has run */
    char survivors[ENDING_TEXT_SIZE];
    /* While this is set, child_wait does not let the wrapper end with the status of COMMAND. */
    bool withholds_status;
    const char *holds; /* what the descendants that outlive COMMAND hold on to, for a message */
    /* If it is set, it runs before a signal that asks for the end is passed on, and may take some
     * seconds. */
    void (*before_end)(void *data);
    void *data;
    /* For each signal: when the keeper got it, and until when COMMAND is taken to have it. */
    int64_t seen_ns[NSIG], delivered_ns[NSIG];
};

/* Runs in the keeper. It calls child_wait until that is true, gives back what it holds, and returns
 * 0. Or it calls child_end, and returns the exit status for the wrapper. */
typedef int (*child_keep_cb)(struct child *child, void *data);

/* Call it before making what only the keeper can give back. A signal that would end this process
 * then waits for child_run, which passes it on to COMMAND. */
void child_hold_signals(struct client *c);
/* Runs c->run, and returns its exit status. If it dies of a signal, so does this process. The
 * descriptors `held` may be -1. They are closed here, and stay open in the keeper and in COMMAND.
 */
int child_run(struct client *c, const int held[CHILD_HELD_MAX], int64_t grace_ns,
              child_keep_cb keep, void *data);
/* True: COMMAND and all its descendants have ended. False: the time is over. */
bool child_wait(struct child *child, int64_t ns);
/* Ends them all. False: some are left, and have been named. */
bool child_end(struct child *child);

/* ---- watch and follow ----
 *
 * The wrapper runs one COMMAND after the other. The keeper stands for it as their parent: a signal
 * to the keeper reaches the wrapper. */

struct child_job {
    pid_t keeper;
    int fd;     /* is readable when COMMAND has ended */
    int status; /* from child_finish, as waitpid(2) tells it */
    /* From child_finish: a sentence about the processes that could not be ended, or "". Unless it
     * is empty, the caller has to reap the keeper, which ends after them. */
    char survivors[ENDING_TEXT_SIZE];
};

/* The keeper gets these in the place of a signal's number. */
enum child_fate {
    CHILD_RELEASED = 0,           /* COMMAND ends by itself, and what it has started lives on */
    CHILD_ENDED = -1,             /* it is ended with all its descendants */
    CHILD_ENDED_BUT_DAEMONS = -2, /* likewise, but for those that have detached themselves */
};

/* Runs in the new process, and does not return. */
typedef void (*child_become_cb)(void *data);

/* 0 or an errno. */
int child_start(struct client *c, child_become_cb become, void *data, struct child_job *job);
struct child_watch {
    int64_t timeout_ns; /* 0: none */
    const int *fd;      /* `look` is called when this is readable, and else after look_ms */
    int look_ms;
    const char *(*look)(void *data, bool is_readable); /* returns as child_await does */
    void *data;
};
/* NULL: COMMAND has ended. Else why it has to be ended, as in "did not end within 30 s". A signal
 * that has a handler is such a reason. */
const char *child_await(struct client *c, const struct child_job *job, const struct child_watch *w);
/* The limit of --timeout for a run, or its default. 0 or an exit status. */
int child_take_timeout(struct client *c, int64_t *out_ns);
void child_finish(struct child_job *job, enum child_fate fate);

#endif
