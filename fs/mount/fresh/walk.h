/* walk: what a thread was told on its way along a path.
 *
 * The kernel does not say which requests belong to one system call. It names the thread, and a
 * thread makes one call at a time. All functions here are about the thread that has sent `req`.
 * Threads of other pid namespaces have no number, so nothing is remembered of them. FUSE loop only. */
#ifndef QFS_FS_WALK_H
#define QFS_FS_WALK_H

#include "fs/mount/fs.h"

enum { WALKS_MAX = 8192 }; /* threads that are remembered; the one that has rested longest gives way */
enum { WALK_DOUBLES_MAX = 2 }; /* so often the kernel may ask for one name in one call */

/* A directory that the thread was told of, while the kernel has it elsewhere: moves.c. */
struct walk_moving {
    fuse_ino_t dir, parent;
    uint64_t shape; /* of the system call: proc_call_of */
    unsigned times; /* that it was told so in this call */
    int64_t until_ns;
};

/* A thread that waits for a majority in a second walk: rewalk.c. 0: that has not happened. */
struct walk_again {
    int64_t sent_ns;    /* when it was told to begin that walk */
    int64_t resumed_ns; /* when its wait there has ended */
};

void walk_close(struct fs *fs); /* frees all */

/* ---- What happens ---- */

void walk_step(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t node); /* LOOKUP finds */
void walk_miss(fuse_req_t req, fuse_ino_t parent);                                    /* or does not */
/* It is to be told ESTALE in `dir`, and its next walk has to ask for the attributes of that. So for a moment the
 * kernel keeps none of any directory, whoever asks. */
void walk_send_back(struct fs *fs, fuse_ino_t dir);
void walk_send_to_root(struct fs *fs); /* its next walk from the root has to ask for the attributes of that */
void walk_pause(fuse_req_t req); /* a request of another kind comes */

/* ---- What follows from it ---- */

/* Whether the last request was a LOOKUP in `parent`. */
bool walk_has_looked(fuse_req_t req, fuse_ino_t parent);
/* Whether the last step of another name led to `node`, and there was no pause since. The kernel may
 * ask once for a name that it knows, and then once anew. So this name may have had a step meanwhile,
 * and the answer is true twice at most. */
bool walk_had_other_name(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t node);
/* Whether the names by which the thread came to `node` at `at_ns` may lead elsewhere by now. The kernel repeats a
 * walk only once, so this is never true of the repetition. */
bool walk_must_repeat(fuse_req_t req, fuse_ino_t node, int64_t at_ns);
bool walk_repeats(fuse_req_t req); /* it is on that repetition */

/* The next request fails with `err` if it is about `node`, and of the same system call, which has that
 * `shape` (proc_call_of). False: that cannot be remembered. */
bool walk_owe_error(fuse_req_t req, fuse_ino_t node, int err, uint64_t shape);
int walk_take_error(fuse_req_t req, fuse_ino_t node); /* that error, once; or 0 */

/* The thread passes a fence. Behind it, the names show the log up to the index `heard`. */
void walk_fenced(fuse_req_t req, uint64_t heard);
uint64_t walk_heard(fuse_req_t req); /* of its last fence; or 0 */

/* Valid until the next function of this file is called. NULL: nothing can be remembered. */
struct walk_moving *walk_moving(fuse_req_t req);
struct walk_again *walk_again(fuse_req_t req, bool makes); /* the same holds; without `makes`, NULL if nothing is remembered yet */
void walk_forget(fuse_req_t req);

#endif
