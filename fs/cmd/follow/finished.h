/* A revision in which each unfinished file is as it was before its writer began. */
#ifndef QFS_FS_CMD_FOLLOW_FINISHED_H
#define QFS_FS_CMD_FOLLOW_FINISHED_H

#include "fs/cmd/follow/source.h"

/* Turns `tree`, which is all of the revision `rev`, into that. A file stays unfinished in it if
 * that version is not kept, or may not be read. */
void finished_substitute(struct source *s, int64_t rev, struct side *tree);

#endif
