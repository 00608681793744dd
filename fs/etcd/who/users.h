/* The text of .etcd-users: lines of NAME:UID:GID,...:HASH. Blank lines and those that begin with #
 * do not count. */
#ifndef QFS_FS_ETCD_WHO_USERS_H
#define QFS_FS_ETCD_WHO_USERS_H

#include <stdbool.h>

#include "store/base/buf.h"

enum { USERS_NAME_MAX = 128, USERS_GROUPS_MAX = 64, USERS_HASH_MAX = 255 };

struct user {
    char name[USERS_NAME_MAX + 1];
    char hash[USERS_HASH_MAX + 1]; /* of crypt(3); "": the user has no password */
    uint32_t uid, groups[USERS_GROUPS_MAX];
    size_t n_groups;       /* at least 1 */
    struct client *client; /* the caller's; NULL at first */
};

struct users {
    struct user *all; /* by name; free with free() */
    size_t n;
};

/* A bad line is left out, and so are all lines of a name that has several. `faults` gets a sentence
 * about the first of these, without any of its text. 0, QE_NOMEM, or QE_INVAL: it is no text. */
int users_parse(const uint8_t *text, size_t len, struct users *out, struct buf *faults);
struct user *users_find(const struct users *users, const char *name);
bool users_are_equal(const struct user *a, const struct user *b);

#endif
