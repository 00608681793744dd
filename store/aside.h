/* Keeping a database that has writes which its replacement lacks. It moves to DIR/diverged-N, which
 * store_create can begin from. Any thread. */
#ifndef QFS_STORE_ASIDE_H
#define QFS_STORE_ASIDE_H

#include "store/base/buf.h"

#define STORE_ASIDE "diverged-"

/* Whether the newest change in the database of `old_dir` is missing from the history of the
 * database `new_name` in `new_dir` (NULL: the one that CURRENT names). The answer is no if the old
 * database is too damaged to tell, or if the new one has compacted all that differs. */
int store_has_diverged(const char *old_dir, const char *new_dir, const char *new_name, bool *has);

/* Moves the database of `old_dir` below `dir`. It may be open, but nothing may be applied to it any
 * more. After a crash it is whole in one of the two places. */
int store_set_aside(const char *old_dir, const char *dir, unsigned *number, struct buf *why);

/* The highest number of a database that is set aside below `dir`. 0: there is none. */
unsigned store_find_aside(const char *dir);

#endif
