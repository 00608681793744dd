/* Remembers how many keys are left behind a page of a list.
 *
 * Each page has to tell the exact count of its whole range. Without this memory, reading a list in
 * pages would take quadratic time. The keys as of a revision never change, so nothing here gets
 * old. Any thread. */
#ifndef QFS_FS_ETCD_KEYS_MEMO_H
#define QFS_FS_ETCD_KEYS_MEMO_H

#include "store/keys.h"

struct list_memo;

struct list_name { /* a range as of a revision, that this user may read */
    int64_t rev;
    struct store_range range;
    const struct store_user *user; /* NULL: all of it was checked otherwise */
};

struct list_memo *memo_new(void); /* NULL: out of memory */
void memo_free(struct list_memo *memo);
/* Takes the count out of the memory. -1: it is not known. */
int64_t memo_take(struct list_memo *memo, const struct list_name *name);
void memo_put(struct list_memo *memo, const struct list_name *name, int64_t count);

#endif
