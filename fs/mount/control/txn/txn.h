/* Transactions: the directories .quorum/txn/NAME, with the files commit, require, status,
 * message and tree.tar, and the writable tree tree/. This header is private to fs/mount/control.
 *
 * fs/service/txn keeps what is read and changed. Nothing leaves the member before somebody writes to `commit`.
 *
 *     OPEN --write to commit--> COMMITTING --> COMMITTED | CONFLICT | FAILED
 *
 * During COMMITTING the file status says `open`, and `unknown` once the setting `timeout` has
 * passed. The result comes all the same, unless the member stops before.
 *
 * FUSE loop only. */
#ifndef QFS_FS_CONTROL_TXN_H
#define QFS_FS_CONTROL_TXN_H


#include "fs/service/txn/txn.h"
#include "fs/mount/fs.h"
#include "fs/common/hash.h"
#include "fs/mount/host/perm.h"

static inline bool txn_is_unfinished(const struct txn *t)
{
    return t->state == TXN_OPEN || t->state == TXN_COMMITTING;
}

/* ---- txn_limits.c: these end abandoned transactions if they have to ---- */

bool txn_limits_admit(struct fs *fs, uid_t uid); /* whether the user may begin one more */
bool txn_limits_allow_bytes(const struct txn *t, size_t bytes);
bool txn_limits_allow_tar(const struct txn *t, uid_t uid); /* whether the user may open its tree.tar */
void txn_limits_note_program(struct txn *t, pid_t caller); /* `caller` waits in mkdir */

/* ---- txn_noted.c ---- */

void txn_note(struct txn *t);
void txn_drop_note(struct txn *t);

/* ---- txn.c ---- */

struct txn *txn_of_view(const struct fs *fs, uint64_t view); /* NULL: it has finished */
struct txn *txn_of_serial(const struct fs *fs, uint64_t serial); /* NULL: it was removed */
void txn_used(struct txn *t); /* puts off the end after TXN_IDLE_S */
void txn_free(struct txn *t); /* not during its commit, unless the mount ends */
/* The result of the commit is known, or that there can be none: answers the writes to `commit`, and
 * frees all that was read and changed. Frees `t` if it is doomed. */
void txn_finish(struct txn *t, enum txn_state state, int err, int64_t rev);
/* The member stops, and the result of the commit will never be known. */
void txn_unknown(struct txn *t);
void txn_view_close_files(struct fs *fs); /* at the end of the mount: no RELEASE comes for them any more */
int txn_errno(int err); /* as fs_errno, but QE_2BIG is E2BIG: the transaction is too large */

/* ---- txn_numbers.c ---- */

/* A view number for tree/ that no unfinished transaction has. 0: there is none. If possible the
 * kernel knows no node of that view any more: a process that still has a file open in the tree of a
 * finished transaction should not get into the tree of another one. */
uint64_t txn_new_view(struct fs *fs);
/* Replies to LOOKUP, or to CREATE if there is a `fi`, with a node in tree/, and counts the node as
 * known to the kernel. Returns what libfuse returned. */
int txn_view_reply_entry(fuse_req_t req, const struct fuse_entry_param *e, struct fuse_file_info *fi);
void txn_view_forget(struct fs *fs, fuse_ino_t node, uint64_t nlookup);

/* ---- txn_copy.c ---- */

/* Makes a copy of a file or a symlink, with all its attributes. Records. */
int txn_copy(struct txn *t, uint64_t source, uint64_t parent, const char *name, uint64_t *ino);

/* ---- txn_require.c ---- */

/* Carries out a write(2) to `require`, and replies. */
void txn_require_write(fuse_req_t req, struct txn *t, const char *data, size_t size);
/* Takes one line of `require`. 0; QE_INVAL, QE_ACCES, QE_2BIG, with a sentence in `why`; other
 * QE_*. After a failure `t` is as before. */
int txn_require(struct txn *t, const struct perm *who, const char *line, struct buf *why);
/* Whether `who` may look at all paths of `require` as they are now. 0, QE_ACCES or other QE_*. */
int txn_require_allowed(struct txn *t, const struct perm *who);

/* ---- txn_tar.c: the file tree.tar ---- */

void txn_tar_open(fuse_req_t req, struct txn *t, struct fuse_file_info *fi);
void txn_tar_write(fuse_req_t req, const char *data, size_t size, struct fuse_file_info *fi);
void txn_tar_release(fuse_req_t req, struct fuse_file_info *fi);
/* The transaction has ended, so an open tree.tar gives up its unpacker. */
void txn_tar_dismiss(struct txn *t);
/* Whether only a part of an archive has come so far. */
bool txn_tar_unfinished(const struct txn *t);

/* ---- txn_commit.c ---- */

/* Fails an open transaction because a part of it was refused: the inode, or `name` in that
 * directory. Scripts commit without checking each step, and must not commit the rest. */
void txn_fail_at(struct txn *t, uint64_t ino, const char *name, int err, const char *why);

/* Begins to commit for the caller of `req`. txn_finish is called when the result is known, perhaps
 * before this returns. */
void txn_commit_start(struct txn *t, fuse_req_t req);

/* ---- txn_view.c ---- */

/* Fills in the entry of an inode in tree/. */
void txn_view_entry(struct txn *t, uint64_t ino, const struct store_attr *a, struct fuse_entry_param *e);

#endif
