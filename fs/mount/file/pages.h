/* Files that are mapped (mmap). All processes share the pages that the kernel has of such a file,
 * and see the newest content. So when a commit changes the file, by whichever member, the kernel is
 * told to drop them, and is told the new size, before anybody here hears of the commit. */
#ifndef QFS_FS_PAGES_H
#define QFS_FS_PAGES_H

#include "fs/mount/file/inode.h"

int pages_open(struct fs *fs);   /* before replica starts; 0 or QE_NOMEM */
void pages_close(struct fs *fs); /* when replica has stopped */
/* The store thread: something was committed. */
void pages_changed(struct fs *fs, const struct store_change *changes, size_t n);

/* The kernel may have pages of the file from now on. Has to be called again when in->ino has
 * changed. FUSE loop. */
void pages_mapped(struct fs *fs, struct inode *in);
/* The kernel is about to take `end` for the size of the file, from a short READ of pages or from attributes.
 * If a writer has made the file longer, the kernel gets that size back with the commit. FUSE loop. */
void pages_ended(struct fs *fs, const struct inode *in, int64_t end);
/* The newest size that the kernel has been given, in whichever way. The file is longer if another
 * member has appended to it under a lock, until an answer tells the kernel. FUSE loop. */
int64_t pages_given_size(struct fs *fs, const struct inode *in);
/* Whether the kernel has used an open file with O_RDWR for pages, as it does for a writable mapping. */
bool pages_are_writable(const struct inode *in);
/* A READ of pages ends at `end`, and the kernel fills the rest with zeros. sendfile(2) copies those if an
 * append raises the kernel's size meanwhile. We cannot prevent that, so the log says it once. FUSE loop. */
void pages_warn_of_append(const struct handle *reader, int64_t end);
/* Whether the open file will still send a commit. That of its RELEASE may be waiting for an earlier one. If
 * newer pages went to another open file meanwhile, they could be committed first, and then be overwritten. */
bool pages_can_go_to(const struct handle *h);
/* The open file that holds changed pages of the file, or NULL. The kernel writes pages through any open
 * file, and they have to stay in order. So further ones go to this one. */
struct handle *pages_writer(const struct inode *in);
/* The open file other than `h` that got its pages next after `last`, or first if that is NULL. */
const struct handle *pages_next_writer(const struct handle *h, const struct handle *last);
void pages_unmapped(struct fs *fs, const struct inode *in); /* the kernel has forgotten it */

#endif
