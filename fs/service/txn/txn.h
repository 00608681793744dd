/* A transaction shows the whole tree as of the revision at which it began: its "picture". Its changes are
 * kept in memory, and shown over the picture. At the commit, all that was read becomes conditions, all changes become
 * operations (txn_split.h), and the store decides. It belongs to the thread of its reader. */
#ifndef QFS_FS_SERVICE_TXN_TXN_H
#define QFS_FS_SERVICE_TXN_TXN_H

#include "fs/common/hash.h"
#include "fs/service/perm.h"
#include "fs/service/service.h"
#include "fs/service/txn/edits.h"

enum {
    TXN_NAME_MAX = 64,
    /* Number of unfinished transactions, and again of finished ones; beyond these, mkdir fails with EMFILE. */
    TXN_PER_UID = 1000,     /* of one user */
    TXN_ALL_MAX = 8192,     /* of all users */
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
    TXN_YIELD_S = 10,       /* or after this time, if its user has reached a limit (txn_limits.c) */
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
    bool content_op;           /* txn->ops has an operation that will carry its content */
    bool attr_op;              /* txn->n_counted includes an operation for its attributes */
    struct store_attr attr;    /* as tree/ shows them */
    int64_t old_size;          /* in the picture */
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
    struct replica *replica;
    struct store_reader *reader;
    struct fs *fs;             /* the mount that shows it in .quorum/txn; else NULL */
    bool (*has_room)(const struct txn *t, size_t bytes); /* by the limits of all its transactions; else NULL */
    char name[TXN_NAME_MAX + 1];
    uint64_t serial;           /* never used again */
    uint64_t view;             /* view number of tree/; another transaction may get it later */
    uid_t uid;                 /* the user who made the transaction */
    gid_t gid;
    pid_t program;             /* the process that it is for; 0: unknown; -1: that has ended */
    bool by_script;            /* that is the parent of the mkdir(1) or mktemp(1) that made it */
    int64_t rev;               /* the revision of the picture */
    int64_t begun_ns;          /* wall clock */
    int64_t used_ns;           /* the last use, in boot time */
    enum txn_state state;
    _Atomic bool overdue;      /* COMMITTING: the result did not come within `timeout` */
    bool doomed;               /* rmdir came while COMMITTING: freed when the result is known */
    unsigned removed;          /* a bit for each entry of its directory that was removed */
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
bool txn_has_listed(struct txn *t, uint64_t dir);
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
int64_t txn_growth(const struct txn *t); /* the bytes that its commit adds to the picture; at least 0 */
void txn_tree_free(struct txn *t); /* frees all that was read and changed */
void txn_fini(struct txn *t);      /* and all else that it owns */

/* ---- txn_xattr.c ---- */

int txn_getxattr(struct txn *t, uint64_t ino, const char *name, struct buf *out); /* records */
int txn_listxattr(struct txn *t, uint64_t ino, struct buf *out);                  /* records */
/* `value` NULL: removes the attribute. */
int txn_setxattr(struct txn *t, uint64_t ino, const char *name, const struct store_bytes *value, uint32_t flags);

#endif
