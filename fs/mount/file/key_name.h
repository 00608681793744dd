/* The name by which a file of leases/NAME/keys was opened for writing.
 *
 * A service that registers again opens the file of its old lease, which may end at any moment. The
 * write is for the name, so a whole new content then creates the file again. FUSE loop only. */
#ifndef QFS_FS_KEY_NAME_H
#define QFS_FS_KEY_NAME_H

#include "fs/mount/file/handle.h"

struct key_name {
    uint64_t parent;
    char name[STORE_NAME_MAX + 1];
    struct perm opener; /* owned */
};

/* Notes the name of a new open file, if it needs one. Without `name`, the store is asked. 0;
 * QE_STALE: the file has no name any more; QE_NOMEM. */
int key_name_open(struct handle *h, fuse_req_t req, uint64_t parent, const char *name);
void key_name_close(struct handle *h);
/* The condition that the file `ino` still exists. A rename counts as a new name of the open file.
 * The result borrows from `h`. */
struct store_condition key_name_condition(struct handle *h, uint64_t ino);
bool key_name_is_deleted(const struct handle *h);
/* Turns the deleted file into a file in the making (creation.h), with its last rights and `rights`
 * on top. 0 or QE_*. */
int key_name_create_again(struct handle *h, const struct rights *rights);

#endif
