/* Who a client is, and what its roles allow.
 *
 * The first of these counts: its token, the common name of its certificate, the credentials of its
 * Unix socket, the setting etcd-user, and the owner of its socket on loopback. While authentication
 * is enabled, only the first two count.
 *
 * A local client is one whose UID the kernel has told. If that is N, and the user `uid=N` has
 * roles, the client acts by those. */
#ifndef QFS_FS_ETCD_WHO_H
#define QFS_FS_ETCD_WHO_H

#include <netinet/in.h>
#include <sys/socket.h>

#include "fs/etcd/base/server_internal.h"

/* A user. Connections and calls share it. */
struct identity {
    struct api_client is;
    unsigned refs;
    bool is_local;         /* it stands for local clients, and not for a login or for etcd-user */
    bool incomplete;       /* its groups are being looked up; review_calls tells the end of that */
    bool lacks_groups;     /* that has failed, so its rights are not known */
    bool revoked;          /* its password or ids have changed, or it was deleted */
    struct rights *rights; /* of its roles; NULL: they were not asked for since a change */
    struct passed_lease *passed; /* permit.c; owned; NULL: none */
};
void identity_unref(struct identity *client); /* NULL is fine */

/* What a connection says about its client. */
struct caller {
    char from[80];                      /* for the log */
    char address[INET6_ADDRSTRLEN + 1]; /* "": it uses a Unix socket */
    struct identity *by_socket;         /* NULL: its socket does not let it in */
    const char *lacks;                  /* then: why not, for the log */
    bool forbidden;                     /* then: its user is known, and has no access */
    char *common_name;                  /* of its certificate; owned; NULL: it has none */
    /* The token that was checked last. */
    char *token;
    struct identity *by_token;
    int64_t token_checked_ns;
    int64_t token_enabled_at; /* rules_enabled_at at that time */
    /* Its logins since no password was waiting to be checked. */
    uint64_t login_round;
    size_t n_logins;
};

/* Makes server->who. Fails with a sentence if etcd-user is nobody. */
int who_open(struct api_server *server, struct buf *why);
void who_close(struct who *who);

/* A socket was accepted. `out` must be all zeros. */
void who_connects(struct api_server *server, int fd, struct caller *out);
void who_leaves(struct caller *caller);
/* Whether who_calls should wait for a barrier, since users and roles may have changed elsewhere. */
bool who_needs_barrier(struct api_server *server, const struct caller *caller, const char *token);
/* Whether the token, the certificate or the UID is that of a user who counts at this moment. */
bool who_knows(struct api_server *server, struct caller *caller, const char *token);
/* The client of a call, with a reference. `token` may be "". 0, or an error for rpc_error_of. */
int who_calls(struct api_server *server, struct caller *caller, const char *token,
              struct identity **out);
/* Whether local clients with that UID act by roles. */
bool who_gives_roles(const struct api_server *server, uint32_t uid);
/* 0, or why the client's streams have to end. */
int who_still_counts(const struct api_server *server, const struct identity *client);

/* As api_server_changed. True: who_look is due. Any thread. */
bool who_changed(struct who *who, const struct store_change *changes, size_t n, int64_t rev);
/* Reads users and roles again if they have changed. Cheap. */
void who_look(struct api_server *server);
/* Appends a line of `health` for each of their files that is ignored, or has a line that is. */
int who_print_ignored(const struct api_server *server, struct buf *out);

#endif
