/* The endpoints that send requests: a data directory of `quorumfs serve`, and an access token.
 * Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_ENDPOINT_REQUEST_REQUEST_H
#define QFS_FS_CMD_ENDPOINT_REQUEST_REQUEST_H

#include "fs/cmd/endpoint/request/token_conn.h"

/* For the two carriers. */
struct endpoint *request_make_endpoint(struct client *c, const char *name, const char *control);
/* `out` gets the path from the root of the tree. The first one goes by the text alone. For the
 * second, a path on a mount of the same cluster means the same as it does there. */
int request_parse_path(struct client *c, const char *path, const char **out);
int request_find_path(struct client *c, const char *path, const char **out);

/* Opens `path` if it is a data directory, and says so. */
bool socket_open(struct client *c, const char *path);

int token_open(struct client *c);
/* For a command that keeps a connection of its own, and closes it itself. */
void token_open_with(struct client *c, struct token_conn *conn);
/* The path of such a command. An absolute one on a mount has to be on one of the token's cluster.
 */
int token_parse_path(struct client *c, struct token_conn *conn, const char *path, const char **out);
struct token_conn *token_conn_of(const struct client *c);

#endif
