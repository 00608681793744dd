/* The shelf of a follower's directory DIR holds the copies that are not in use. It lies in the
 * state directory, if a copy can be renamed from there into DIR. Else it is .NAME.quorumfs beside
 * DIR, or at last DIR itself. */
#ifndef QFS_FS_CMD_FOLLOW_SHELF_H
#define QFS_FS_CMD_FOLLOW_SHELF_H

#include "fs/cmd/base/client.h"

#define SHELF_BACK "..back" /* mirror.h */

struct shelf {
    char *path; /* owned; NULL: it is closed */
    int fd;
    bool is_beside;
    char *trouble; /* owned; why DIR itself has to serve as the shelf; NULL: it does not */
};

/* `dir` is absolute, and `fd` is open on it. `probe` is a name that may be made in both. `state`
 * may be NULL. */
void shelf_open(struct client *c, const char *dir, int fd, const char *state, const char *probe,
                struct shelf *s);
void shelf_close(struct shelf *s); /* an empty one is removed */
/* Moves a copy between DIR and its shelf, in either direction. 0 or an errno. */
int shelf_move(int from, int to, const char *name);

#endif
