/* What caller.c shares with copy.c, which keeps the follower's listing. */
#ifndef QFS_REPLICA_CALLER_CALLER_INTERNAL_H
#define QFS_REPLICA_CALLER_CALLER_INTERNAL_H

#include "replica/caller/caller.h"
#include "replica/tokens/talk.h"
#include "replica/tokens/tokens.pb-c.h"

#define CALL(KIND, field, body) \
    (&(Qfp__Call){.base = PROTOBUF_C_MESSAGE_INIT(&qfp__call__descriptor), \
                  .kind_case = QFP__CALL__KIND_##KIND, \
                  .field = (body)})

struct token_caller {
    struct talk talk;
    int cancel_fd;
    int patience_ms;                  /* with a member that says nothing */
    char *path;                       /* owned; that it follows, or NULL */
    char *paths[TOKEN_PATHS_MAX + 1]; /* owned */
    bool has_listing, has_unfinished, shows_hurried;
    uint64_t above_sum;
    bool needs_proof; /* the member is not known by its key */
    int64_t level;    /* of the store */
    int64_t until_s;
    bool is_asking; /* an Ask is open */
};

/* Sends a call, unless that is NULL, and waits for an answer that is no refusal. The caller frees
 * that. */
int caller_exchange(struct token_caller *c, const Qfp__Call *call, Qfp__Answer **out,
                    struct buf *why);
/* Closes the connection, and says why. Returns `err`. */
int caller_fail(struct token_caller *c, int err, const char *text, struct buf *why);

#endif
