/* Makes the kernel drop the pages of a file, for the threads that apply commands.
 *
 * A page can be changed although we refuse that (tree/splice.h). The kernel writes it back before
 * the drop, but not while a truncation of that file waits for its answer. If the truncation waits
 * for a command, the member would apply nothing any more. So a drop runs on a thread of its own.
 * Its caller waits for it, but not behind such a truncation. */
#ifndef QFS_FS_DROPS_H
#define QFS_FS_DROPS_H

#include "fs/mount/fs.h"

enum drops_call {
    DROPS_CUT,  /* a SETATTR that sets the size */
    DROPS_SEEK, /* the GETATTR of an lseek(2) */
};

/* A request that waits for a command. It is a part of the record of that request. */
struct drops_wait {
    struct drops_wait *prev, *next;
    fuse_ino_t node; /* 0: it is not noted */
    enum drops_call call;
};

int drops_open(struct fs *fs);   /* 0 or QE_NOMEM */
void drops_close(struct fs *fs); /* waits for the drops that go on */
bool drops_none(struct fs *fs);  /* no drop goes on, so none needs the FUSE loop */

/* As kernel_drop_file. While a truncation of the node waits, it may return before the pages are
 * gone. They go when the truncation has been answered. Not on the FUSE loop. */
void drops_file(struct fs *fs, fuse_ino_t node);
void drops_file_soon(struct fs *fs, fuse_ino_t node); /* the same without a wait. Any thread */
/* As kernel_raise_size, unless a truncation waits, which will set the size. Not on the FUSE loop.
 */
void drops_raise_size(struct fs *fs, fuse_ino_t node, int64_t size, uint8_t last_byte);
bool drops_has_seek(struct fs *fs, fuse_ino_t node); /* whether an lseek(2) waits */
/* As kernel_drop_attributes, unless an lseek(2) waits. The drop would void its answer, and it would
 * go by an old size. That answer replaces the kernel's attributes anyway. */
void drops_attributes(struct fs *fs, fuse_ino_t node);

/* Have to be called around each wait of such a request. FUSE loop. */
void drops_wait_begin(struct fs *fs, struct drops_wait *w, fuse_ino_t node, enum drops_call call);
void drops_wait_end(struct fs *fs, struct drops_wait *w); /* a zeroed `w` is ignored */

#endif
