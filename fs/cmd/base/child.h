/* The COMMAND of lock and announce. There are three processes:
 *
 * - The wrapper is the one that the user has started. It passes signals on, and ends when and as
 *   COMMAND ends.
 * - The keeper is its child. It holds the lock or the lease, adopts what COMMAND leaves behind,
 *   and stays until all of that has ended.
 * - COMMAND is the keeper's child. All three are in one process group, so it can use the terminal.
 */
#ifndef QFS_FS_CMD_BASE_CHILD_H
#define QFS_FS_CMD_BASE_CHILD_H

#include <signal.h>
#include <sys/types.h>

#include "fs/cmd/base/client.h"

#define CHILD_KEEPER_NAME "qfs-keeper"

/* What the keeper knows of COMMAND. */
struct child {
    pid_t pid;    /* 0: it has ended */
    int status;   /* as waitpid(2) tells it, when it has ended */
    bool guarded; /* it is killed when the wrapper is */
    int signals;  /* a signalfd */
    int wrapper;  /* a socket; -1: the wrapper has ended */
    /* While this is set, child_wait does not let the wrapper end with the status of COMMAND. */
    bool withholds_status;
    /* For each signal: when the keeper got it, and until when COMMAND is taken to have it. */
    int64_t seen_ns[NSIG], delivered_ns[NSIG];
};

/* Runs in the keeper. It calls child_wait until that is true, gives back what it holds, and returns
 * 0. Or it calls child_end, and returns the exit status for the wrapper. */
typedef int (*child_keep_cb)(struct child *child, void *data);

/* Runs c->run, and returns its exit status. If it dies of a signal, so does this process. The
 * descriptor `held` is closed here, and stays open in the keeper and in COMMAND. If the program
 * cannot be run, the status is 126 or 127. */
int child_run(struct client *c, int held, bool guarded, child_keep_cb keep, void *data);
/* Runs c->run without a keeper, and waits for it. `variables` are NAME=VALUE for its environment,
 * and then NULL. It is killed when this process ends. Returns its status as a shell gives it, or -1
 * with errno. */
int child_run_plain(struct client *c, char *const *variables);
/* Fails with status 127 if there is no such program. */
int child_check(struct client *c);

/* True: COMMAND and all its descendants have ended. False: the time is over. */
bool child_wait(struct child *child, int64_t ns);
/* Ends them all: with SIGTERM, and after `grace_ns` with SIGKILL. */
void child_end(struct child *child, int64_t grace_ns);

#endif
