/* The versions that an open file keeps beside the one that it shows, because its next read may need
 * them.
 *
 * A stat does not name its open file. So it moves open files to the newest version whose programs
 * may have asked for another purpose (asker.h). The next read tells which version is meant:
 *
 *   - A read that continues the last one needs the version of that one. Otherwise the program would
 *     get the beginning of one version and the end of another.
 *   - A first read that asks for just the size that its process was told needs that version.
 *     Otherwise the program would take a part of a longer version for the whole.
 *
 * FUSE loop only. */
#ifndef QFS_FS_PINNED_H
#define QFS_FS_PINNED_H

#include "fs/mount/file/content.h"

enum { PINNED_SIZES_MAX = 16 }; /* then the oldest is dropped */

struct pinned {               /* each content is a reference */
    off_t read_from, read_to; /* the bytes of the last read */
    struct content *begun;    /* the version of that read, if a stat has replaced it; or NULL */
    struct content *
        *by_size; /* owned; before the first read: one for each size, the oldest first */
    size_t n_sizes;
};

/* The process was told the size of `c`. Without memory it is not kept. */
void pinned_add_size(struct pinned *p, struct content *c);
/* Whether a read at `off` continues the last one. */
bool pinned_continues(const struct pinned *p, off_t off);
/* The version that a read needs instead of `shown`, as a new reference; or NULL. */
struct content *pinned_find(const struct pinned *p, const struct content *shown, size_t size,
                            off_t off);
/* Drops all versions. */
void pinned_clear(struct pinned *p);

#endif
