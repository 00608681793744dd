/* replay: gives the entries of a golden log to the store of today, and compares the hash of the state with what the release had that made the log.
 *
 *     gzip -dc LOG | replay NAME
 *
 * A difference means that an entry does something else than it did: members that apply it before and after an upgrade would part. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/golden/golden.h"
#include "tests/unit/store/kit.h"

enum { BATCH = 32, LEN_MAX = 64 << 20 };

struct replay {
    const char *name;
    struct kit kit;
    struct store_entry entries[BATCH]; /* not applied yet; their bytes are owned */
    size_t n;
    uint64_t last; /* index */
    int n_states;
};

static void fail_at(const struct replay *r, const char *what)
{
    fprintf(stderr, "golden: %s, entry %" PRIu64 ": %s\n", r->name, r->last, what);
    exit(1);
}

static void apply(struct replay *r)
{
    if (store_apply(r->kit.s, r->entries, r->n, NULL))
        fail_at(r, store_errmsg(r->kit.s));
    for (size_t i = 0; i < r->n; i++)
        free((void *)(uintptr_t)r->entries[i].data.data);
    r->n = 0;
}

static void compare(struct replay *r, const struct golden_record *record, const void *bytes)
{
    uint64_t hash;
    int64_t rev;

    apply(r);
    store_state(r->kit.s, &rev, &hash);
    if (rev != (int64_t)record->term)
        fail_at(r, "the revision is another one than it was");
    if (memcmp(&hash, bytes, sizeof hash))
        fail_at(r, "the state is another one than it was: this entry, or one of those since the last comparison, does something else now");
    r->n_states++;
}

static void take(struct replay *r, const struct golden_record *record)
{
    void *bytes = record->len <= LEN_MAX ? malloc(record->len) : NULL;

    if (!bytes || fread(bytes, 1, record->len, stdin) != record->len)
        fail_at(r, "the log cannot be read");
    if (record->index == 0) {
        compare(r, record, bytes);
        free(bytes);
        return;
    }
    if (r->n == BATCH)
        apply(r);
    r->last = record->index;
    r->entries[r->n++] = (struct store_entry){record->index, record->term, {bytes, record->len}};
}

int main(int argc, char **argv)
{
    struct replay r = {.name = argc > 1 ? argv[1] : "-", .kit.level = 1}; /* an entry of the log raises it, or none */
    struct golden_record record;

    kit_make_dir(&r.kit);
    if (kit_create_for_golden(&r.kit) || kit_open(&r.kit))
        fail_at(&r, "there is no store");
    while (fread(&record, sizeof record, 1, stdin) == 1)
        take(&r, &record);
    apply(&r);
    if (r.n_states < 10)
        fail_at(&r, "the log is too short");
    kit_check(&r.kit);
    kit_fini(&r.kit);
    printf("golden: %s: %" PRIu64 " entries, %d states\n", r.name, r.last, r.n_states);
    return 0;
}
