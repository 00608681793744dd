#include "fs/etcd/keys/memo.h"

#include <pthread.h>
#include <stdlib.h>

#include "fs/etcd/keys/encode.h"
#include "fs/etcd/keys/keys_parts.h"

enum { LISTS = 64, NAME_MAX_BYTES = 4 * STORE_KV_KEY_MAX };

struct list_memo {
    pthread_mutex_t lock; /* over the rest */
    struct {
        struct buf name; /* empty: the place is free */
        int64_t count;
    } lists[LISTS];
    size_t next; /* the place that is taken if none is free */
};

struct list_memo *memo_new(void)
{
    struct list_memo *memo = calloc(1, sizeof *memo);

    if (memo)
        pthread_mutex_init(&memo->lock, NULL);
    return memo;
}

void memo_free(struct list_memo *memo)
{
    if (!memo)
        return;
    for (size_t i = 0; i < LISTS; i++)
        buf_fini(&memo->lists[i].name);
    pthread_mutex_destroy(&memo->lock);
    free(memo);
}

/* False: this list is not remembered. `out` has to be freed anyway. */
static bool spell(const struct list_name *name, struct encoder *out)
{
    const struct store_user *user = name->user;

    encode_number(out, 1, name->rev);
    encode_bytes(out, 2, name->range.key);
    encode_bytes(out, 3, name->range.end);
    if (user) {
        encode_number(out, 4, user->uid);
        encode_number(out, 5, user->gid);
        encode_bytes(out, 6,
                     (struct store_bytes){user->groups, user->n_groups * sizeof *user->groups});
    }
    return !out->err && out->bytes.len <= NAME_MAX_BYTES;
}

/* LISTS: there is none. */
static size_t place_of(const struct list_memo *memo, struct store_bytes name)
{
    size_t i = 0;

    while (i < LISTS && store_bytes_compare(bytes_in(&memo->lists[i].name), name))
        i++;
    return i;
}

int64_t memo_take(struct list_memo *memo, const struct list_name *name)
{
    struct encoder spelled = {0};
    int64_t count = -1;

    if (spell(name, &spelled)) {
        size_t i;

        pthread_mutex_lock(&memo->lock);
        i = place_of(memo, bytes_in(&spelled.bytes));
        if (i < LISTS) {
            count = memo->lists[i].count;
            buf_fini(&memo->lists[i].name);
        }
        pthread_mutex_unlock(&memo->lock);
    }
    buf_fini(&spelled.bytes);
    return count;
}

void memo_put(struct list_memo *memo, const struct list_name *name, int64_t count)
{
    struct encoder spelled = {0};

    if (spell(name, &spelled)) {
        size_t i;

        pthread_mutex_lock(&memo->lock);
        i = place_of(memo, (struct store_bytes){0});
        if (i == LISTS)
            i = memo->next++ % LISTS;
        buf_move(&memo->lists[i].name, &spelled.bytes);
        memo->lists[i].count = count;
        pthread_mutex_unlock(&memo->lock);
    }
    buf_fini(&spelled.bytes);
}
