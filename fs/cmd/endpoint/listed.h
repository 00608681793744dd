/* A revision as a side, for a command without a mount. The member lists it, and sends contents when
 * they are read. */
#ifndef QFS_FS_CMD_ENDPOINT_LISTED_H
#define QFS_FS_CMD_ENDPOINT_LISTED_H

#include "fs/cmd/endpoint/revision.h"

/* The side has only these scopes, and the directories above them. 0 or an errno, as exchange_call.
 */
int listed_open(struct client *c, struct revision_query *query, struct side *out);
/* The same for the paths of `names`, with so many levels below each. It sets the scopes, and leaves
 * out a path that is too long for a request. */
int listed_open_names(struct client *c, const struct path_listing *names, uint32_t depth,
                      struct revision_query *query, struct side *out);
/* As revision_open_many, but a failure may leave a text in the client. */
void listed_open_many(struct client *c, struct revision_query *queries, size_t n, struct side *out);

#endif
