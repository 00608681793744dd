/* The option --owner of publish and follow. */
#ifndef QFS_FS_CMD_FILES_OWNER_H
#define QFS_FS_CMD_FILES_OWNER_H

#include "fs/cmd/endpoint/compare.h"

/* Takes USER:GROUP, USER or :GROUP, by this machine's names or by numbers. What is not named, and
 * all of `keep`, is OWNER_ANY. 0 or an exit status. */
int owner_parse(struct client *c, const char *text, struct owner *out);

/* Warns if the changes give names another owner than they have in `before`. For a new name, that of
 * `top` counts. */
void owner_warn_of_changes(struct comparison *k, struct side *before, const char *top);

#endif
