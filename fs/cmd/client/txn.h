/* A transaction of .quorum/txn that makes a list of changes. All functions return 0 or an exit
 * status. */
#ifndef QFS_FS_CLIENT_TXN_H
#define QFS_FS_CLIENT_TXN_H

#include "fs/cmd/client/compare.h"
#include "fs/cmd/client/patience.h"

struct client_txn {
    struct client *c;
    const char *dir;  /* .quorum/txn/NAME */
    struct side tree; /* its view */
    int64_t seen;     /* a revision that is not before the one at which it began */
    int64_t time_ns;  /* that all which is sent gets as its mtime; 0: that of the source */
    enum { CLIENT_TXN_SURE, CLIENT_TXN_TIMED_OUT, CLIENT_TXN_MEMBER_GONE } doubt; /* of a commit */
};

int client_txn_begin(struct client *c, struct client_txn *t);
/* Removes what is to be removed, and sends the rest from k->new as one archive. `top` is the path
 * that was compared. */
int client_txn_stage(struct client_txn *t, struct comparison *k, const char *top);
/* Whether `x` is a read-only directory of this user. Staging opens it if a name in it is not
 * `same`. */
bool client_txn_must_open(struct client_txn *t, const struct change *x);
/* `rev` gets the revision of the commit. If nothing has changed, it is an older one. */
int client_txn_commit(struct client_txn *t, int64_t *rev);
/* The same for changes of `path`. If an outage hides the result, it waits to learn it. */
int client_txn_commit_patiently(struct client_txn *t, struct patience *patience, const char *path,
                                int64_t *rev);
/* Says that a step with a path of the tree has failed. */
int client_txn_fail(struct client_txn *t, const char *doing, const char *path, int error);
/* Abandons the transaction, or forgets a finished one. */
void client_txn_end(struct client_txn *t);

#endif
