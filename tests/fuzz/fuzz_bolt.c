/* The reader of etcd's database. Whatever the pages hold, a walk ends, and each key and value that
 * it shows lies within the file. An input is the pages behind two sound meta pages. */
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/migrate/bolt.h"
#include "store/base/le.h"
#include "tests/fuzz/fuzz.h"

#define PAGE ((size_t)512)
enum { HEAD = 16, BRANCH = 1, LEAF = 2 };

/* A leaf with one element. Returns the place of its value. */
static uint8_t *put_leaf(uint8_t *page, const char key[3], uint32_t value_len)
{
    le32_put(page + 8, LEAF | 1 << 16);
    le32_put(page + HEAD + 4, 16);
    le32_put(page + HEAD + 8, 3);
    le32_put(page + HEAD + 12, value_len);
    memcpy(page + HEAD + 16, key, 3);
    return page + HEAD + 16 + 3;
}

/* The bucket "key" within its parent; with a branch and a leaf; with a branch that is a loop. */
size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    uint8_t *bucket, *branch = out + PAGE;

    if (i > 2)
        return 0;
    invariant(max >= 3 * PAGE);
    memset(out, 0, 3 * PAGE);
    bucket = put_leaf(out, "key", 64);
    if (i == 0) {
        put_leaf(bucket + 16, "one", 4);
        return PAGE;
    }
    le64_put(bucket, 3);
    le32_put(branch + 8, BRANCH | 2 << 16);
    le64_put(branch + HEAD + 8, 4);
    le64_put(branch + HEAD + 16 + 8, i == 1 ? 4 : 3);
    put_leaf(out + 2 * PAGE, "two", 100);
    return 3 * PAGE;
}

static void put_meta(uint8_t *page)
{
    uint8_t *meta = page + HEAD;
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    le32_put(meta, UINT32_C(0xED0CDAED));
    le32_put(meta + 4, 2);
    le32_put(meta + 8, PAGE);
    le64_put(meta + 16, 2);
    for (size_t i = 0; i < 56; i++)
        hash = (hash ^ meta[i]) * UINT64_C(0x100000001b3);
    le64_put(meta + 56, hash);
}

static bool is_within(const struct store_bytes *file, struct store_bytes part)
{
    const uintptr_t at = (uintptr_t)part.data - (uintptr_t)file->data;

    return at <= file->len && part.len <= file->len - at;
}

static int check_entry(void *data, struct store_bytes key, struct store_bytes value)
{
    invariant(is_within(data, key) && is_within(data, value));
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t *bytes = calloc(1, 2 * PAGE + size);
    struct store_bytes file = {bytes, 2 * PAGE + size};
    struct bolt bolt;
    int err;

    invariant(bytes);
    put_meta(bytes);
    if (size)
        memcpy(bytes + 2 * PAGE, data, size);
    invariant(!bolt_open(file, &bolt));
    err = bolt_each(&bolt, "key", check_entry, &file);
    invariant(!err || err == QE_NOENT || err == QE_CORRUPT);
    free(bytes);
    return 0;
}
