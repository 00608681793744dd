/* Inotify is told of changes that this kernel has not seen: the replayer makes them once more on
 * the mount. README.md beside this file tells the whole way of a change.
 *
 * The store's thread hands each change over when it is applied (replay_changed). The answer to the
 * command tells whether the kernel knows of the change already (replay_answered). If not, the
 * change waits in a queue until a worker of the replayer has carried it out. What the worker asks
 * for meanwhile is answered by replay_view_*. FUSE loop only unless a function says otherwise. */
#ifndef QFS_FS_REPLAY_H
#define QFS_FS_REPLAY_H

#include "fs/mount/wait/pending.h"

struct replay_stats {
    uint64_t replayed;   /* carried out */
    uint64_t skipped;    /* nobody can be watching */
    uint64_t superseded; /* a later change of the file, or a local one of the name, tells enough */
    uint64_t failed;     /* could not be carried out */
    uint64_t reread;     /* read from the store again, because too many came at once */
    uint64_t queued;     /* waiting now */
    struct replica_hist lag; /* from applied to carried out */
};
void replay_stats(struct fs *fs, struct replay_stats *out);

/* ---- Life (mount.c) ---- */

/* Makes fs->replay, before requests can come. 0 or QE_*. */
int replay_begin(struct fs *fs);
/* Begins to take changes, when the tree is mounted. */
int replay_open(struct fs *fs);
int replay_fd(struct fs *fs);                    /* readable when replay_woken has work */
void replay_woken(struct fs *fs);
void replay_drain(struct fs *fs);                /* before each request: takes changes in */
void replay_look(struct fs *fs);                 /* between requests: reads what workers report */
/* What has to be done by the clock. Returns how many ms the loop may wait: `wait_ms` or less. */
int replay_tick(struct fs *fs, int wait_ms);
void replay_stop(struct fs *fs);                 /* no changes are told any more */
void replay_close(struct fs *fs);                /* when the mount is gone and replica has stopped */

/* ---- What was changed (store thread) ---- */

/* A batch was applied: all its changes, in order. `n` > 0. */
void replay_changed(struct fs *fs, const struct store_change *changes, size_t n);
/* The command of this member that made revision `rev` is answered. Comes after replay_changed, and
 * before the caller gets its answer. */
void replay_answered(struct fs *fs, int64_t rev, enum pending_news news);
/* A caller was told ETIMEDOUT. Its command may still be applied, and then nobody is answered. Any
 * thread. */
void replay_timed_out(struct fs *fs);
/* Another member's database has taken the place of ours. What has changed up to `rev` can only be
 * found by looking at all that the kernel knows. */
void replay_installed(struct fs *fs, int64_t rev);
/* Before that, if the old database had another history. Then any file may have changed, whatever
 * its revision says. */
void replay_diverged(struct fs *fs);

/* ---- Control files (FUSE loop) ---- */

/* The file .quorum/ROW/NAME shows something new. `dir` is the node of .quorum/ROW, and `row` lives
 * as long as the mount. The kernel knows the file or its directory. */
void replay_control(struct fs *fs, const char *row, fuse_ino_t dir, fuse_ino_t node, const char *name);

/* ---- Local operations ---- */

/* A local operation submits a command. Its files and directories are locked in the kernel until it
 * is answered, so workers keep away from them until replay_let_go. */
void replay_hold(struct fs *fs, struct pending_hold *hold, const struct store_command *cmd);
/* The same for an lseek(2) that waits. The kernel would keep the size that a worker is told meanwhile,
 * and drop the newer answer for the lseek. */
void replay_hold_node(struct fs *fs, struct pending_hold *hold, fuse_ino_t node);
void replay_let_go(struct fs *fs, struct pending_hold *hold);
/* A commit of an open file of this mount. commit/notify.h decides what it needs. */
struct replay_commit {
    uint64_t file; /* any number that names the open file; 0: its IN_CLOSE_WRITE will not serve */
    uint64_t ino;
    int64_t rev;
    bool is_unfinished;      /* it gets no IN_CLOSE_WRITE */
    bool is_told_again;      /* it gets another IN_MODIFY */
    const char *missed_name; /* then this name in `parent` gets another IN_CREATE before; or NULL */
    uint64_t parent;
    fuse_req_t close;        /* is answered with success after these events; or NULL */
};
/* Causes those events. IN_CLOSE_WRITE follows too, unless the open file is released soon: the kernel
 * sends its own then. */
void replay_committed(struct fs *fs, const struct replay_commit *commit);
/* The revision of the file whose IN_MODIFY is still to come, with no IN_CLOSE_WRITE behind it; or 0. */
int64_t replay_telling(struct fs *fs, uint64_t ino);
/* As replay_committed for a close without a commit, if the open file has such an event to wait for.
 * Fills in `rev`. */
bool replay_keeps_close(struct fs *fs, struct replay_commit *commit);
void replay_released(struct fs *fs, uint64_t file);
/* Whether inotify is still to be told that the inode is deleted. Until then it must not look
 * deleted, or watchers would hear of it too early. */
bool replay_will_delete(struct fs *fs, uint64_t ino);

/* Whether the kernel knows of all applied changes of names in `dir` that are before revision `rev`. */
bool replay_has_told(struct fs *fs, uint64_t dir, int64_t rev);
/* For how many seconds the kernel may keep the attributes of a node without a grant. For a directory
 * that is the time of one walk, unless walks have to wait for the replayer. */
double replay_directory_s(struct fs *fs, fuse_ino_t node);

/* A program is about to be told of the node, so the kernel must not keep what a worker was told.
 * 0, or QE_STALE: that cannot be prevented before the worker has run. A LOOKUP waits for that. */
struct inode;
int replay_take_back(struct fs *fs, struct inode *in);

/* Directories that others have moved to other directories, and that are not moved in the kernel
 * yet. */
bool replay_moves_wait(const struct fs *fs);          /* whether there are any */
bool replay_is_moving(struct fs *fs, uint64_t dir);   /* whether `dir` is one */
bool replay_moves_in(struct fs *fs, uint64_t parent); /* whether one moves from or to `parent` soon */

/* ---- Sizes ---- */

/* A worker makes the kernel take the size that file/size.h has for the node. `done` is called once,
 * with 0 or an errno: perhaps before this returns, and after `wait_ms` at the latest. */
typedef void (*replay_size_cb)(void *data, int error);
void replay_size(struct fs *fs, fuse_ino_t node, int wait_ms, replay_size_cb done, void *data);
/* Whether a worker that is still at work was told another size than the file has now. */
bool replay_told_old_size(struct fs *fs, fuse_ino_t node);

/* ---- Requests of the replayer (ops.c) ---- */

#define REPLAY_FH UINT64_C(1) /* of all files that workers open: nothing of them is stored */

bool replay_is_worker(fuse_req_t req);
bool replay_is_worker_thread(struct fs *fs, pid_t tid);
void replay_view_lookup(fuse_req_t req, fuse_ino_t parent, const char *name);
void replay_view_getattr(fuse_req_t req, fuse_ino_t node);
void replay_view_setattr(fuse_req_t req, fuse_ino_t node);
void replay_view_write(fuse_req_t req, fuse_ino_t node, size_t size);
void replay_view_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void replay_view_create(fuse_req_t req, fuse_ino_t parent, const char *name, struct fuse_file_info *fi);
/* MKNOD, MKDIR and SYMLINK; UNLINK and RMDIR. */
void replay_view_make(fuse_req_t req, fuse_ino_t parent, const char *name);
void replay_view_remove(fuse_req_t req, fuse_ino_t parent, const char *name);
void replay_view_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t parent2, const char *name2);

#endif
