/* Users and their groups, and what permission bits allow them. */
#ifndef QFS_FS_SERVICE_PERM_H
#define QFS_FS_SERVICE_PERM_H

#include <sys/types.h>

#include "store/keys.h"
#include "store/store.h"

enum { PERM_SEARCH = 1, PERM_WRITE = 2, PERM_READ = 4 };

struct perm { /* a user with the groups of one moment */
    uid_t uid;
    gid_t gid;
    gid_t *groups; /* owned; supplementary */
    size_t n_groups;
};

void perm_fini(struct perm *p);
/* Whether the user may do all of `want` to something with this owner and mode. Root may. Any
 * thread. */
bool perm_allows(const struct perm *p, uint32_t mode, uint32_t uid, uint32_t gid, unsigned want);
bool perm_in_group(const struct perm *p, gid_t gid);
/* Finds a path from the root, like "a/b", as of a revision. 0; QE_NOENT: it does not exist;
 * QE_ACCES: the user may not search a directory on the way. `p` may be NULL: then nobody is
 * refused. The reader's thread. */
int perm_find(const struct perm *p, struct store_reader *r, int64_t at, const char *path,
              size_t len, struct store_attr *out);
/* Whether the user may unlink a file from its directory. QE_ACCES: no; QE_PERM: the sticky bit
 * forbids it. Any thread. */
int perm_to_remove(const struct perm *p, const struct store_attr *dir,
                   const struct store_attr *file);

/* The result borrows the groups of `who`. Any thread. */
struct store_today today_of(const struct perm *who);

#endif
