/* The keys by which an entry of the log touches a file: see store_entry_touches. The functions
 * return false if the key is not known. FUSE loop only. */
#ifndef QFS_FS_FRESH_KEYS_H
#define QFS_FS_FRESH_KEYS_H

#include "fs/mount/fs.h"

/* The key of the file's name. */
bool keys_of_name(struct fs *fs, uint64_t ino, uint64_t *key);
/* The key of the first name of its path. For the root, `key` stays as it is. */
bool keys_of_top(struct fs *fs, uint64_t ino, uint64_t *key);
/* As keys_of_name, and `ino` becomes the directory of the file. */
bool keys_step_up(struct fs *fs, uint64_t *ino, uint64_t *key);

#endif
