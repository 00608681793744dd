/* Listings: open directories whose names are all collected by open(2), so that reading them later
 * needs nothing but memory. Most views use them.
 *
 * Short lists are made on the FUSE loop: listing_new, listing_add, listing_reply_open. Long ones
 * are made by a worker (fs/mount/wait/work.h): listing_start runs a function of the view there, which
 * calls listing_add, and replies to OPENDIR when that has ended.
 *
 * FUSE loop only, except for listing_add. */
#ifndef QFS_FS_CONTROL_LISTING_H
#define QFS_FS_CONTROL_LISTING_H

#include "fs/mount/host/opened.h"
#include "fs/mount/wait/work.h"

struct listing {
    struct opened_dir opened;
    struct buf names; /* NUL-terminated, one after the other */
    struct buf list;  /* of struct listing_name */
    /* Once the directory is open: */
    size_t counted;   /* bytes given to control__snapshot_add; 0 before */
    struct fs *fs;
    uid_t uid;        /* of the process that opened the directory */
};
static_assert(offsetof(struct listing, opened) == 0, "fi->fh points to both");

/* Adds a name. 0 or QE_NOMEM. */
int listing_add(struct listing *l, const void *name, size_t len, fuse_ino_t node, mode_t type);
/* Replies to OPENDIR with the listing, or with ENOMEM if the user has too many open. The caller
 * must not use `l` afterwards. `keep`: the names never change, so the kernel may cache them. */
void listing_reply_open(fuse_req_t req, struct fuse_file_info *fi, struct listing *l, bool keep);
/* A listing that has "." and ".."; NULL: out of memory. */
struct listing *listing_new(fuse_ino_t node, fuse_ino_t parent);
void listing_free(struct listing *l); /* NULL is fine */

/* A listing that a worker makes. It is the first member of a struct of the view, which is allocated
 * with calloc and given to `run` as its data. */
struct listing_job {
    struct fuse_file_info fi;
    struct listing *out; /* `run` adds names to it; owned */
    bool keep;           /* as for listing_reply_open */
};
/* Calls `run` on a worker's thread, then replies to OPENDIR and frees the job. `job` NULL: replies
 * ENOMEM. */
void listing_start(fuse_req_t req, fuse_ino_t node, fuse_ino_t parent, const struct fuse_file_info *fi, work_run_cb run, struct listing_job *job);
/* The end of listing_start, for views that call work_start themselves: replies, if `req` is not
 * NULL, and frees the job. */
void listing_settle(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data);

/* For struct control_view. */
void listing_readdir(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi);
/* Also for struct control_view: OPENDIR of a directory that is listed as empty. */
void listing_open_empty(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi);

#endif
