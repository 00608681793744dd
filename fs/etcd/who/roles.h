/* The text of .etcd-roles, and the rights that a user has by its roles. Each word is escaped
 * (lines.h).
 *
 *     ROLE                                    the role exists
 *     ROLE read|write|readwrite KEY [END]     it may do that with a key, or with a range
 */
#ifndef QFS_FS_ETCD_WHO_ROLES_H
#define QFS_FS_ETCD_WHO_ROLES_H

#include "fs/etcd/who/users.h"
#include "store/keys.h"

#define ROLE_ROOT "root"                /* may do everything, also if it has no line */
enum { ROLE_READ = 1, ROLE_WRITE = 2 }; /* etcd's number of a permission is these bits less 1 */

struct grant { /* a line; what it points to belongs to struct roles */
    const char *role;
    unsigned may; /* 0: the line has only the name */
    struct store_range range;
    struct line_place place;
};

struct roles {
    struct grant *all; /* by role, then by range */
    size_t n;
    char *strings;
};

/* As users_parse. */
int roles_parse(const uint8_t *text, size_t len, struct roles *out, struct buf *faults);
void roles_free(struct roles *roles);
/* The lines of a role. NULL and 0: there is no such role. */
const struct grant *roles_find(const struct roles *roles, const char *name, size_t *n);
/* Whether a role can have this range: it has a key, and the end is behind that. */
bool roles_take_range(const struct store_range *range);
/* Appends the line. 0 or QE_NOMEM. */
int grant_print(const struct grant *grant, struct buf *out);

/* What all roles of a user allow together. It never changes, so any thread may ask it. */
struct rights;
/* NULL: out of memory. */
struct rights *rights_new(const struct roles *roles, const struct user *user);
struct rights *rights_ref(struct rights *rights);
void rights_unref(struct rights *rights); /* NULL is fine */
/* Whether each key that the range can have may be read, written or both. */
bool rights_allow(const struct rights *rights, unsigned want, const struct store_range *range);

#endif
