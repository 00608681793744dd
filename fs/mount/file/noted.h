/* Writes nodes and open files to the notebook. fs/mount/linger/revive.c reads them back. The
 * functions do nothing on a mount without a notebook. FUSE loop only. */
#ifndef QFS_FS_NOTED_H
#define QFS_FS_NOTED_H

#include "fs/mount/file/handle.h"
#include "fs/mount/host/notebook.h"

void noted_node_begin(struct fs *fs, struct inode *in);
void noted_node(const struct inode *in); /* after each change of what its note has */

enum note_kind noted_file_begin(void *handle, struct note *n); /* an opened_note_cb */
void noted_file(const struct handle *h);                       /* as noted_node */
/* The kernel has released it. Its note ends, unless a crash could still lose a commit. Then this
 * has to be called again. */
void noted_release(struct handle *h);
/* All open files of a node. A request or a commit for one of them can change what the others show.
 */
void noted_files(struct fs *fs, uint64_t node);
/* Lets libfuse handle a request, also without a notebook. Then notes the files of its node. */
void noted_serve(struct fs *fs, const struct fuse_buf *request);
/* Whether the next daemon would lack something that was written through the open file. */
bool noted_has_writes(const struct handle *h);
/* Takes NOTE_WROTE back from all open files of its inode, if all is committed. */
void noted_settle(const struct handle *h);
/* For tests: logs an error if a crash at this moment would leave a wrong note. */
void noted_compare(struct fs *fs);

#endif
