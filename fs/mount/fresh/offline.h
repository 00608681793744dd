/* What becomes of a read of the live tree whose barrier has timed out. README.md has the rules.
 * FUSE loop only. */
#ifndef QFS_FS_OFFLINE_H
#define QFS_FS_OFFLINE_H

#include "fs/mount/fs.h"

enum offline_verdict {
    OFFLINE_WAIT,
    OFFLINE_ANSWER, /* from the store, which is fresh again or may be stale */
    OFFLINE_FAIL,
    OFFLINE_INTERRUPTED, /* by a signal */
    OFFLINE_ELSEWHERE,   /* its caller has to wait in another request */
    OFFLINE_HAND_OVER,   /* the next daemon should serve it */
};

enum offline_caller {
    OFFLINE_UNKNOWN,
    OFFLINE_PROGRAM,
    OFFLINE_INIT,
    OFFLINE_UNDER_LOCK,
    OFFLINE_WRITER_OR_COMMAND
};

struct offline_read {
    fuse_req_t req;
    int64_t since_ns;  /* when the request came */
    fuse_ino_t node;   /* that it is about */
    bool is_of_writer; /* it is about a file that is open for writing */
    /* Tells a program that reads from a writer. It is asked again after OFFLINE_UNKNOWN. */
    enum offline_caller (*classify)(const struct offline_read *read);
    /* Whether it would hold up others by a long wait, and need not. It is asked once at most. */
    bool (*waits_elsewhere)(const struct offline_read *read);
    void (*resume)(struct offline_read *read, enum offline_verdict verdict); /* has to reply */

    /* Private to offline.c; 0 at first. */
    enum offline_caller caller;
    bool waits_here, has_no_lock;
    uint64_t probe;        /* the number of the first probe that was sent after it came */
    uint64_t signal_round; /* the first one in which its caller's signals are looked at again */
    struct offline_read *prev, *next;
};

/* After OFFLINE_WAIT, `read` has to stay until its `resume` is called with another verdict. */
enum offline_verdict offline_decide(struct fs *fs, struct offline_read *read);
/* Reads are stale although a leader is heard, and a barrier is under way that would end this. So a
 * read need not wait for one of its own. */
bool offline_is_overdue(const struct fs *fs);
/* Reads wait although a leader is heard, and the last barrier for them has timed out. So a LOOKUP
 * should not hold its lock for one of its own. */
bool offline_probes_fail(const struct fs *fs);
/* A barrier has timed out, whether or not its caller still waits. */
void offline_note_timeout(struct fs *fs);
/* Whether a call that is under way may have got a stale answer. */
bool offline_was_stale(const struct fs *fs);

int offline_open(struct fs *fs);
int offline_tick(struct fs *fs);   /* returns in how many ms it wants to be called again, or -1 */
void offline_close(struct fs *fs); /* ends all waits */

#endif
