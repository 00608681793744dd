/* The text of .etcd-users. A user has either a UID or roles:
 *
 *     NAME:UID:GID,...:HASH
 *     NAME::ROLE,...:HASH       the names in such a line are escaped (lines.h)
 */
#ifndef QFS_FS_ETCD_WHO_USERS_H
#define QFS_FS_ETCD_WHO_USERS_H

#include "fs/etcd/who/lines.h"

enum { USERS_NAME_MAX = LINES_NAME_MAX, USERS_GROUPS_MAX = 64, USERS_HASH_MAX = 255 };

struct user { /* its strings belong to struct users */
    const char *name;
    const char *hash;  /* of crypt(3); "": the user has no password */
    bool by_roles;     /* it has no UID */
    bool is_ambiguous; /* its name has other lines, too */
    uint32_t uid, groups[USERS_GROUPS_MAX];
    size_t n_groups;   /* at least 1 */
    const char *roles; /* one string after the other; an empty one ends them */
    struct line_place place;
    /* The caller's; NULL at first. The second is for the local clients that have its roles. */
    struct identity *client, *local_client;
};

struct users {
    struct user *all; /* by name */
    size_t n;
    size_t n_ambiguous; /* behind those in `all`: the lines of names that have several */
    bool only_roles;    /* there are users with roles, and no other lines but comments */
    char *strings;
};

/* A bad line is left out, and so are all lines of a name that has several. `faults` gets a sentence
 * about the first of these, without any of its text. 0, QE_NOMEM, or QE_INVAL: it is no text.
 * users_free is due in each case. */
int users_parse(const uint8_t *text, size_t len, struct users *out, struct buf *faults);
void users_free(struct users *users);
struct user *users_find(const struct users *users, const char *name);
/* Whether the name has several lines. */
bool users_are_many(const struct users *users, const char *name);
/* Whether both are the same person with the same password. Their roles may differ. */
bool users_are_equal(const struct user *a, const struct user *b);
bool users_is_hash(const char *hash);

#define USER_EACH_ROLE(user, role) \
    for (const char *(role) = (user)->roles; *(role); (role) += strlen(role) + 1)
bool user_has_role(const struct user *user, const char *name);
/* Appends the user's line, with one role more and one less. Both may be NULL. 0 or QE_NOMEM. */
int user_print(const struct user *user, const char *with, const char *without, struct buf *out);

#endif
