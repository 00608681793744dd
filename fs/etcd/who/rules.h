/* The three files in the root of the tree that say who may do what, as this member read them last.
 *
 *     .etcd-users   names, passwords, and UIDs or roles (users.h)
 *     .etcd-roles   the ranges of the roles (roles.h)
 *     .etcd-auth    while it exists, authentication is enabled
 *
 * The switch is a file of its own. So an editor that removes a file for a moment cannot turn
 * authentication off. */
#ifndef QFS_FS_ETCD_WHO_RULES_H
#define QFS_FS_ETCD_WHO_RULES_H

#include "fs/etcd/base/server_internal.h"
#include "fs/etcd/who/roles.h"

#define RULES_PREFIX ".etcd-"
enum rules_name { RULES_USERS, RULES_ROLES, RULES_SWITCH, RULES_N };
enum { RULES_FILE_MAX = 1 << 20 };
extern const char *const rules_names[RULES_N];

struct rules_file {
    struct store_attr attr; /* all zeros: there is none */
    const char *unfit;      /* why it does not count, or would not if it were made; NULL: it does */
    bool has_bad_line;
    bool is_by_admin; /* no ordinary user can have brought it into its state */
    struct buf text;  /* ends with a newline, or is empty */
};

struct rules {
    struct store_attr root;
    struct rules_file files[RULES_N];
    struct users users;
    struct roles roles;
    bool enabled; /* each client needs a name, and roles count */
    bool by_name; /* tokens and the names of certificates count */
};

/* Reads the files, unless they are as in `old`; then it returns QE_EXIST. `old` may be NULL. `rev`
 * gets the revision that was seen. After an error `out` is empty. */
int rules_read(struct api_server *server, const struct rules *old, struct rules *out, int64_t *rev);
void rules_free(struct rules *rules);
/* The revision at which .etcd-auth was created. 0: authentication is not enabled. */
int64_t rules_enabled_at(const struct rules *rules);
/* Whether this member is known to have all changes of the files. */
bool rules_are_current(struct api_server *server, const struct rules *rules, uint64_t reached);

#endif
