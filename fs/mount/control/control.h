/* The control tree: the directory .quorum and all below it. What the rest of fs needs to know of
 * it.
 *
 * The number of a node has a view (enum fs_view). FS_VIEW_LIVE is the live tree; all other views
 * belong to the control tree, and ops.c passes their requests to the control_* functions here.
 * control.c passes each on to the view of its node (views.h). Each function replies exactly once,
 * at once or later through pending.h.
 *
 * FUSE loop only, where nothing else is said. */
#ifndef QFS_FS_CONTROL_H
#define QFS_FS_CONTROL_H

#include "fs/mount/fs.h"

void control_serve_metrics(struct fs *fs); /* gives the door the series of the mount, before it starts */
int control_start(struct fs *fs); /* before the member starts: makes fs->control. 0 or QE_NOMEM */
void control_begin(struct fs *fs); /* on the FUSE loop, before its first request */
bool control_is_forgotten(struct fs *fs, fuse_ino_t node); /* only an earlier daemon knew what it means */
bool control_shows_tree(fuse_ino_t node); /* its files, or a revision at which to look at them */
void control_end(struct fs *fs);  /* when nothing is pending any more */

/* The entry of .quorum itself, for a LOOKUP in the root of the mount. */
void control_root_entry(struct fs *fs, struct fuse_entry_param *e);

void control_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void control_forget(struct fs *fs, fuse_ino_t node, uint64_t nlookup);
void control_getattr(fuse_req_t req, fuse_ino_t node);
void control_setattr(fuse_req_t req, fuse_ino_t node, struct stat *attr, int valid, struct fuse_file_info *fi);
void control_readlink(fuse_req_t req, fuse_ino_t node);
void control_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void control_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi);
void control_write(fuse_req_t req, fuse_ino_t node, const char *data, size_t size, off_t off, struct fuse_file_info *fi);
void control_ioctl(fuse_req_t req, fuse_ino_t node, unsigned cmd, const void *data, size_t size, struct fuse_file_info *fi);
void control_flush(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void control_fsync(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void control_release(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void control_poll(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, struct fuse_pollhandle *ph);
void control_flock(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, int op);
void control_opendir(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void control_readdir(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi);
void control_releasedir(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void control_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode);
void control_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name);
void control_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi);
void control_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev);
void control_link(fuse_req_t req, fuse_ino_t node, fuse_ino_t parent, const char *name);
void control_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name);
void control_unlink(fuse_req_t req, fuse_ino_t parent, const char *name);
void control_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t parent2, const char *name2, unsigned flags);
void control_getxattr(fuse_req_t req, fuse_ino_t node, const char *name, size_t size);
void control_listxattr(fuse_req_t req, fuse_ino_t node, size_t size);
void control_setxattr(fuse_req_t req, fuse_ino_t node, const char *name, const char *value, size_t size, int flags);
void control_removexattr(fuse_req_t req, fuse_ino_t node, const char *name);

/* ---- Streams of events (watch.c, events.c) ---- */

void watch_look(struct fs *fs); /* after each request: answers reads whose callers got a signal */
/* The member stops. Streams end; one that is within a revision ends after that revision. */
void watch_stop(struct fs *fs);
/* Whether a reader still needs the mount: it has read a part of a revision, or it has read the end
 * of the file and not closed it yet. */
bool watch_in_use(struct fs *fs);
void watch_close(struct fs *fs); /* before the member is stopped */

/* ---- Leases (leases_alive.c) ---- */

/* The store has applied the end of these leases; n 0: any lease may have ended. Wakes processes
 * that poll their files `alive`. Any thread. */
void leases_gone(struct fs *fs, const uint64_t *ids, size_t n);
size_t leases_kept(struct fs *fs); /* number of open files that keep a lease alive */
void leases_close(struct fs *fs); /* when nothing is pending any more */

/* ---- Locks (locks.c, claim.c) ---- */

void lock_files_begin(struct fs *fs); /* before the first request: begins to make inotify events */
void claim_look(struct fs *fs);      /* after each request: answers waiters that got a signal */
void claim_break(struct fs *fs);     /* these two are as flock_break and flock_is_polled */
bool claim_is_polled(const struct fs *fs);
int64_t claim_polled_ns(const struct fs *fs); /* when a holder has last polled; or 0 */
void claim_stop(struct fs *fs);      /* the member stops: answers all waiters */
size_t claim_waiting(struct fs *fs); /* number of requests that wait for a lock */
void claim_close(struct fs *fs, bool keeps_locks); /* before locks_close */

/* ---- Transactions (txn.c) ---- */

/* Answers writes to `commit` whose time is up, and ends transactions that were not used for long.
 * Returns in how many ms it wants to be called again, or -1. */
int txn_tick(struct fs *fs);
size_t txn_count(struct fs *fs); /* number of unfinished transactions */
void txn_close(struct fs *fs);   /* when nothing is pending any more */
struct note;
int txn_revive(struct fs *fs, struct note *n); /* after a restart. 0 or QE_NOMEM */

/* ---- Restarts ---- */

/* These make an open file with NOTE_RESUMES again, and set n->object if it can go on. 0 or QE_NOMEM. */
int lock_file_revive(struct fs *fs, struct note *n);
int leases_revive_alive(struct fs *fs, struct note *n);
int watch_revive(struct fs *fs, struct note *n);
/* Finds or makes the inode of a file in leases/NAME/keys that is open for writing. NULL: out of memory. */
struct inode *leases_revive_key(struct fs *fs, fuse_ino_t node, uint64_t lease, uint64_t ino);
int watch_tick(struct fs *fs);    /* notes the positions of streams. Returns in how many ms it wants to be called again, or -1 */
void watch_freeze(struct fs *fs); /* notes them for the last time */

#endif
