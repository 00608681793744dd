/* etcd as plainly as can be: a sorted array of all keys for each revision. */
#ifndef QFS_TESTS_MODEL_KEYS_MODEL_H
#define QFS_TESTS_MODEL_KEYS_MODEL_H

#include "store/keys.h"

enum { MODEL_KEY_MAX = 2048, MODEL_KEYS = 200, MODEL_EVENTS = 2 * MODEL_KEYS };

struct model_key {
    uint8_t bytes[MODEL_KEY_MAX];
    size_t len;
    int value; /* model_value spells it */
    int64_t create_rev, mod_rev, version, lease;
    uint64_t ino;    /* its file, */
    int64_t content; /* and what the store calls the content of that */
};

struct model_keys {
    size_t n;
    struct model_key list[MODEL_KEYS];
};

struct model_events { /* of one revision. A key that is not there has the version 0 */
    size_t n;
    struct model_key now[MODEL_EVENTS], was[MODEL_EVENTS];
};

/* Small numbers are short values; the last one is too large for a row of its own. */
enum { MODEL_VALUES = 4 };
struct store_bytes model_value(int value);
int model_value_of(struct store_bytes content); /* -1: none of them */

struct store_bytes model_bytes(const struct model_key *key);
struct model_key *model_find(struct model_keys *keys, struct store_bytes key);
bool model_in_range(const struct store_range *range, const struct model_key *key);
bool model_holds(struct model_keys *keys, const struct store_step *compare);
void model_put(struct model_keys *keys, struct model_events *events, int64_t rev,
               struct store_bytes key, int value, int64_t lease);
void model_delete(struct model_keys *keys, struct model_events *events, int64_t rev,
                  const struct store_range *range);
void model_copy(struct model_keys *to, const struct model_keys *from);
/* Whether the store says the same of a key, and has its value. */
bool model_is(const struct model_key *key, const struct store_kv *kv, struct store_reader *reader);

#endif
