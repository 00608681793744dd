#include "fs/mount/fresh/keys.h"

enum { TOP_DEPTH_MAX = 32 }; /* a file that is deeper is not worth the walk to the root */

bool keys_step_up(struct fs *fs, uint64_t *ino, uint64_t *key)
{
    struct buf name = {0};
    uint64_t parent = 0;
    const int err = *ino == STORE_ROOT_INO ? 0 : store_name(fs->reader, *ino, &parent, &name);

    *key = store_name_hash(parent, name.data, name.len);
    *ino = parent;
    buf_fini(&name);
    return !err;
}

bool keys_of_name(struct fs *fs, uint64_t ino, uint64_t *key)
{
    return keys_step_up(fs, &ino, key);
}

bool keys_of_top(struct fs *fs, uint64_t ino, uint64_t *key)
{
    for (int depth = 0; ino != STORE_ROOT_INO; depth++)
        if (depth == TOP_DEPTH_MAX || !keys_step_up(fs, &ino, key))
            return false;
    return true;
}
