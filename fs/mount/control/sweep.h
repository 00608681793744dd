/* Sweeps: ask the kernel to forget names. In some views any name can be looked up, and the kernel
 * would remember each one until it is short of memory. It keeps names that are in use.
 *
 * A view calls sweep_new, sweep_add for each name, and sweep_start. FUSE loop only. */
#ifndef QFS_FS_CONTROL_SWEEP_H
#define QFS_FS_CONTROL_SWEEP_H

#include "fs/mount/fs.h"

struct sweep;

/* Begins a sweep. *running is true until it has ended. NULL: *running is true already, or out of
 * memory. */
struct sweep *sweep_new(bool *running);
/* Out of memory: the name is left out. */
void sweep_add(struct sweep *s, fuse_ino_t parent, const char *name, size_t len);
void sweep_start(struct fs *fs, struct sweep *s); /* runs and frees it */

#endif
