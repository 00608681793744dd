/* How much of something each user has, so that one user can be kept from taking it all. A table
 * belongs to one thread, or has a lock. NULL is an empty one. */
#ifndef QFS_FS_USAGE_H
#define QFS_FS_USAGE_H

#include <sys/types.h>

#include "fs/common/hash.h"

struct usage {
    uid_t uid; /* key */
    size_t n;  /* not 0 */
    UT_hash_handle hh;
};

size_t usage_of(const struct usage *table, uid_t uid);
size_t usage_all(const struct usage *table); /* of all users */
/* Whether the user may have one more, when all together have `all` and may have `max`: who is not
 * root may not have more than are still free. So a single user gets half of them, at most. */
bool usage_has_room(const struct usage *table, uid_t uid, size_t all, size_t max);
bool usage_add(struct usage **table, uid_t uid, size_t n);  /* false: out of memory, nothing is counted */
void usage_drop(struct usage **table, uid_t uid, size_t n); /* of what was added */
void usage_fini(struct usage **table);

#endif
