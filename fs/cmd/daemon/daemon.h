/* Going into the background: who has typed the command waits until the tree is usable, or learns
 * why it is not. */
#ifndef QFS_FS_DAEMON_H
#define QFS_FS_DAEMON_H

#include "store/base/buf.h"

struct daemon {
    int pipe; /* where the child reports; -1 in the foreground and after the report */
};

/* Forks, before there is any thread. Returns 0 in the child only: the parent waits for its report,
 * prints that, and exits with its status. QE_IO with a sentence: there is no child. */
int daemon_start(struct daemon *d, struct buf *why);
/* The tree is usable: lets the parent exit, and gives up the terminal. In the foreground tells a
 * service manager that waits for it. */
void daemon_ready(struct daemon *d);
/* The mount has failed: reports the sentence and the status, and exits. */
[[noreturn]] void daemon_fail(struct daemon *d, int status, struct buf *why);

/* Closes all descriptors but 0, 1 and 2, since what a shell has left open must not stay open as
 * long as the mount. Opens these three if they are missing, so that no file of ours gets their
 * numbers. Raises the limit of open files. */
void daemon_clean_fds(void);
/* Logs to syslog from now on, or to DIR/log where there is none. 0 or QE_IO. */
int daemon_open_log(const char *dir, struct buf *why);

#endif
