/* The answer to a range: its filters, its order, its limit, and its count. The count is that of the
 * whole range, before the filters and the limit. */
#include <stdlib.h>
#include <string.h>

#include "fs/etcd/keys/answer.h"
#include "fs/etcd/keys/memo.h"

#define SORT_TARGET(name) ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__##name

enum { SKIPS_A_ROW = 8 }; /* so many keys are skipped in the time in which one is read */

struct candidate { /* a key that waits to be sorted */
    struct store_kv kv;
    size_t value_len; /* if the order is that of the values */
    uint8_t bytes[];  /* the key, then the value */
};

struct range_listing {
    struct txn_answer *a;
    const Etcdserverpb__RangeRequest *request;
    int64_t limit;
    int64_t count, n_passed; /* keys of the range; those that pass the filters */
    /* In the order of the keys. */
    bool count_is_known; /* so the scan ends at the limit */
    struct buf next_key; /* the first one that a next page would ask for */
    /* In another order. */
    struct candidate **candidates; /* owned */
    size_t n_candidates, cap_candidates, candidate_bytes;
    struct buf value;
};

static bool between(int64_t number, int64_t min, int64_t max)
{
    return number >= min && (max == 0 || number <= max);
}

static bool has_filters(const Etcdserverpb__RangeRequest *r)
{
    return r->min_mod_revision || r->max_mod_revision || r->min_create_revision ||
           r->max_create_revision;
}

/* Counts the key. False: it is not shown. */
static bool passes(struct range_listing *l, const struct store_kv *kv)
{
    const Etcdserverpb__RangeRequest *r = l->request;

    l->count++;
    if (r->count_only || !between(kv->mod_rev, r->min_mod_revision, r->max_mod_revision) ||
        !between(kv->create_rev, r->min_create_revision, r->max_create_revision))
        return false;
    l->n_passed++;
    return true;
}

static void show(struct range_listing *l, const struct store_kv *kv)
{
    encode_kv(&l->a->out, 2, kv, l->request->keys_only ? NULL : l->a->reader);
}

/* ---- In the order of the keys ---- */

static int list_key(void *data, const struct store_kv *kv)
{
    struct range_listing *l = data;
    int err;

    if (!passes(l, kv) || l->n_passed > l->limit)
        return 0;
    show(l, kv);
    if (l->n_passed < l->limit)
        return 0;
    err = buf_append(&l->next_key, kv->key.data, kv->key.len);
    if (!err)
        err = buf_append(&l->next_key, "", 1);
    return err || !l->count_is_known ? err : STORE_KV_STOP;
}

/* QE_AGAIN: the loop would read values in vain, since a worker has to begin anew. */
static int check_length(struct txn_answer *a, const struct store_range *range)
{
    bool is_longer = false;
    int err = 0;

    if (a->on_loop && range->end.len)
        err = store_kv_is_longer(a->reader, range, a->rows_left, &is_longer);
    if (!is_longer)
        return err;
    a->rows_left -= a->rows_left / SKIPS_A_ROW;
    return QE_AGAIN;
}

static int list_in_order(struct range_listing *l, const struct store_range *range, int64_t rev)
{
    struct txn_answer *a = l->a;
    struct list_memo *memo = a->task->server->keyspace->memo;
    struct list_name name = {rev ? rev : a->base, *range, a->user};
    const bool is_page = l->limit < INT64_MAX && range->end.len && !a->wrote &&
                         !has_filters(l->request) && !l->request->count_only;
    const int64_t known = is_page ? memo_take(memo, &name) : -1;
    int err;

    l->count_is_known = known >= 0;
    a->with_values = (l->limit == INT64_MAX || l->count_is_known) && !has_filters(l->request) &&
                     !l->request->count_only && !l->request->keys_only;
    err = l->count_is_known ? 0 : check_length(a, range);
    if (!err)
        err = answer_scan(a, range, rev, list_key, l);
    a->with_values = false;
    if (l->count_is_known)
        l->count = l->n_passed = known;
    if (err && l->count_is_known) /* a worker may try again */
        memo_put(memo, &name, known);
    if (!err && is_page && l->count > l->limit) {
        name.range.key = bytes_in(&l->next_key);
        memo_put(memo, &name, l->count - l->limit);
    }
    return err;
}

/* ---- In another order ---- */

static int compare_numbers(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static struct store_bytes value_of(const struct candidate *c)
{
    return (struct store_bytes){c->bytes + c->kv.key.len, c->value_len};
}

static int compare_targets(const struct candidate *x, const struct candidate *y,
                           Etcdserverpb__RangeRequest__SortTarget target)
{
    switch (target) {
    case SORT_TARGET(VERSION):
        return compare_numbers(x->kv.version, y->kv.version);
    case SORT_TARGET(CREATE):
        return compare_numbers(x->kv.create_rev, y->kv.create_rev);
    case SORT_TARGET(MOD):
        return compare_numbers(x->kv.mod_rev, y->kv.mod_rev);
    case SORT_TARGET(VALUE):
        return store_bytes_compare(value_of(x), value_of(y));
    default:
        return store_bytes_compare(x->kv.key, y->kv.key);
    }
}

static bool descends(const Etcdserverpb__RangeRequest *r)
{
    return r->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
}

/* Equal ones stay in the order of their keys. */
static int by_request(const void *a, const void *b, void *data)
{
    const struct candidate *x = *(struct candidate *const *)a, *y = *(struct candidate *const *)b;
    const Etcdserverpb__RangeRequest *r = ((const struct range_listing *)data)->request;
    const int order =
        descends(r) ? compare_targets(y, x, r->sort_target) : compare_targets(x, y, r->sort_target);

    return order ? order : store_bytes_compare(x->kv.key, y->kv.key);
}

static void keep_first(struct range_listing *l, size_t n)
{
    while (l->n_candidates > n) {
        struct candidate *c = l->candidates[--l->n_candidates];

        l->candidate_bytes -= c->kv.key.len + c->value_len;
        free(c);
    }
}

static void keep_best(struct range_listing *l)
{
    if (l->n_candidates > 1)
        qsort_r(l->candidates, l->n_candidates, sizeof *l->candidates, by_request, l);
    keep_first(l, (size_t)l->limit);
}

static int add_candidate(struct range_listing *l, const struct store_kv *kv)
{
    struct candidate *c;

    if (ARRAY_RESERVE(l->candidates, l->cap_candidates, l->n_candidates + 1) ||
        !(c = malloc(sizeof *c + kv->key.len + l->value.len)))
        return QE_NOMEM;
    *c = (struct candidate){*kv, l->value.len};
    c->kv.key.data = memcpy(c->bytes, kv->key.data, kv->key.len);
    if (l->value.len)
        memcpy(c->bytes + kv->key.len, l->value.data, l->value.len);
    l->candidates[l->n_candidates++] = c;
    l->candidate_bytes += kv->key.len + l->value.len;
    return 0;
}

/* An answer with all values has the same size in any order. So they are not sorted while a large
 * one is measured. */
static bool is_only_measured(struct range_listing *l)
{
    struct encoder *out = &l->a->out;

    if (l->limit < INT64_MAX || l->request->keys_only || !out->measures_from ||
        out->bytes.len + l->candidate_bytes < out->measures_from)
        return false;
    out->measured++; /* so the answer is made once more */
    return true;
}

static int collect_key(void *data, const struct store_kv *kv)
{
    struct range_listing *l = data;
    int err = 0;

    if (!passes(l, kv))
        return 0;
    buf_clear(&l->value);
    if (l->request->sort_target == SORT_TARGET(VALUE) && !is_only_measured(l))
        err = store_kv_value(l->a->reader, kv->seq, &l->value);
    if (!err)
        err = add_candidate(l, kv);
    if (l->n_candidates / 2 > (size_t)l->limit)
        keep_best(l);
    if (!err && l->a->on_loop && l->candidate_bytes > LOOP_BYTES)
        return QE_AGAIN;
    return err || l->candidate_bytes <= ANSWER_BYTES_MAX ? err : KEYS_ANSWER_TOO_LARGE;
}

static int list_sorted(struct range_listing *l, const struct store_range *range, int64_t rev)
{
    int err = answer_scan(l->a, range, rev, collect_key, l);

    if (!err)
        keep_best(l);
    for (size_t i = 0; !err && i < l->n_candidates; i++) {
        err = answer_pause(l->a);
        if (!err)
            show(l, &l->candidates[i]->kv);
    }
    keep_first(l, 0);
    free(l->candidates);
    buf_fini(&l->value);
    return err;
}

int range_answer(struct txn_answer *a, const Etcdserverpb__RangeRequest *r)
{
    const struct store_range range = {bytes_of(r->key), bytes_of(r->range_end)};
    const int64_t rev = r->revision > 0 ? r->revision : 0;
    struct range_listing l = {.a = a, .request = r, .limit = r->limit > 0 ? r->limit : INT64_MAX};
    int err;

    if (r->sort_target == SORT_TARGET(KEY) && !descends(r))
        err = list_in_order(&l, &range, rev);
    else
        err = list_sorted(&l, &range, rev);
    buf_fini(&l.next_key);
    encode_number(&a->out, 3, l.n_passed > l.limit);
    encode_number(&a->out, 4, l.count);
    return err;
}
