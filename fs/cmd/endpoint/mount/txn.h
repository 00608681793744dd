/* An update on a mount is a directory in .quorum/txn, so the kernel checks its user. Functions that
 * return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_ENDPOINT_MOUNT_TXN_H
#define QFS_FS_CMD_ENDPOINT_MOUNT_TXN_H

#include "fs/cmd/endpoint/endpoint_internal.h"
#include "fs/common/served_socket.h"

struct mount_update {
    const char *dir;                                               /* .quorum/txn/NAME */
    enum { MOUNT_SURE, MOUNT_TIMED_OUT, MOUNT_MEMBER_GONE } doubt; /* of the commit */
    bool is_committed;
    /* The directories of the leases of `put --ttl` that it gives to a file, and takes from files.
     */
    const char *new_lease, *old_leases[SERVED_TTL_LEASES_DROPPED];
    size_t n_old_leases;
};

extern const struct update_ops mount_update_ops;

/* Pauses before another try at a full limit of transactions. `tries` begins with 0. False: give up.
 */
bool mount_await_turn(int *tries);

/* stage.c */
bool mount_needs_same(struct update *u, const struct changes *changes);
int mount_stage(struct update *u, struct comparison *k);
void mount_drop_unchanged(struct update *u, int64_t rev, struct changes *changes);
/* Explains a failure with the file `status`. */
int mount_explain_refusal(struct update *u, int error);

/* put_back.c */
int mount_put_back(struct update *u, struct comparison *k, struct side *before);

/* put.c */
int mount_put(struct update *u, const struct update_value *value);
/* Notes that the file is about to lose its lease, and says whether it has one. */
bool mount_note_lease(struct update *u, const struct side_entry *e);
/* Ends the leases that the commit, or its failure, has left without a file. */
void mount_drop_leases(struct update *u);

#endif
