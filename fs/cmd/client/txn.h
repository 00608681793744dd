/* A transaction that makes a list of changes. On a mount it is one of .quorum/txn, so the kernel
 * checks its user. Without one it is sent as one request (change.h). All functions return 0 or an
 * exit status. */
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
    bool has_conflict; /* it has failed because of other transactions, so another try may work */
    int64_t max_value; /* the setting */
    int64_t from_rev;  /* of a rollback; else 0 */
    struct client_change *change; /* NULL: it is on a mount */
};

/* Its view has at least `path`, with so many levels below it. */
int client_txn_begin(struct client *c, const char *path, uint32_t depth, struct client_txn *t);
/* Makes the directory as mkdir(1) does. */
int client_txn_mkdir(struct client_txn *t, const char *path);
int client_txn_touch(struct client_txn *t, const char *path);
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

/* ---- For change.c ---- */

struct client_source { /* a name of k->new, with the owner and time that it is to get */
    struct stat st;
    struct buf content, xattrs;
};

int client_txn_read_source(struct client_txn *t, struct comparison *k, const struct change *x,
                           struct client_source *out);
/* The message with the mark of --now. NULL: it is too long, as c->why says. */
const char *client_txn_message(struct client *c);
/* The revision in which that pid has changed the path; 0: there is none; -1: the log cannot tell.
 */
int64_t client_txn_find_commit(struct client_txn *t, const char *path, int64_t pid, int64_t head);

#endif
