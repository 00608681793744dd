/* Who a client is. The first of these counts: its token, the common name of its certificate, the
 * credentials of its Unix socket, the setting etcd-user, and the owner of its socket on loopback.
 */
#ifndef QFS_FS_ETCD_WHO_H
#define QFS_FS_ETCD_WHO_H

#include <sys/socket.h>

#include "fs/etcd/door_parts.h"

/* A user with groups. Connections and calls share it. */
struct client {
    struct door_client is;
    unsigned refs;
    bool incomplete; /* its groups are being looked up; wire_review tells the end of that */
    bool revoked;    /* its line of .etcd-users has changed */
};
void client_unref(struct client *client); /* NULL is fine */

/* What a connection says about its client. */
struct caller {
    char from[80];            /* for the log */
    struct client *by_socket; /* NULL: its socket does not let it in */
    const char *lacks;        /* then: why not, for the log */
    bool forbidden;           /* then: its user is known, and has no access */
    char *common_name;        /* of its certificate; owned; NULL: it has none */
    /* The token that was checked last. */
    char *token;
    struct client *by_token;
    int64_t token_checked_ns;
    /* Its logins since no password was waiting to be checked. */
    uint64_t login_round;
    size_t n_logins;
};

struct refusal {
    enum rpc_code code;
    const char *text;
};
extern const struct refusal who_bad_token;

/* Makes door->who. Fails with a sentence if etcd-user is nobody. */
int who_open(struct door *door, struct buf *why);
void who_close(struct who *who);

/* A socket was accepted. `out` must be all zeros. */
void who_connects(struct door *door, int fd, struct caller *out);
void who_leaves(struct caller *caller);
/* The client of a call, with a reference. `token` may be "". Returns NULL, or why there is none. */
const struct refusal *who_calls(struct door *door, struct caller *caller, const char *token,
                                struct client **out);
/* Reads .etcd-users again if it has changed. Cheap. */
void who_look(struct door *door);

bool who_is_loopback(const struct sockaddr *address);

/* Authenticate and AuthStatus. */
extern const struct rpc_method who_methods[];

#endif
