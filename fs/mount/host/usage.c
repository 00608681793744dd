/* A hash table by user. An entry whose number falls to 0 is removed. */
#include "fs/mount/host/usage.h"

#include <assert.h>
#include <stdlib.h>

size_t usage_of(const struct usage *table, uid_t uid)
{
    const struct usage *u;

    HASH_FIND(hh, table, &uid, sizeof uid, u);
    return u ? u->n : 0;
}

size_t usage_all(const struct usage *table)
{
    size_t all = 0;

    for (const struct usage *u = table; u; u = u->hh.next)
        all += u->n;
    return all;
}

bool usage_has_room(const struct usage *table, uid_t uid, size_t all, size_t max)
{
    return all < max && (uid == 0 || usage_of(table, uid) < max - all);
}

bool usage_add(struct usage **table, uid_t uid, size_t n)
{
    struct usage *u;

    HASH_FIND(hh, *table, &uid, sizeof uid, u);
    if (n && !u && (u = calloc(1, sizeof *u))) {
        u->uid = uid;
        HASH_ADD(hh, *table, uid, sizeof u->uid, u);
        if (!u->hh.tbl) {
            free(u);
            u = NULL;
        }
    }
    if (u)
        u->n += n;
    return u || !n;
}

void usage_drop(struct usage **table, uid_t uid, size_t n)
{
    struct usage *u;

    HASH_FIND(hh, *table, &uid, sizeof uid, u);
    if (!u)
        return;
    assert(u->n >= n);
    u->n -= n;
    if (u->n)
        return;
    HASH_DEL(*table, u);
    free(u);
}

void usage_fini(struct usage **table)
{
    while (*table)
        usage_drop(table, (*table)->uid, (*table)->n);
}
