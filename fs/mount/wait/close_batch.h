/* Decides whether closes wait for further closes, so that their commits share an entry of the log.
 *
 * Programs that make new files in one directory wait for the kernel's lock of it. No request shows
 * them there, so the threads count that have lately closed a file beside other closes. A batch
 * waits for half of them. The other half then goes on while the batch is committed.
 *
 * The functions are for the FUSE loop. Times are those of clock_boottime_ns. */
#ifndef QFS_FS_CLOSE_BATCH_H
#define QFS_FS_CLOSE_BATCH_H

#include <stdint.h>
#include <sys/types.h>

enum {
    BATCH_WRITERS_MIN = 8,   /* fewer writers gain too little from a wait */
    BATCH_WRITERS_MAX = 256, /* so many are told apart */
    BATCH_RECENT_MS = 100,   /* so long a thread counts as a writer after its close */
    BATCH_GAP_MS = 2,        /* a batch ends when no close has come for so long */
    BATCH_WAIT_MAX_MS = 8,   /* and at the latest after this time */
};

/* It begins filled with zeros. */
struct close_batch {
    int64_t closed_ns[BATCH_WRITERS_MAX]; /* by thread: its last close beside other closes */
    int64_t last_close_ns;
    bool is_last_alone; /* no other close was under way at `last_close_ns` */
    int64_t begun_ns;
    unsigned n_ready;  /* closes in the batch */
    unsigned n_wanted; /* closes that the batch waits for */
};

/* A thread begins a close. `is_alone`: no other close is under way. */
void close_batch_note(struct close_batch *b, pid_t tid, bool is_alone, int64_t now_ns);
/* A close is ready for its commit. */
void close_batch_add(struct close_batch *b, int64_t now_ns);
/* Returns how long the batch still waits unless a close comes. 0: commit it now. */
int64_t close_batch_wait_ns(const struct close_batch *b, int64_t now_ns);
/* The closes of the batch go on to their commits. */
void close_batch_end(struct close_batch *b, int64_t now_ns);

#endif
