/* The shelf of a follower's directory DIR holds the copies that are not in use. It is the directory
 * .NAME.quorumfs beside DIR, so a service that reads all below DIR never meets them. */
#ifndef QFS_FS_FOLLOW_SHELF_H
#define QFS_FS_FOLLOW_SHELF_H

#include "fs/cmd/client/client.h"

struct shelf {
    char *path; /* owned; NULL: it is closed */
    int fd;
    char *trouble; /* owned; why DIR itself has to serve as the shelf; NULL: it does not */
};

/* `dir` is absolute, and `fd` is open on it. `probe` is a name that may be made in both. */
void shelf_open(struct client *c, const char *dir, int fd, const char *probe, struct shelf *s);
void shelf_close(struct shelf *s); /* an empty one is removed */
/* Moves a copy between DIR and its shelf, in either direction. 0 or an errno. */
int shelf_move(int from, int to, const char *name);

#endif
