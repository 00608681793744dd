/* Which names the tree takes, and how lines of text show them. Any thread. */
#ifndef QFS_FS_SERVICE_NAMES_H
#define QFS_FS_SERVICE_NAMES_H

#include <sys/types.h>

#include "store/store.h"

#define XATTRS_FACTS "user.quorum"

/* 0, or why that user may not make, rename or remove the name. */
int name_refused(uid_t uid, uint64_t parent, const char *name);

bool xattrs_is_fact(const char *name); /* the member makes up its value */
int xattrs_check(const char *name);    /* 0, or why no such attribute can be stored */

/* Appends a name or a path as lines show it: without line breaks, whatever it has. 0 or
 * QE_NOMEM. */
int feed_append_name(const char *p, size_t len, struct buf *out);

/* Appends `head`, `text` and a newline. Users choose parts of the text, so its control characters
 * are written as \xHH: it stays one line, and does nothing to a terminal. */
int control__append_line(struct buf *out, const char *head, const char *text);

#endif
