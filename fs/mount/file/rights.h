/* A mode and an owner that take effect together with a content.
 *
 * `cp -p` truncates a file, writes, sets the mode, and closes. If the mode were committed at once,
 * it would show the old content, which may be a secret. So what a change gives waits for the
 * commit. What it takes away cannot wait: that commit may never come, and another one may come
 * first. FUSE loop only. */
#ifndef QFS_FS_RIGHTS_H
#define QFS_FS_RIGHTS_H

#include "fs/mount/file/creation.h"

enum { RIGHTS_VALID = STORE_ATTR_MODE | STORE_ATTR_UID | STORE_ATTR_GID | STORE_ATTR_KILLPRIV };

/* The mode without setuid, and without setgid if the group may execute. */
uint32_t rights_without_privileges(uint32_t mode);

struct rights {     /* {0}: none are to come */
    uint32_t valid; /* of RIGHTS_VALID */
    struct rights_values {
        uint32_t mode, uid, gid;
    } set, found;          /* `found` is what the store had at the last change */
    int64_t found_version; /* with this content */
    bool are_sent;         /* a commit on its way has them all */
};

/* Makes `attr` what a chmod or a chown makes it. */
void rights_set(const struct store_op *set, struct store_attr *attr);
/* A caller that is shown the rights `shown` makes the change `set`. Gives the operation that takes
 * from the committed file `now` all that the result does not give. Meanwhile a file that changes
 * its owner is root's. `set` becomes the change that follows that operation. False: it needs none.
 */
bool rights_narrow(const struct store_attr *now, const struct store_attr *shown,
                   struct store_op *set, struct store_op *out);
/* Whether the change may give somebody access who has none now. */
bool rights_widen(const struct store_attr *now, const struct store_op *set);
/* Adds what a chmod or a chown sets. `now` is the committed file. */
void rights_add(struct rights *r, const struct store_op *set, const struct store_attr *now);
/* Somebody else makes a later change, which stays. */
void rights_overrule(struct rights *r, const struct store_op *later);
/* Adds them to a commit. A later chmod or chown on another machine stays, too. */
void rights_commit(const struct rights *r, const struct store_attr *now, struct store_op *op);
/* Makes `attr` what that commit would make it. */
void rights_show(const struct rights *r, struct store_attr *attr);

/* Another process has made the file `other` under the name of the new file `c`, which gets its
 * writes. Gives the rights that go with them. QE_ACCES: somebody could read them who cannot read
 * the new file. QE_PERM: the writer may not set what it has set. */
int rights_of_maker(const struct creation *c, const struct store_attr *other, struct rights *out);

#endif
