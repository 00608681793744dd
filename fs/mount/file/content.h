/* Contents of files in memory. Open files that show the same version share one. FUSE loop only. */
#ifndef QFS_FS_CONTENT_H
#define QFS_FS_CONTENT_H

#include "fs/mount/file/inode.h"

#define CONTENT_BYTES_MAX (INT64_C(1) << 30) /* of all open files: then open(2) for reading fails with ENOMEM; for others than root earlier */

enum { CONTENT_EDITED = -1 }; /* the id of what content_edited makes */

struct content {
    struct fs *fs;
    int64_t id;       /* store_attr.content: other versions have other ids */
    int64_t rev;      /* at which the file had it */
    size_t refs;
    struct inode *in; /* whose newest known content it is; NULL: there is a newer one, or the file was deleted */
    struct buf bytes;
};

/* Whether so much more may be held in memory for the user: 0 or QE_NOMEM. */
int content_admit(const struct fs *fs, size_t len, uid_t uid);
/* Counts other memory of open files and directories for the same limit. `now` bytes are used;
 * `counted` remembers the last `now`. */
void content_count(struct fs *fs, size_t now, size_t *counted);
/* The newest content, as a new reference, and its attributes. */
int content_load(struct fs *fs, struct inode *in, uid_t uid, struct content **out, struct store_attr *attr);
/* A new content that is no version of the file: `base` with the edits. */
int content_edited(const struct content *base, const struct edits *edits, uid_t uid, struct content **out);
/* The content at a revision. */
int content_load_at(struct fs *fs, const struct inode *in, int64_t rev, uid_t uid, struct content **out, struct store_attr *attr);
/* The revision at which to read a file: STORE_HEAD, or its last one if it was deleted after the
 * kernel had found its name. It begins the answer's snapshot, in which the result stays true. */
int64_t content_last_rev(struct fs *fs, uint64_t ino);
/* A revision at which a deleted file was still there, and its attributes then, with nlink 0. 0:
 * that is not kept. */
int64_t content_deleted_at(struct fs *fs, uint64_t ino, struct store_attr *attr);
bool content_begins_with(const struct buf *b, const struct buf *begin);
void content_unref(struct content *c); /* NULL is fine */

#endif
