/* Transactions: the directories .quorum/txn/NAME, with the files commit, require, status,
 * message and tree.tar, and the writable tree tree/. This header is private to fs/mount/control.
 *
 * A transaction shows the whole tree as of the revision at which it began: its "picture". Changes
 * that processes make in tree/ are staged: this member keeps them in memory and shows them over the
 * picture (txn_tree.c). Nothing leaves the member before somebody writes to `commit`. Then
 * all that was read becomes conditions, all changes become operations, and the store decides
 * (txn_commit.c).
 *
 *     OPEN --write to commit--> COMMITTING --> COMMITTED | CONFLICT | FAILED
 *
 * During COMMITTING the file status says `open`, and `unknown` once the setting `timeout` has
 * passed. The result comes all the same, unless the member stops before.
 *
 * FUSE loop only. */
#ifndef QFS_FS_CONTROL_TXN_H
#define QFS_FS_CONTROL_TXN_H


#include "fs/mount/file/edits.h"
#include "fs/mount/fs.h"
#include "fs/common/hash.h"
#include "fs/mount/host/perm.h"

enum {
    TXN_NAME_MAX = 64,
    /* Number of transactions; beyond these, mkdir fails with EMFILE. */
    TXN_PER_UID = 16,       /* of one user, OPEN or COMMITTING */
    TXN_ALL_PER_UID = 1000, /* of one user, finished ones included */
    TXN_ALL_MAX = 8192,     /* of all users, finished ones included */
    /* Size of one transaction; beyond these, a change or read fails with E2BIG. */
    TXN_OPS_MAX = 16384,    /* operations */
    TXN_OPS_FEW = 40,       /* the same with the failpoint txn.ops */
    TXN_READS_MAX = 1 << 18, /* records of reads; as many lines in `require` */
    TXN_BYTES_MAX = 64 << 20, /* staged names, contents and attributes. The contents that writers
                               * read have as much again; beyond that, read fails with ENOMEM */
    TXN_REQUIRE_BYTES_MAX = 1 << 20, /* text of `require` */
    /* Memory of all unfinished transactions; beyond these, E2BIG. */
    TXN_USER_BYTES_MAX = 256 << 20,  /* of one user; root has no limit of its own */
    TXN_MEMBER_BYTES_MAX = 1 << 30,  /* of all users */
    TXN_READ_COST = 192,    /* bytes counted for the record of a read */
    TXN_OP_COST = 64,       /* bytes counted for an operation, besides names and contents */
    TXN_IDLE_S = 3600,      /* a transaction ends after this time without use */
    TXN_KEPT_S = 1,         /* for how long the kernel may keep attributes that only this
                             * transaction changes: cp -r walks there again for each file */
};

/* A name in a directory that differs from the picture. */
struct txn_entry {
    uint64_t ino;         /* 0: the name was removed */
    UT_hash_handle hh;
    char name[];          /* key */
};

/* An extended attribute that was set or removed. */
struct txn_xattr {
    struct txn_xattr *next;
    struct buf value;
    bool removed;
    bool there;           /* the picture has it */
    size_t old_len;       /* length of its value in the picture */
    UT_hash_handle hh;    /* in xattrs_by_name */
    char name[];
};

/* An inode that the transaction has made or changed. It is kept until the transaction ends, also
 * when its last name was removed, since processes may have it open. */
struct txn_node {
    uint64_t ino;              /* key */
    bool fresh;                /* made in this transaction: the picture does not have it */
    bool dead;                 /* removed in this transaction */
    bool moved;                /* renamed in this transaction */
    bool content_op;           /* txn->ops has an operation that will carry its content */
    bool attr_op;              /* txn->n_counted includes an operation for its attributes */
    struct store_attr attr;    /* as tree/ shows them */
    struct txn_entry *entries; /* of a directory; owned */
    struct edits edits;        /* changes of the content */
    struct buf view;           /* if has_view: the content with the edits applied, or the target of
                                * a fresh symlink */
    size_t view_counted;       /* the part of txn->view_bytes that `view` accounts for */
    bool has_view;
    uint32_t valid;            /* STORE_ATTR_*: attributes that the commit has to set */
    struct txn_xattr *xattrs;  /* the latest first; owned */
    struct txn_xattr *xattrs_by_name; /* the same */
    size_t xattr_bytes;        /* if there are `xattrs`: names and values of all that tree/ shows */
    UT_hash_handle hh;
};

/* A change, in the order in which changes were made. Contents and attributes are not noted here:
 * the commit takes them from the nodes, as they are at the end. */
struct txn_op {
    enum store_op_kind kind;
    uint64_t ino;              /* the inode that is made, changed, moved or removed */
    uint64_t parent, parent2;
    char *name, *name2;        /* owned */
    uint32_t flags;
};

/* A thing that was read, recorded once: the commit has the condition that it is unchanged. */
struct txn_read {
    enum store_condition_kind kind;
    uint64_t ino;              /* the inode that was found; 0: the name was free */
    uint64_t parent;           /* the directory of the name; without a name: the same as ino */
    UT_hash_handle hh;
    size_t name_len;
    uint8_t key[];             /* kind, parent, name */
};

enum txn_state { TXN_OPEN, TXN_COMMITTING, TXN_COMMITTED, TXN_CONFLICT, TXN_FAILED };

struct txn {
    struct fs *fs;
    char name[TXN_NAME_MAX + 1];
    uint64_t serial;           /* never used again */
    uint64_t view;             /* view number of tree/; another transaction may get it later */
    uid_t uid;                 /* the user who made the transaction */
    gid_t gid;
    int64_t rev;               /* the revision of the picture */
    int64_t begun_ns;          /* wall clock */
    int64_t used_ns;           /* the last use, in boot time */
    enum txn_state state;
    _Atomic bool overdue;      /* COMMITTING: the result did not come within `timeout` */
    bool doomed;               /* rmdir came while COMMITTING: freed when the result is known */
    int err;                   /* the result: 0 or QE_* */
    int64_t result_rev;        /* COMMITTED: the revision that has the changes */
    struct buf reason;         /* CONFLICT, FAILED: text for `status` */

    struct txn_node *nodes;    /* hash by inode, in the order of their first change; owned */
    struct txn_read *reads;    /* hash by key, in the order of reading; owned */
    struct txn_op *ops;        /* owned */
    size_t n_ops, cap_ops;
    int spoiled;               /* an error (out of memory) that left a change half done: the commit
                                * fails with it; 0: none */
    uint64_t exposed;          /* a file that would show a private content of tree.tar: the commit fails; or 0 */
    size_t n_counted;          /* how many operations the commit will have, at most */
    size_t bytes;              /* staged */
    size_t view_bytes;         /* of the nodes' `view` */

    char message[STORE_AUTHOR_NAME_MAX + 1]; /* why the change is made, for the history */

    /* What was written to `require`. */
    struct buf require;        /* the lines as text */
    struct buf conditions;     /* struct store_condition; the pointers in them are offsets into
                                * `require_bytes` */
    struct buf require_bytes;
    struct buf require_lines;  /* size_t: where in `require` the line of each condition begins */

    struct txn_tar *tar;       /* the open file tree.tar; NULL: it is not open */
    struct pending *paused;    /* a write to it that goes on at the next txn_tick; or NULL */
    struct txn_commit *commit; /* COMMITTING: private to txn_commit.c */
    struct txn_waiter *waiters; /* writes to `commit` that wait for the result */
    struct note *note;         /* until its commit begins; NULL without a notebook */
    struct txn *next;
};

/* ---- txn_noted.c ---- */

void txn_note(struct txn *t);
void txn_drop_note(struct txn *t);

/* ---- txn.c ---- */

struct txn *txn_of_view(const struct fs *fs, uint64_t view); /* NULL: it has finished */
struct txn *txn_of_serial(const struct fs *fs, uint64_t serial); /* NULL: it was removed */
void txn_used(struct txn *t); /* puts off the end after TXN_IDLE_S */
/* Whether the limits of all transactions allow `bytes` more. */
bool txn_has_room(const struct txn *t, size_t bytes);
/* The result of the commit is known, or that there can be none: answers the writes to `commit`, and
 * frees all that was read and changed. Frees `t` if it is doomed. */
void txn_finish(struct txn *t, enum txn_state state, int err, int64_t rev);
/* The member stops, and the result of the commit will never be known. */
void txn_unknown(struct txn *t);
/* Replies to LOOKUP, or to CREATE if there is a `fi`, with a node in tree/, and counts the node as
 * known to the kernel. Returns what libfuse returned. */
int txn_view_reply_entry(fuse_req_t req, const struct fuse_entry_param *e, struct fuse_file_info *fi);
void txn_view_close_files(struct fs *fs); /* at the end of the mount: no RELEASE comes for them any more */
void txn_view_forget(struct fs *fs, fuse_ino_t node, uint64_t nlookup);
int txn_errno(int err); /* as fs_errno, but QE_2BIG is E2BIG: the transaction is too large */

/* ---- txn_tree.c: what tree/ shows, and changes of it ----
 *
 * Functions marked "records" note what they read, for the conditions of the commit. Errors besides
 * the usual ones: QE_2BIG: a limit of transactions; QE_STALE: the revision of the picture has been
 * compacted. */

int txn_lookup(struct txn *t, uint64_t parent, const char *name, uint64_t *ino); /* records */
int txn_attr(struct txn *t, uint64_t ino, struct store_attr *out);        /* records */
int txn_attr_unread(struct txn *t, uint64_t ino, struct store_attr *out); /* does not record */
/* Appends the content of a file, or the target of a symlink. Records. */
int txn_content(struct txn *t, uint64_t ino, struct buf *out);
int txn_read_list(struct txn *t, uint64_t dir);  /* only records that the directory was listed */
int txn_read_inode(struct txn *t, uint64_t ino); /* only records that the inode was read */
struct txn_node *txn_node_find(struct txn *t, uint64_t ino); /* NULL: neither made nor changed */
/* Finds or makes the node of an inode that is about to change. QE_STALE with a node in *out: the
 * inode was removed in this transaction. */
int txn_node_get(struct txn *t, uint64_t ino, struct txn_node **out);
/* Whether the transaction is open and has room for so much more. 0 or QE_*. */
int txn_admit(const struct txn *t, size_t bytes, size_t ops);

struct txn_make { enum store_op_kind kind; uint32_t mode, uid, gid /* of the caller */; const char *target; };
/* If the directory has the setgid bit, the inode gets its group; and a directory the bit, too. */
int txn_make(struct txn *t, uint64_t parent, const char *name, const struct txn_make *m, uint64_t *ino);
int txn_remove(struct txn *t, uint64_t parent, const char *name, bool dir);
int txn_rename(struct txn *t, uint64_t parent, const char *name, uint64_t parent2, const char *name2, uint32_t flags);
/* `kills_priv`: the writer is not root, so the file loses its setuid bit, and setgid as well if its
 * group may execute it. */
int txn_write(struct txn *t, uint64_t ino, const void *data, size_t size, off_t off, bool append, bool kills_priv);
int txn_truncate(struct txn *t, uint64_t ino, int64_t size, bool kills_priv);
int txn_setattr(struct txn *t, const struct store_op *set);
/* The present content of a file, for descriptors that are open for writing. It is borrowed until
 * the next change. Records. */
int txn_bytes_of(struct txn *t, uint64_t ino, const struct buf **out);
void txn_drop_view(struct txn *t, uint64_t ino); /* frees that content; it can be made again */
void txn_tree_free(struct txn *t); /* frees all that was read and changed */

/* ---- txn_xattr.c ---- */

int txn_getxattr(struct txn *t, uint64_t ino, const char *name, struct buf *out); /* records */
int txn_listxattr(struct txn *t, uint64_t ino, struct buf *out);                  /* records */
/* `value` NULL: removes the attribute. */
int txn_setxattr(struct txn *t, uint64_t ino, const char *name, const struct store_bytes *value, uint32_t flags);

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
