/* The side of a machine that has a token: one connection to one member. All functions wait.
 *
 * They return 0 or an error, with a sentence in `why`. After an error the connection is closed.
 * QE_NOENT: the member does not know the token. QE_ACCES: the path is outside the token's paths.
 * QE_INTR: a signal has come, or `cancel_fd` has become readable. */
#ifndef QFS_REPLICA_CALLER_CALLER_H
#define QFS_REPLICA_CALLER_CALLER_H

#include "replica/tokens/access_token.h"
#include "replica/tokens/listing.h"
#include "replica/replica.h"

struct token_caller;

struct token_news {
    int64_t rev;     /* 0: nothing differs */
    bool is_whole;   /* all names were sent, so `touched` was not called */
    bool is_hurried; /* as in tokens.proto */
    bool is_removal;
    int64_t hurried_rev;
    bool shows_hurried;
    bool differs; /* the listing is not as it was before the call */
};

struct token_report { /* as in tokens.proto */
    const char *name, *state, *why;
    int64_t runs, newest, seen, delay_s, due_in_s;
    uint64_t missing;
    uint32_t process; /* a number that no other follower with this token and name has */
};

struct token_caller_put {
    const char *path;
    struct store_bytes value;
    int64_t ttl_ms; /* 0: the file is to go */
    uint8_t id[STORE_KEY_SIZE];
    bool is_first;
};

struct token_caller_lock { /* as in tokens.proto */
    const char *name;
    uint8_t id[STORE_KEY_SIZE];
    uint32_t places, grace_ms, wait_ms;
    struct store_bytes value;
    int32_t pid;
    bool is_done;
    int cancel_fd, patience_ms; /* as below, from now on */
    int64_t fence, sure_ms;     /* the answer replaces them */
};

struct token_waiting {
    int cancel_fd;      /* may be -1 */
    int patience_ms;    /* how long a member may be silent */
    int handshake_ms;   /* a shorter limit until TLS is up, which gives QE_AGAIN; 0: none */
    int other_route_ms; /* the same for a lookup, and for one route when the other has failed */
};

/* How the last connection was made. The next one tries that first. It begins as zeros. */
struct token_route {
    bool is_proxied;
    bool has_worked;
};

struct token_network {
    struct replica_tls tls;
    const char *proxy, *no_proxy; /* as HTTPS_PROXY and NO_PROXY; may be "" */
    struct token_route *route;
};

/* `path` is what it follows, or NULL. The token's members become those that
 * the member names. A `member` with the id 0 is a lasting address: there an unknown member is
 * accepted if it proves that it has the token's file. */
int token_caller_connect(struct access_token *token, const struct token_member *member,
                         const struct token_network *network, const char *path,
                         struct token_waiting waiting, struct token_caller **out, struct buf *why);
void token_caller_close(struct token_caller *c); /* NULL is fine */
int64_t token_caller_until(
    const struct token_caller *c); /* when its secret expires; 0: never, or not known */
/* The paths that it follows, and then NULL. */
char *const *token_caller_paths(const struct token_caller *c);

/* Waits for at most `wait_ms`, and brings the listing up to date. `touched` gets each name that
 * differs. */
int token_caller_ask(struct token_caller *c, int wait_ms, struct path_listing *listing,
                     void (*touched)(void *data, const char *path), void *data,
                     struct token_news *news, struct buf *why);
/* Waits as long for any event in the followed paths, or for the end of a writer there.
 * `quiet_until` gets 0 if one may have come since the last call, and else a revision up to which
 * none has. */
int token_caller_await(struct token_caller *c, int wait_ms, int64_t *quiet_until, struct buf *why);
/* Fetches the content of an entry, and of wanted ones behind it. `end` gets the index behind them.
 */
int token_caller_get(struct token_caller *c, struct path_listing *listing, size_t first,
                     size_t *end, struct buf *why);
int token_caller_send_report(struct token_caller *c, const struct token_report *r, struct buf *why);
int token_caller_put(struct token_caller *c, const struct token_caller_put *put, struct buf *why);
/* QE_NOTSUP: the level of the cluster is too low. */
int token_caller_lock(struct token_caller *c, struct token_caller_lock *lock, struct buf *why);

/* Sends a request, and writes the reply to `fd`, but for its first line, which `head` gets.
 * QE_BUSY: the member has no memory for it now. QE_NOSPC: `fd` cannot be written. */
int token_caller_request(struct token_caller *c, struct store_bytes request, struct buf *head,
                         int fd, struct buf *why);

#endif
