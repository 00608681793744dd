/* How the caller of a request stands to an open file that has written. commit/rules.h says what
 * follows from that. FUSE loop only. */
#ifndef QFS_FS_RELATION_H
#define QFS_FS_RELATION_H

#include "fs/mount/file/handle.h"

struct call {
    const struct inode *in;
    const struct handle *h; /* the open file that it uses; NULL: it uses the file's name */
    pid_t tid;
    bool is_for_locks; /* it acts for all who take part in a lock on the file, and nobody else */
    bool closes;       /* it is a close(2) */
};

/* The first one that applies. */
enum relation {
    REL_HOLDER, /* both take part in a lock (holder.h); it may be the call's own open file */
    REL_OWN,    /* the call uses that open file */
    /* A process with threads has opened both that file and the call's, each with O_TRUNC. Or
     * such a file has replaced its content, which is nobody's business from then on. */
    REL_THREAD,
    /* The caller's process has opened it, or an ancestor: in the same session, unless that has made
     * the file. Or the call uses an open file of the same line (commit/order.h). Neither takes part
     * in a lock. */
    REL_SCRIPT,
    REL_UNLOCKED, /* the same, but one of the two takes part in a lock */
    REL_SESSION,  /* the opener was of the caller's process session */
    REL_STRANGER,
    REL_N
};

enum relation relation_of(const struct call *c, const struct handle *other);
/* Whether they would be REL_THREAD, or REL_SCRIPT, if there were no locks. */
bool relation_is_thread(const struct call *c, const struct handle *other);
bool relation_is_script(const struct call *c, const struct handle *other);
/* Has to be called for each new open file. */
void relation_opened(struct handle *h, pid_t tid);

static inline struct call call_by(const struct handle *h, pid_t tid)
{
    return (struct call){.in = h->in, .h = h, .tid = tid};
}

static inline struct call call_by_name(const struct inode *in, pid_t tid)
{
    return (struct call){.in = in, .tid = tid};
}

#endif
