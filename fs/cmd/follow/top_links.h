/* The links at the top of a follower's directory: NAME leads to ..data/NAME. Functions that return
 * an int return 0 or an errno. */
#ifndef QFS_FS_CMD_FOLLOW_TOP_LINKS_H
#define QFS_FS_CMD_FOLLOW_TOP_LINKS_H

#include "fs/cmd/follow/mirror.h"

bool top_links_has(const struct mirror *m, const char *name);
bool top_links_are_whole(struct mirror *m); /* each name of the copy in use has its link */
/* A copy gets its links before it comes into use, so that no crash hides one of its names. */
int top_links_add(struct mirror *m, int dir, const char *copy);
/* Makes them fit the copy in use, and flushes the directory. */
int top_links_set(struct mirror *m);
/* Moves each file that has taken the place of a link into the copy in use, and puts the link back.
 * The name leads to that file all the time. */
int top_links_adopt(struct mirror *m);

#endif
