/* Whether a file is at rest, so that a splice may get a page of it.
 *
 * The kernel keeps that page, and gives it to each open file that asks for it, without a request.
 * It ends the page at the size that it knows. So the page has to be of the newest version, the
 * kernel has to have that size, and no other open file may be about to splice an older version.
 * The kernel drops its pages at each open, so later open files do not matter. FUSE loop only. */
#ifndef QFS_FS_AT_REST_H
#define QFS_FS_AT_REST_H

#include "fs/mount/file/handle.h"

/* An open file of a view whose files can change: .quorum/local, or the tree of a transaction. */
struct view_file {
    struct view_file *prev, *next; /* in fs.view_files, the youngest first */
    fuse_ino_t node;               /* 0: it is in no such view */
    uint64_t version;              /* the same for the same bytes */
    int64_t size;                  /* -1: it has no version, and always shows the newest bytes */
    int64_t opened_ns;
    bool has_ended; /* a read has reached its end */
    struct splicer splicer;
};

void at_rest_add_view_file(struct fs *fs, struct view_file *f, fuse_ino_t node, uint64_t version,
                           int64_t size);
void at_rest_remove_view_file(struct fs *fs, struct view_file *f); /* a zeroed one is ignored */

enum rest {
    REST_NONE,         /* the file is being changed */
    REST_BESIDE_OLDER, /* an idle open file shows an older version, so the page must not stay */
    REST_FOR_ALL,
};

/* Both are asked of an open file that wants a page. If it may get one, the kernel's pages are
 * dropped at the next commit of the file (file/pages.h). */
enum rest at_rest_in_tree(const struct handle *h);
enum rest at_rest_in_local(struct fs *fs, const struct view_file *f);
/* The same for a view that no commit changes. `newest` is the version that an open would get. */
enum rest at_rest_in_view(struct fs *fs, const struct view_file *f, uint64_t newest);

#endif
