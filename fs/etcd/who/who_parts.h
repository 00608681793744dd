/* What the files of this folder share with each other and with auth/. */
#ifndef QFS_FS_ETCD_WHO_PARTS_H
#define QFS_FS_ETCD_WHO_PARTS_H

#include "fs/etcd/base/errors.h"
#include "fs/etcd/who/rules.h"
#include "fs/etcd/who/who.h"

enum { ACCOUNTS_KEPT = 16 };

struct account { /* a user of this machine, whose groups were looked up lately */
    struct identity *client;
    int64_t since_ns;
};

struct who {
    uint32_t own_uid;
    /* The kernel shows these ids for users and groups that the member's namespace does not map.
     * UINT32_MAX: it maps all. */
    uint32_t unmapped_uid, unmapped_gid;
    struct identity *etcd_user; /* NULL: it is not set */
    struct account accounts[ACCOUNTS_KEPT];

    struct rules rules;
    int rules_err;               /* of the last look */
    _Atomic int64_t changed_rev; /* any thread: the last revision that may have changed them */
    int64_t seen_rev;            /* the `changed_rev` that `rules` has; 0: none */

    size_t n_authenticating;
    uint64_t login_round;           /* rises whenever no password waits to be checked */
    struct known_passwords *known;  /* the passwords' worker's; owned; NULL: none yet */
    struct used_token *used_tokens; /* a table; the one that was used last comes last */
    struct auth_change *changes;    /* a list of calls; the first one is at work */
};

/* ---- identity.c ---- */

/* `groups` need not have `gid`. NULL: out of memory. */
struct identity *identity_new(const struct who *who, uint32_t uid, uint32_t gid,
                              const uint32_t *groups, size_t n_groups);
struct identity *identity_ref(struct identity *client);
/* For NAME, UID or UID:GID. QE_NOENT: this machine has no such name. QE_IO: the lookup has
 * failed, and *out may still need identity_unref. Waits. */
int identity_of_setting(const struct who *who, const char *text, struct identity **out);
/* A user of this machine. It may be incomplete. NULL: out of memory. */
struct identity *identity_of_account(struct api_server *server, uint32_t uid);
/* NULL: out of memory. The user keeps the reference. */
struct identity *identity_of_user(const struct who *who, struct user *user);
/* The same for the local clients that act by the user's roles. */
struct identity *identity_of_roles(const struct who *who, struct user *user);
/* The user's roles may have changed. */
void identity_renew(const struct user *user);

/* ---- token.c ---- */

int token_make(struct api_server *server, const struct user *user, struct buf *out);
/* NULL: the token is not valid now. Else it counts as used, which lets it last longer. */
struct user *token_user(struct api_server *server, const char *token);
void tokens_forget(struct who *who);

#endif
