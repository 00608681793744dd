#include "tests/model/keys_model.h"

#include <assert.h>
#include <string.h>

static int order_of(struct store_bytes a, struct store_bytes b)
{
    const uint8_t *x = a.data, *y = b.data;

    for (size_t i = 0; i < a.len && i < b.len; i++)
        if (x[i] != y[i])
            return x[i] < y[i] ? -1 : 1;
    return a.len == b.len ? 0 : a.len < b.len ? -1 : 1;
}

struct store_bytes model_value(int value)
{
    static const char large[5000] = "large";
    static const struct store_bytes values[MODEL_VALUES] = {
        {"", 0}, {"1", 1}, {"two", 3}, {large, sizeof large}};

    return values[value];
}

int model_value_of(struct store_bytes content)
{
    for (int value = 0; value < MODEL_VALUES; value++)
        if (!order_of(model_value(value), content))
            return value;
    return -1;
}

struct store_bytes model_bytes(const struct model_key *key)
{
    return (struct store_bytes){key->bytes, key->len};
}

struct model_key *model_find(struct model_keys *keys, struct store_bytes key)
{
    for (size_t i = 0; i < keys->n; i++)
        if (!order_of(model_bytes(&keys->list[i]), key))
            return &keys->list[i];
    return NULL;
}

bool model_in_range(const struct store_range *range, const struct model_key *key)
{
    const bool endless = !order_of(range->end, (struct store_bytes){"", 1});

    if (range->end.len == 0)
        return !order_of(range->key, model_bytes(key));
    return order_of(range->key, model_bytes(key)) <= 0 &&
           (endless || order_of(model_bytes(key), range->end) < 0);
}

static bool key_holds(const struct model_key *key, const struct store_step *c)
{
    const int64_t numbers[] = {key->version, key->create_rev, key->mod_rev, 0, key->lease};
    const int order = c->target == STORE_TARGET_VALUE
                          ? order_of(model_value(key->value), c->value)
                          : (numbers[c->target] > c->number) - (numbers[c->target] < c->number);

    if (c->compare == STORE_EQ || c->compare == STORE_NE)
        return (order == 0) == (c->compare == STORE_EQ);
    return order == (c->compare == STORE_LT ? -1 : 1);
}

bool model_holds(struct model_keys *keys, const struct store_step *compare)
{
    static const struct model_key none;
    bool any = false;

    for (size_t i = 0; i < keys->n; i++) {
        if (!model_in_range(&compare->range, &keys->list[i]))
            continue;
        if (!key_holds(&keys->list[i], compare))
            return false;
        any = true;
    }
    return any || (compare->target != STORE_TARGET_VALUE && key_holds(&none, compare));
}

static struct model_key *insert(struct model_keys *keys, struct store_bytes key)
{
    size_t at = 0;

    assert(keys->n < MODEL_KEYS && key.len <= MODEL_KEY_MAX);
    while (at < keys->n && order_of(model_bytes(&keys->list[at]), key) < 0)
        at++;
    memmove(&keys->list[at + 1], &keys->list[at], (keys->n++ - at) * sizeof *keys->list);
    keys->list[at] = (struct model_key){.len = key.len};
    memcpy(keys->list[at].bytes, key.data, key.len);
    return &keys->list[at];
}

void model_put(struct model_keys *keys, struct model_events *events, int64_t rev,
               struct store_bytes key, int value, int64_t lease)
{
    struct model_key *k = model_find(keys, key);

    if (!k)
        k = insert(keys, key);
    assert(events->n < MODEL_EVENTS);
    events->was[events->n] = *k;
    if (k->version++ == 0)
        k->create_rev = rev;
    k->mod_rev = rev;
    k->value = value;
    k->lease = lease;
    events->now[events->n++] = *k;
}

void model_delete(struct model_keys *keys, struct model_events *events, int64_t rev,
                  const struct store_range *range)
{
    size_t kept = 0;

    for (size_t i = 0; i < keys->n; i++) {
        const struct model_key *k = &keys->list[i];

        if (!model_in_range(range, k)) {
            keys->list[kept++] = *k;
            continue;
        }
        assert(events->n < MODEL_EVENTS);
        events->was[events->n] = *k;
        events->now[events->n] = (struct model_key){.len = k->len, .mod_rev = rev};
        memcpy(events->now[events->n++].bytes, k->bytes, k->len);
    }
    keys->n = kept;
}

void model_copy(struct model_keys *to, const struct model_keys *from)
{
    to->n = from->n;
    memcpy(to->list, from->list, from->n * sizeof *from->list);
}

bool model_is(const struct model_key *key, const struct store_kv *kv, struct store_reader *reader)
{
    struct buf value = {0};
    bool same = !order_of(model_bytes(key), kv->key) && key->version == kv->version &&
                key->create_rev == kv->create_rev && key->lease == kv->lease &&
                (key->version != 0) == (kv->seq != 0);

    if (same && kv->seq)
        same = key->mod_rev == kv->mod_rev && store_kv_value(reader, kv->seq, &value) == 0 &&
               model_value_of((struct store_bytes){value.data, value.len}) == key->value;
    buf_fini(&value);
    return same;
}
