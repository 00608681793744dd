/* A mode and an owner that take effect together with a content.
 *
 * `cp -p` truncates a file, writes, sets the mode, and closes. If the mode were committed at once,
 * it would apply to the old content, which may be a secret. FUSE loop only. */
#ifndef QFS_FS_RIGHTS_H
#define QFS_FS_RIGHTS_H

#include "fs/mount/file/creation.h"

enum { RIGHTS_VALID = STORE_ATTR_MODE | STORE_ATTR_UID | STORE_ATTR_GID | STORE_ATTR_KILLPRIV };

struct rights {     /* {0}: none are to come */
    uint32_t valid; /* of RIGHTS_VALID */
    struct rights_values {
        uint32_t mode, uid, gid;
    } set, found; /* `found` is what the store had when each was set */
};

/* Adds what a chmod or a chown sets. `now` is the committed file. */
void rights_add(struct rights *r, const struct store_op *set, const struct store_attr *now);
/* Adds them to a commit. What somebody else has changed since was changed later, and stays. */
void rights_commit(const struct rights *r, const struct store_attr *now, struct store_op *op);
/* Makes `attr` what that commit would make it. */
void rights_show(const struct rights *r, struct store_attr *attr);

/* Another process has made the file `other` under the name of the new file `c`, which gets its
 * writes. Gives the rights that go with them. QE_ACCES: somebody could read them who cannot read
 * the new file. QE_PERM: the writer may not set what it has set. */
int rights_of_maker(const struct creation *c, const struct store_attr *other, struct rights *out);

#endif
