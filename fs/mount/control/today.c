/* Today's permissions for the callers of the mount. */
#include "fs/mount/control/today.h"

int today_allows_caller(fuse_req_t req, uint64_t ino, unsigned want)
{
    struct fs *fs = fs_of(req);
    struct store_today today;
    struct perm who;
    int err;

    if (!fs->opt->default_permissions)
        return 0;
    err = perm_of_caller(req, &who);
    if (err)
        return err;
    today = today_of(&who);
    err = store_today_allows(fs->reader, &today, ino, want);
    perm_fini(&who);
    return err;
}
