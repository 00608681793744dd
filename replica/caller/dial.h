/* Makes the TLS connection of a machine with a token: directly, or through an HTTP proxy. It does
 * not check who has answered. */
#ifndef QFS_REPLICA_CALLER_DIAL_H
#define QFS_REPLICA_CALLER_DIAL_H

#include "replica/caller/caller.h"
#include "replica/tokens/talk.h"

struct dial_request {
    const struct token_member *member;
    const uint8_t *secret; /* of the token */
    const struct pki *pki; /* may be NULL */
    struct token_waiting waiting;
    const char *proxy; /* its URL; NULL: none is tried */
    bool skips_direct; /* only the proxy is tried */
};

/* Waits until the handshake is over. `route` says what to try first, and gets what has worked.
 * Errors come with a sentence. QE_AGAIN: one of the shorter limits of `waiting` has passed. */
int dial_member(const struct dial_request *request, struct token_route *route, struct talk *out,
                struct buf *why);

#endif
