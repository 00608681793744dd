/* The puts are sorted by their keys, so each write finds those that it covers by a binary search.
 */
#include "fs/etcd/keys/writes.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "fs/etcd/base/errors.h"

struct branch {
    size_t outer;      /* the branch that its transaction is in, unless that is the whole request */
    size_t first, end; /* its writes, with those of the transactions in it */
};

int writes_begin_txn(struct writes *writes)
{
    const struct branch branch = {.outer = writes->branch, .first = writes->n};

    if (ARRAY_RESERVE(writes->branches, writes->cap_branches, writes->n_branches + 2))
        return QE_NOMEM;
    writes->branch = writes->n_branches;
    writes->branches[writes->n_branches++] = branch;
    writes->branches[writes->n_branches++] = branch;
    return 0;
}

void writes_begin_else(struct writes *writes)
{
    writes->branches[writes->branch].end = writes->n;
    writes->branches[++writes->branch].first = writes->n;
}

void writes_end_txn(struct writes *writes)
{
    writes->branches[writes->branch].end = writes->n;
    writes->branch = writes->branches[writes->branch].outer;
}

int writes_add(struct writes *writes, struct store_range range, bool is_put)
{
    if (writes->n == WRITES_MAX)
        return KEYS_TOO_MANY_STEPS;
    if (ARRAY_RESERVE(writes->list, writes->cap, writes->n + 1))
        return QE_NOMEM;
    writes->list[writes->n++] = (struct write){range, is_put, writes->branch};
    return 0;
}

void writes_fini(struct writes *writes)
{
    free(writes->list);
    free(writes->branches);
}

/* ---- The check ---- */

struct puts {
    const struct write *list;
    uint16_t sorted[WRITES_MAX]; /* places in `list` */
    size_t n;
};

static int by_key(const void *a, const void *b, void *data)
{
    const struct write *list = ((const struct puts *)data)->list;

    return store_bytes_compare(list[*(const uint16_t *)a].range.key,
                               list[*(const uint16_t *)b].range.key);
}

/* How many puts have a key below `key`, or with `or_equal` up to it. */
static size_t count_below(const struct puts *puts, struct store_bytes key, bool or_equal)
{
    size_t at;

    ARRAY_SEARCH(at, puts->n,
                 store_bytes_compare(puts->list[puts->sorted[at]].range.key, key) <
                     (or_equal ? 1 : 0));
    return at;
}

/* Marks the writes that never run together with those of the branch. */
static void mark_opposite(const struct writes *writes, size_t branch, bool *is_opposite)
{
    memset(is_opposite, 0, writes->n * sizeof *is_opposite);
    for (;; branch = writes->branches[branch].outer) {
        const struct branch *other = &writes->branches[branch ^ 1];

        memset(is_opposite + other->first, 1, (other->end - other->first) * sizeof *is_opposite);
        if (branch < 2)
            return;
    }
}

/* A delete up to "\0" covers no put here. etcd does not count it, and programs rely on that. */
static bool meets_a_put(const struct writes *writes, const struct puts *puts, size_t at)
{
    const struct write *w = &writes->list[at];
    const bool has_end = w->range.end.len != 0;
    const size_t first = count_below(puts, w->range.key, false);
    const size_t end = count_below(puts, has_end ? w->range.end : w->range.key, !has_end);
    bool is_opposite[WRITES_MAX];

    if (end <= first + w->is_put)
        return false;
    mark_opposite(writes, w->branch, is_opposite);
    for (size_t i = first; i < end; i++)
        if (puts->sorted[i] != at && !is_opposite[puts->sorted[i]])
            return true;
    return false;
}

int writes_check(const struct writes *writes)
{
    struct puts puts;

    assert(writes->n <= WRITES_MAX);
    puts.list = writes->list;
    puts.n = 0;
    for (size_t i = 0; i < writes->n; i++)
        if (writes->list[i].is_put)
            puts.sorted[puts.n++] = (uint16_t)i;
    qsort_r(puts.sorted, puts.n, sizeof *puts.sorted, by_key, &puts);
    for (size_t i = 0; i < writes->n; i++)
        if (meets_a_put(writes, &puts, i))
            return KEYS_DUPLICATE;
    return 0;
}
