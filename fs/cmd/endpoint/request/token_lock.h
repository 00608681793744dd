/* The lock of `quorumfs lock` with a token. It belongs to a lease, which any member renews, and
 * whose TTL is session-ttl and the grace. Counted from before the last answered renewal was sent,
 * the job gets SIGTERM after four fifths of session-ttl. So a fifth is left after its SIGKILL.
 *
 * Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_ENDPOINT_REQUEST_TOKEN_LOCK_H
#define QFS_FS_CMD_ENDPOINT_REQUEST_TOKEN_LOCK_H

#include "fs/cmd/endpoint/request/token_conn.h"

enum { TOKEN_LOCK_BUSY = -1 };

struct token_lock {
    struct token_conn conn;
    struct token_caller_lock call;
    bool has_asked;              /* so there may be a lease */
    _Atomic int64_t until_ns;    /* when the job has to get SIGTERM */
    const char *_Atomic refusal; /* why it has to get it before that */
};

/* The name is the command's first word. */
int token_lock_open(struct token_lock *t, struct client *c, int64_t places, int64_t grace_ns);
/* Sets QUORUMFS_TOKEN. TOKEN_LOCK_BUSY: the deadline has passed. */
int token_lock_take(struct token_lock *t, int64_t deadline_ns);
/* For the wrapper, whose connection the keeper has taken over. It sends nothing. */
void token_lock_disconnect(struct token_lock *t);
/* Runs on a thread of the keeper until the eventfd `done` is written. */
void token_lock_renew(struct token_lock *t, int done);
/* NULL, or why the job has to end. Then the grace is shortened by the time that this comes late. */
const char *token_lock_loss(struct token_lock *t, int64_t *grace_ns);
/* Also leaves the queue. A signal that has ended the wait takes effect here. */
void token_lock_give_back(struct token_lock *t);

#endif
