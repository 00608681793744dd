/* Wiping the old contents of one path. It is a part of store.h. */
#ifndef QFS_STORE_WIPE_H
#define QFS_STORE_WIPE_H

#include <stdint.h>

#include "store/base/err.h"

struct store_bytes;
struct store_reader;

/* STORE_OP_COMPACT with this flag removes the old contents and extended attributes at and below the
 * path `bytes` ("a/b"). It takes a revision, and asks each machine for a wipe (copies.h). Reading
 * such a version gives QE_WIPED. */
enum { STORE_COMPACT_PATH = 16, STORE_WIPE_PATH_LEVEL = 9 };

/* For a reader of a revision that was the newest a moment ago, which knows what to do if that is
 * gone. */
static inline int store_wiped_as_stale(int err)
{
    return err == QE_WIPED ? QE_STALE : err;
}

enum store_wipe_effect {
    STORE_WIPE_REMOVES, /* old versions of the file go */
    STORE_WIPE_KEEPS,   /* its present content or attributes stay */
    STORE_WIPE_MISSES,  /* it is no part of the wipe, and has or had one of the contents that go */
    STORE_WIPE_IS_LINK, /* it is or was a symbolic link, which is not followed */
};

struct store_wipe_finding {
    enum store_wipe_effect effect;
    const char *path;   /* the last one of the file; borrowed for the call */
    int64_t n_contents; /* REMOVES: how many go */
    int64_t n_rows;     /* REMOVES: the versions that have them, which is what a wipe costs */
};

/* Tells what that wipe would do, until the callback returns an error. It reads the whole history.
 */
typedef int (*store_wipe_finding_cb)(void *data, const struct store_wipe_finding *f);
int store_wipe_survey(struct store_reader *r, struct store_bytes path, store_wipe_finding_cb cb,
                      void *data);

#endif
