/* A revision in which each unfinished file is as it was before its writer began.
 *
 * Mostly it is enough to leave the change of such a file out. A stand-in is needed if its directory
 * has been renamed, or if it has lost rights. It gains rights only with its new content, since the
 * old one may be a secret. */
#ifndef QFS_FS_CMD_FOLLOW_FINISHED_H
#define QFS_FS_CMD_FOLLOW_FINISHED_H

#include "fs/cmd/follow/follower.h"

/* Fills a->stand_ins, while `a` still has the changes of a->unfinished. 0 or an exit status. */
int finished_find_stand_ins(struct follower *f, int64_t rev, struct attempt *a);
/* Puts `stand_ins`, which may be NULL, into `tree`, which is all of a revision. If `rev` is that
 * revision and not 0, the other unfinished files get their last finished version. A file stays
 * unfinished if that version is overwritten, and the history lacks it or may not be read. */
void finished_substitute(struct source *s, int64_t rev, const struct path_listing *stand_ins,
                         struct side *tree);

#endif
