/* All replies to OPEN, OPENDIR and CREATE. With a notebook the kernel gets the number of a note in
 * place of fi->fh, and fs/mount/linger/edge.h translates it back.
 *
 * The functions return false if the caller did not get the file. Then no RELEASE will come. FUSE
 * loop only. */
#ifndef QFS_FS_OPENED_H
#define QFS_FS_OPENED_H

#include "fs/mount/host/notebook.h"

/* Fills in the note of fi->fh, and returns its kind. With a NULL note the object has lost it. */
typedef enum note_kind (*opened_note_cb)(void *object, struct note *n);

/* `e` is the entry of a CREATE, or NULL. `describe` is NULL for what ends with this daemon. */
bool opened_reply(fuse_req_t req, const struct fuse_entry_param *e, const struct fuse_file_info *fi,
                  opened_note_cb describe);
bool opened_reply_control(fuse_req_t req, const struct fuse_file_info *fi);
/* A control file that has no position, like a pipe: its readers do not wait for each other. */
bool opened_reply_stream(fuse_req_t req, const struct fuse_file_info *fi);

#endif
