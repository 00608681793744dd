/* The file of an access token, and the way to a member that it names. Functions that return an int
 * return 0 or an exit status. */
#ifndef QFS_FS_CMD_ENDPOINT_REQUEST_TOKEN_CONN_H
#define QFS_FS_CMD_ENDPOINT_REQUEST_TOKEN_CONN_H

#include "fs/cmd/base/client.h"
#include "replica/tokens.h"

/* It stands in the place of the file's name if the token is c->access_token. */
#define TOKEN_CONN_VARIABLE "$" CLIENT_TOKEN_VARIABLE

struct token_conn {
    struct client *c;
    const char *typed;   /* the path that is followed or announced, for messages */
    const char *follows; /* that path in plain form; NULL: it is announced */
    int cancel_fd;       /* as in caller.h */
    int64_t most_ms; /* the longest wait for a member, and the longest pause; 0: the usual ones */
    struct access_token token;
    struct token_members named;  /* by the file; `token` has those that were learnt since */
    uint64_t file_sum;           /* of the file as it was read last */
    uint64_t members_sum;        /* of the members that it names */
    bool is_pipe;                /* it can be read only once */
    struct token_caller *caller; /* NULL: there is no connection */
    struct token_route route;
    uint32_t member;    /* that it leads to */
    uint32_t preferred; /* the member to ask before the others; 0: none */
    unsigned failures;  /* in a row */
    int err;            /* of the last one */
};

/* Reads the file. Members that were learnt since stay, unless it names other members than before.
 */
int token_conn_read(struct token_conn *conn);
/* Whether the file has another secret by now. */
bool token_conn_has_new_secret(const struct token_conn *conn);
/* Asks at the lasting address, and then each member in random order, until one takes the
 * token. */
int token_conn_connect(struct token_conn *conn);
/* Unless there is a connection, it reads the file again and makes one. */
int token_conn_ensure(struct token_conn *conn);
/* Ends the connection after an error of caller.h, and says why. It frees `why`. */
int token_conn_fail(struct token_conn *conn, int err, struct buf *why);
/* Makes the paths of the token's file and of the certificates absolute. */
void token_conn_anchor_files(struct client *c);
bool token_conn_is_refused(
    const struct token_conn *conn); /* by the last failure: the token, or its path */
int64_t token_conn_pause_ns(const struct token_conn *conn); /* before the next try */
void token_conn_close(struct token_conn *conn);

#endif
