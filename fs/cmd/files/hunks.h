/* The hunks of a unified diff. */
#ifndef QFS_FS_CMD_FILES_HUNKS_H
#define QFS_FS_CMD_FILES_HUNKS_H

#include "store/base/buf.h"

/* Appends the hunks that turn one text into the other, with three lines of context. */
void hunks_append(const struct buf *old, const struct buf *new, struct buf *out);

#endif
