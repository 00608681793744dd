/* What a snapshot of etcd has: the file of `etcdctl snapshot save`, or member/snap/db of a stopped
 * etcd. Functions return 0 or an exit status. */
#ifndef QFS_FS_MIGRATE_IMAGE_H
#define QFS_FS_MIGRATE_IMAGE_H

#include "fs/cmd/migrate/remote.h"

struct image_list { /* of unpacked messages */
    void **all;
    size_t n, cap;
};

struct image_key {
    struct store_bytes key, record; /* `record` is a packed KeyValue; both point into the file */
    size_t order;                   /* of the change */
    bool is_deleted;
};

struct image {                      /* all zeros: an etcd without anything */
    struct store_bytes file;        /* mapped */
    struct image_list users, roles; /* StoredUser and StoredRole, by name */
    bool auth_is_enabled;
    uint64_t auth_revision;  /* rises with each change of these three */
    size_t n_users_with_uid; /* of a quorumfs; they are not among `users` */
    struct buf cut_name;     /* a name with a NUL, escaped; it makes the image unusable */

    /* Only from image_open. */
    int64_t revision;
    struct image_key *keys; /* the live ones, in order */
    size_t n_keys, cap_keys;
    struct image_list leases; /* StoredLease */
};

/* image_close is due after an error, too. */
int image_open(struct client *c, const char *path, struct image *out);
/* Fetches a snapshot into a file without a name in TMPDIR, and reads its users and roles. */
int image_fetch_users(struct remote *from, struct image *out);
void image_close(struct image *image);

#endif
