/* Helpers: processes that do what the daemon itself must not: wait for its own mount, or parse what
 * anybody may have written.
 *
 * A supervisor is forked before the daemon has a thread or /dev/fuse open, and forks the helpers.
 * So the daemon can have one at any time without forking itself. All end with the daemon
 * (PDEATHSIG, and the end of their sockets). If the supervisor dies, the daemon executes its own
 * program for a new one.
 *
 *     daemon ── control ──> supervisor: forks a helper for each socket that arrives on `control`
 *        └───── socket ───> helper */
#ifndef QFS_FS_HELPER_H
#define QFS_FS_HELPER_H

#include <pthread.h>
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

#define HELPERS_NAME "qfs-helpers"

struct helpers {
    pthread_mutex_t mutex; /* for all below, once there are threads */
    int control;           /* to the supervisor */
    pid_t supervisor;      /* 0: it has died, or none is wanted */
    bool are_wanted;
    int kept;              /* these two are for the next supervisor */
    const char *word;
    int64_t spawned_ns;    /* when one was last started again */
};

/* Forks the supervisor, which keeps the descriptor `keep` for its helpers. `keep` belongs to `h` from now on, and `word` is
 * borrowed. There must be no other thread yet. 0, or QE_IO with a sentence. */
int helpers_fork(struct helpers *h, const struct helper_kind kinds[HELPER_N], int keep, const char *word, struct buf *why);
[[noreturn]] void helpers_supervise(const struct helper_kind kinds[HELPER_N], int control, int kept); /* the life of a supervisor */
/* Asks for a helper. `sock` gets our end of a SOCK_SEQPACKET. QE_AGAIN: there is no descriptor, memory or supervisor
 * now; QE_IO: no more helpers are wanted. Any thread. */
int helpers_hire(struct helpers *h, enum helper kind, int *sock);
/* The same for a thread that waits for the helper: each send and receive fails after `wait_ms`. */
int helpers_hire_for(struct helpers *h, enum helper kind, int64_t wait_ms, int *sock);
bool helpers_are_stopped(struct helpers *h); /* a signal has stopped the supervisor. Any thread */
/* No more helpers are wanted. Any thread. */
void helpers_stop(struct helpers *h);
/* The same, and waits until the supervisor has ended. There must be no other thread. */
void helpers_close(struct helpers *h);

/* What a process gets that is started by execution of this program. */
struct helper_spawned {
    int sock, kept; /* `kept` may be `sock` */
    const char *word;
};
/* Starts a process of that name, which a daemon with threads cannot do by fork alone. The process and `*sock` get the two
 * ends of a socket of that `type`. Returns its pid, or -1 with errno. `kept` may be -1. */
pid_t helper_spawn(const char *name, int type, int kept, const char *word, int *sock);
bool helper_is_spawned(const char *name, int argc, char *argv[], struct helper_spawned *out);

/* In a forked process: closes all that the daemon had open, but for two descriptors. */
void helper_keep_only(int a, int b);

#endif
