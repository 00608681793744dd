/* Copies: files of .quorum that are made when they are opened, like snapshot.db.
 *
 *   1. open(2) has a worker write an unlinked file in the member's directory, and returns when that
 *      is complete. So an error is that of open(2), and nobody gets half a copy.
 *   2. Reads come from that file. A slow reader holds up nothing; it only uses disk space.
 *   3. close(2) frees it.
 *
 * Each lookup of a name makes a node of its own, whose size is that of the copy that was opened
 * through it: so fstat(2), sendfile(2) and splice(2) go by the right size. stat(2) is told the size
 * that a copy would have now; told.h tells what happens if it has grown by the open.
 *
 * FUSE loop only, unless a line says otherwise. */
#ifndef QFS_FS_CONTROL_COPY_H
#define QFS_FS_CONTROL_COPY_H

#include "fs/mount/control/told.h"
#include "fs/mount/fs.h"
#include "fs/common/hash.h"
#include "fs/mount/host/usage.h"

struct copy_node {
    uint64_t number; /* hash key; has COPY_NODE, so that a view can have nodes of nodes.h beside these */
    uint64_t nlookup;
    uint64_t st_ino;
    int64_t bytes;   /* size of the copy that was opened last through this node; 0: none was */
    UT_hash_handle hh;
    size_t key_len;
    char key[];      /* what the view knows of it */
};
#define COPY_NODE (UINT64_C(1) << 47)

struct copies { /* all of one kind */
    struct copy_node *nodes;
    uint64_t last_number;
    struct usage *users; /* open copies of each user */
    struct told_sizes told;
};

void copies_fini(struct copies *c);

/* ---- Nodes ---- */

struct copy_node *copy_node_find(const struct copies *c, fuse_ino_t node); /* NULL: unknown */
/* Replies to LOOKUP with a new node of `view`. Fills in e->ino; the caller has filled in the rest. */
void copy_reply_entry(fuse_req_t req, struct copies *c, enum fs_view view, const void *key, size_t len, struct fuse_entry_param *e);
void copy_forget(struct copies *c, fuse_ino_t node, uint64_t nlookup);

/* For a GETATTR of a node that was not opened. Calls `then`, which replies. `wanted` is false if the
 * kernel only checks the permissions for an open(2): no program will see the size. */
typedef void (*copy_asked_cb)(fuse_req_t req, fuse_ino_t node, bool wanted);
void copy_asked(fuse_req_t req, fuse_ino_t node, copy_asked_cb then);
/* Replies to a GETATTR that was `wanted`, and notes the size that the caller is told. */
void copy_reply_size(fuse_req_t req, struct copies *c, const struct stat *st);

/* ---- Making one ---- */

struct copy; /* an open copy: fi->fh */

struct copy_making { /* an OPEN */
    struct fuse_file_info fi;
    fuse_ino_t node;
    struct copies *of;
    int fd;        /* of replica_passing_file; -1 until a worker opens it */
    int64_t bytes; /* what the worker has written, and counted by replica_passing; 0 after an error */
    uid_t uid;
};
/* Counts a copy for the caller. 0 or errno: EROFS: it was opened for writing; EBUSY: of at most
 * `max` copies, a user who is not root has half of what others leave. */
int copy_begin(fuse_req_t req, struct copies *of, fuse_ino_t node, const struct fuse_file_info *fi, size_t max, struct copy_making *m);
/* The end of what copy_begin began: replies, if `req` is not NULL, and takes m->fd. `err`: QE_*. */
void copy_done(struct fs *fs, fuse_req_t req, int err, struct copy_making *m);

/* ---- For struct control_view ---- */

void copy_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi);
void copy_flush(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);
void copy_release(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);

#endif
