/* Files in the making: open(2) has created them, and their first commit is still to come.
 *
 * Such a file has an inode in this mount and none in the store. Only the maker's session and
 * descendants find its name. Its attributes are kept here, so that creating, writing, chmod and utimes
 * become one revision. An inode goes through these states (`in->making`):
 *
 *   NONE    an ordinary file: what the store says is true
 *     |  creation_new: open(2) creates a file
 *   LOCAL   nothing was sent; attributes change here, at once
 *     |  creation_send: the first commit is on its way; further commits of the inode wait for it
 *   SENT    the store may have the file before this mount hears that the commit has succeeded
 *     |  creation_stored: the commit has succeeded
 *   NONE
 *
 *   LOCAL or SENT -> GONE  creation_end: it was unlinked, its writer was killed, or the commit
 *                          failed. Programs that have the file open go on with it in private.
 *   GONE -> NONE           creation_found: its name was found in the store all the same, since the
 *                          commit of which this mount heard no result has taken place
 *
 * FUSE loop only. */
#ifndef QFS_FS_CREATION_H
#define QFS_FS_CREATION_H

#include "fs/service/txn/edits.h"
#include "fs/mount/fs.h"
#include "fs/mount/host/perm.h"

struct inode;

enum creation_state { CREATION_NONE, CREATION_LOCAL, CREATION_SENT, CREATION_GONE };

struct creation { /* of an inode that is LOCAL or SENT */
    struct inode *in;
    uint64_t parent;
    char name[STORE_NAME_MAX + 1];
    size_t name_len;
    uint64_t name_hash;  /* store_name_hash of the two */
    pid_t session;       /* whose processes find the name */
    bool is_being_opened, is_scanned; /* tree/scanner.h */
    pid_t scanner;       /* is_scanned: by this session */
    bool was_missed;     /* a lookup or a listing has lacked the name: early.h */
    int64_t opened_ns;   /* as made_ns, but by clock_boottime_ns; 0: before a restart */
    uint32_t mode, uid, gid;
    uint32_t was_set;    /* STORE_ATTR_*: which of them a chmod or a chown has set */
    int64_t mtime_ns;    /* of the last write; or what utimens has set since */
    int64_t ctime_ns;    /* of the last change */
    int64_t made_ns;     /* when open(2) was called */
    uint64_t lease;      /* the lease that user.quorum.lease attaches the file to; 0: none */
    struct store_xattr *xattrs; /* owned, with names and values */
    size_t n_xattrs;
    struct perm who;     /* owned; the maker: commit.c asks whether he may write a file that took the name first */
    struct edits edits;  /* owned; SENT: what the first commit carries */
    struct creation *prev, *next;
};

/* ---- States ---- */

/* NULL: out of memory. `in` is new. */
struct creation *creation_new(struct fs *fs, struct inode *in, uint64_t parent, const char *name);
/* The same for a file that the last daemon had in the making. Takes what `saved` owns. */
struct creation *creation_restore(struct fs *fs, struct inode *in, struct creation *saved);
/* The first commit begins, with the edits that were moved to creation->edits. */
void creation_send(struct inode *in);
/* The name is bound to inode `ino` of the store. It is another one if somebody else took the name
 * first. */
void creation_stored(struct fs *fs, struct inode *in, uint64_t ino);
/* `err`: what later commits of the inode are told; 0: nothing, since the file was unlinked. */
void creation_end(struct fs *fs, struct inode *in, int err);
void creation_found(struct inode *in); /* nothing happens unless the inode is GONE */
void creation_free(struct fs *fs, struct creation *c); /* for inode.c: the inode is freed */
void creation_fini(struct creation *c);                /* frees only what it owns */

/* ---- Questions about an inode. NULL, an inode that the kernel does not know, is no file in the
 * making. ---- */

bool creation_is_local(const struct inode *in); /* changes of it stay here until its first commit */
bool creation_is_sent(const struct inode *in);
bool creation_is_gone(const struct inode *in);
/* In the making, and the store does not have it yet: only its session sees the file. */
bool creation_is_hidden(const struct fs *fs, const struct inode *in);
/* Hidden or gone: the store cannot be asked about this file. */
bool creation_is_private(const struct fs *fs, const struct inode *in);

bool creation_is_found_by(const struct creation *c, pid_t tid);
/* The file in the making that the thread finds by that name; PROC_ANY_SESSION: anybody's. `lease`:
 * among the keys of that lease; 0: in the live tree. The two do not see each other's. */
struct creation *creation_find(struct fs *fs, uint64_t lease, uint64_t parent, const char *name, pid_t tid);
bool creation_any_below(struct fs *fs, uint64_t parent);

/* ---- Attributes ---- */

/* As the file's session sees them. The caller knows the size. */
void creation_attr(const struct creation *c, int64_t size, struct store_attr *out);
int creation_setxattr(struct creation *c, const char *name, const void *value, size_t size, int flags);
int creation_removexattr(struct creation *c, const char *name);
const struct store_xattr *creation_xattr(const struct creation *c, const char *name); /* NULL: not set */
/* Whether the store has no file of its name. */
bool creation_name_is_free(struct fs *fs, const struct creation *c);

#endif
