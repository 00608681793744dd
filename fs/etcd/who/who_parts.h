/* What the files of this folder share. */
#ifndef QFS_FS_ETCD_WHO_PARTS_H
#define QFS_FS_ETCD_WHO_PARTS_H

#include "fs/etcd/who/users.h"
#include "fs/etcd/who/who.h"

enum { ACCOUNTS_KEPT = 16 };

struct account { /* a user of this machine, whose groups were looked up lately */
    struct client *client;
    int64_t since_ns;
};

enum users_state { USERS_NONE, USERS_OK, USERS_UNFIT /* there is a file, and it does not count */ };

struct who {
    uint32_t own_uid;
    struct client *etcd_user; /* NULL: it is not set */
    int diag;                 /* a netlink socket, or -1 */
    uint32_t diag_sequence;
    struct account accounts[ACCOUNTS_KEPT];

    enum users_state state;
    struct users users;
    int64_t looked_at_rev;
    struct store_attr file, root; /* as they were when `users` was read */
    size_t n_authenticating;
    uint64_t login_round;           /* rises whenever no password waits to be checked */
    struct used_token *used_tokens; /* a table; the one that was used last comes last */
};

/* ---- client.c ---- */

/* `groups` need not have `gid`. NULL: out of memory. */
struct client *client_new(const struct who *who, uint32_t uid, uint32_t gid, const uint32_t *groups,
                          size_t n_groups);
struct client *client_ref(struct client *client);
/* For NAME, UID or UID:GID. QE_NOENT: this machine has no such name. Waits. */
int client_of_setting(const struct who *who, const char *text, struct client **out);
/* A user of this machine. It may be incomplete. NULL: out of memory. */
struct client *client_of_account(struct door *door, uint32_t uid);

/* ---- auth.c ---- */

/* NULL: out of memory. The user keeps the reference. */
struct client *client_of_user(const struct who *who, struct user *user);
/* NULL: the token is not valid now. Else it counts as used, which lets it last longer. */
struct user *token_user(struct door *door, const char *token);
void tokens_forget(struct who *who);

#endif
