/* In a lock or an election, the key that was created first wins. So a key with a lease that is
 * older than another on the old side must be older on the new side, too. */
#include <stdlib.h>

#include "fs/cmd/migrate/migrate_parts.h"

struct leased_key {
    Etcdserverpb__KeyValue *kv; /* of the old side */
    int64_t created;            /* on the new side; 0: it is not there */
    bool stays;
};

void leased_note(struct leased_keys *keys, const Etcdserverpb__KeyValue *kv, int64_t created)
{
    const size_t len = etcdserverpb__key_value__get_packed_size(kv);
    uint8_t *packed = client_memory(malloc(len));

    etcdserverpb__key_value__pack(kv, packed);
    client_memory(ARRAY_RESERVE(keys->all, keys->cap, keys->n + 1) ? NULL : keys);
    keys->all[keys->n++] =
        (struct leased_key){.kv = client_memory(etcdserverpb__key_value__unpack(NULL, len, packed)),
                            .created = created};
    free(packed);
}

static int by_creation(const void *one, const void *other)
{
    const int64_t a = ((const struct leased_key *)one)->kv->create_revision;
    const int64_t b = ((const struct leased_key *)other)->kv->create_revision;

    return (a > b) - (a < b);
}

/* A key stays if all keys that are older on the old side stay, and are older on the new side. */
static void choose_what_stays(struct leased_keys *keys)
{
    int64_t of_older = 0, of_all = 0; /* the last creation on the new side */

    for (size_t i = 0; i < keys->n; i++) {
        struct leased_key *key = &keys->all[i];

        if (i && by_creation(key, key - 1))
            of_older = of_all;
        key->stays = key->created > of_older;
        if (!key->stays)
            of_all = INT64_MAX;
        else if (key->created > of_all)
            of_all = key->created;
    }
}

int leased_put_in_order(struct leased_keys *keys, struct move_batch *batch, size_t *n_mended)
{
    int status = 0;

    if (keys->n)
        qsort(keys->all, keys->n, sizeof *keys->all, by_creation);
    choose_what_stays(keys);
    for (size_t i = 0; !status && i < keys->n; i++)
        if (keys->all[i].created && !keys->all[i].stays) {
            status = batch_add(batch, keys->all[i].kv, BATCH_DELETE);
            ++*n_mended;
        }
    for (size_t i = 0; !status && i < keys->n; i++)
        if (!keys->all[i].stays)
            status = batch_add(batch, keys->all[i].kv, BATCH_CREATE);
    return status;
}

/* The last walk has sorted them. */
int leased_put_anew(struct move *m)
{
    struct move_batch batch = {.move = m};
    int status = 0;

    for (size_t i = 0; !status && i < m->leased.n; i++)
        if (leases_lives(m, m->leased.all[i].kv->lease))
            status = batch_add(&batch, m->leased.all[i].kv, BATCH_CREATE);
    return batch_flush(&batch, status);
}

void leased_free(struct leased_keys *keys)
{
    for (size_t i = 0; i < keys->n; i++)
        remote_free(keys->all[i].kv);
    free(keys->all);
    *keys = (struct leased_keys){0};
}
