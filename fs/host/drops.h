/* Makes the kernel drop the pages of a file, for the threads that apply commands.
 *
 * The kernel writes changed pages back before it drops them. But it writes none while a truncation
 * of that file waits for its answer. If the truncation waits for a command, both would wait for
 * ever, and the member would apply nothing any more. So a drop runs on a thread of its own. Its
 * caller waits for it, but not behind such a truncation. */
#ifndef QFS_FS_DROPS_H
#define QFS_FS_DROPS_H

#include "fs/fs.h"

/* A truncation that waits for a command. It is a part of the record of its request. */
struct drops_cut {
    struct drops_cut *prev, *next;
    fuse_ino_t node; /* 0: it is not noted */
};

int drops_open(struct fs *fs);   /* 0 or QE_NOMEM */
void drops_close(struct fs *fs); /* waits for the drops that go on */
bool drops_none(struct fs *fs);  /* no drop goes on, so none needs the FUSE loop */

/* As kernel_drop_file. While a truncation of the node waits, it may return before the pages are
 * gone. They go when the truncation has been answered. Not on the FUSE loop. */
void drops_file(struct fs *fs, fuse_ino_t node);

/* Have to be called around each wait of a SETATTR that sets the size. FUSE loop. */
void drops_cut_begin(struct fs *fs, struct drops_cut *cut, fuse_ino_t node);
void drops_cut_end(struct fs *fs, struct drops_cut *cut); /* a zeroed `cut` is ignored */

#endif
