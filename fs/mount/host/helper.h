/* Helpers: processes that do what the daemon itself must not: wait for its own mount, or parse what
 * anybody may have written.
 *
 * A supervisor is forked before the daemon has a thread or /dev/fuse open, and forks the helpers.
 * So the daemon can have one at any time without forking itself. All end with the daemon
 * (PDEATHSIG, and the end of their sockets).
 *
 *     daemon ── control ──> supervisor: forks a helper for each socket that arrives on `control`
 *        └───── socket ───> helper */
#ifndef QFS_FS_HELPER_H
#define QFS_FS_HELPER_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "store/base/buf.h"

struct helper_kind {
    const char *name;                         /* as ps shows it, at most 15 bytes */
    void (*main)(int sock, const void *data); /* the process ends when it returns */
    const void *data;
    bool harmless; /* it has no rights: another user if the daemon is root, no files but its socket, little memory and time */
};
enum helper { HELPER_REPLAYER, HELPER_UNPACKER, HELPER_N }; /* which of the kinds */

struct helpers {
    int control;      /* to the supervisor */
    pid_t supervisor; /* 0: there is none */
};

/* Forks the supervisor, which keeps the descriptor `keep` for its helpers. There must be no other
 * thread yet. 0, or QE_IO with a sentence. */
int helpers_fork(struct helpers *h, const struct helper_kind kinds[HELPER_N], int keep, struct buf *why);
/* Asks for a helper. `sock` gets our end of a SOCK_SEQPACKET. QE_AGAIN: there is no descriptor or
 * memory now; QE_IO: the supervisor is gone. Any thread. */
int helpers_hire(struct helpers *h, enum helper kind, int *sock);
/* The same for a thread that waits for the helper: each send and receive fails after `wait_ms`. */
int helpers_hire_for(struct helpers *h, enum helper kind, int64_t wait_ms, int *sock);
/* No more helpers are wanted. Any thread. */
void helpers_stop(struct helpers *h);
/* The same, and waits until the supervisor has ended. There must be no other thread. */
void helpers_close(struct helpers *h);

/* In a forked process: closes all that the daemon had open, but for two descriptors. */
void helper_keep_only(int a, int b);

#endif
