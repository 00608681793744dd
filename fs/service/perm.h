/* Users, and what they may do. Wherever the kernel does not see a path, perm_decide stands in for
 * it: in requests, archives, conditions and the history. Any thread. */
#ifndef QFS_FS_SERVICE_PERM_H
#define QFS_FS_SERVICE_PERM_H

#include <sys/types.h>

#include "store/keys.h"
#include "store/store.h"

enum perm_act {
    PERM_SEARCH = 1, /* these three may be combined, as for access(2) */
    PERM_WRITE = 2,
    PERM_READ = 4,
    PERM_CHMOD = 8, /* or set a time of one's choice */
    PERM_TOUCH,     /* set the present time */
    PERM_XATTR,     /* set or remove an attribute user.* */
    PERM_SETGID,    /* keep the setgid bit in a chmod */
    PERM_CHGRP,     /* give it the group of `other` */
    PERM_REMOVE,    /* from the directory `other` */
    PERM_FOLLOW,    /* a symbolic link in the directory `other` */
};

enum perm_capability { /* the bits are those of capabilities(7) */
                       PERM_CAP_CHOWN = 1 << 0,
                       PERM_CAP_DAC_OVERRIDE = 1 << 1,
                       PERM_CAP_DAC_READ_SEARCH = 1 << 2,
                       PERM_CAP_FOWNER = 1 << 3,
                       PERM_CAP_FSETID = 1 << 4,
                       PERM_CAP_ALL = (1 << 5) - 1,
};

enum { PERM_RANGES_MAX = 340 /* as in Linux */, PERM_OVERFLOW_ID = 65534 };

struct perm_map { /* /proc/PID/uid_map or gid_map */
    size_t n;
    struct perm_range {
        uint32_t inside, outside, count;
    } ranges[PERM_RANGES_MAX];
};

struct perm_namespace { /* a user namespace other than the daemon's */
    unsigned caps;      /* they count only for inodes whose owner and group are mapped */
    struct perm_map uids, gids;
};

struct perm { /* a user with the groups and capabilities of one moment; zeros: root */
    uid_t uid;
    gid_t gid;
    gid_t *groups; /* owned; supplementary */
    size_t n_groups;
    bool hides_groups;         /* it may be in any others */
    unsigned lacks, gained;    /* capabilities that root does not have, or that another user has */
    struct perm_namespace *ns; /* owned; may be NULL */
};

/* Whether Linux would let the user do that to the inode `a`: 0, QE_ACCES or QE_PERM. It looks only
 * at modes and owners. `other` is NULL unless the act names it. */
int perm_decide(const struct perm *p, enum perm_act act, const struct store_attr *a,
                const struct store_attr *other);
/* The same for the bits of access(2). */
bool perm_allows(const struct perm *p, uint32_t mode, uint32_t uid, uint32_t gid, unsigned want);
int perm_to_remove(const struct perm *p, const struct store_attr *dir,
                   const struct store_attr *file);
/* Whether it is root, with the capabilities to change any inode and its owner. */
bool perm_is_root(const struct perm *p);
bool perm_reads_all(const struct perm *p);
bool perm_in_group(const struct perm *p, gid_t gid);

/* An id as the user's processes see it in stat(2). */
uint32_t perm_shown_uid(const struct perm *p, uint32_t uid);
uint32_t perm_shown_gid(const struct perm *p, uint32_t gid);
/* The group that they mean by a number. All ones: none. */
uint32_t perm_meant_gid(const struct perm *p, uint32_t shown);

/* Finds a path from the root, like "a/b", as of a revision. 0; QE_NOENT: it does not exist;
 * QE_ACCES: the user may not search a directory on the way. `p` may be NULL: then nobody is
 * refused. The reader's thread. */
int perm_find(const struct perm *p, struct store_reader *r, int64_t at, const char *path,
              size_t len, struct store_attr *out);
/* The result borrows `who`. */
struct store_today today_of(const struct perm *who);

bool perm_equals(const struct perm *a, const struct perm *b);
void perm_fini(struct perm *p);

#endif
