/* Physical compaction: each member deletes rows at its own pace, so nothing that is applied may tell whether it has; and it does so in small
 * pieces, for the thread that applies waits for each. */
#include <inttypes.h>
#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "store/base/clock.h"
#include "store/base/err.h"
#include "tests/lib/tier.h"
#include "tests/unit/store/kit.h"

#define ROOT STORE_ROOT_INO

/* ---- Helpers ------------------------------------------------------------------------------------------------------------- */

/* Two members: the same commands, but only one of them deletes rows. */
static void both(struct kit k[2], int level)
{
    for (int i = 0; i < 2; i++) {
        k[i] = (struct kit){.level = level};
        kit_init(&k[i]);
    }
}

static void are_alike(struct kit k[2])
{
    uint64_t hash[2];
    int64_t rev[2];

    for (int i = 0; i < 2; i++) {
        store_state(k[i].s, &rev[i], &hash[i]);
        kit_check(&k[i]);
    }
    assert_true(k[0].res.err == k[1].res.err);
    assert_true(rev[0] == rev[1]);
    assert_true(hash[0] == hash[1]);
}

static void end(struct kit k[2])
{
    are_alike(k);
    for (int i = 0; i < 2; i++) {
        kit_compact_all(&k[i]);
        kit_check(&k[i]);
        kit_fini(&k[i]);
    }
}

static int put_number(struct kit *k, uint64_t ino, const void *data, size_t len)
{
    struct store_edit edits[] = {{.kind = STORE_EDIT_TRUNCATE}, {.kind = STORE_EDIT_WRITE, .bytes = {data, len}}};

    return kit_op(k, &(struct store_op){.kind = STORE_OP_COMMIT, .parent = ROOT, .name = B("f"), .new_ino = ino, .mode = 0644,
                                        .edits = edits, .n_edits = 2});
}

/* Rows of a table. */
static int64_t rows(struct kit *k, const char *sql)
{
    sqlite3 *db = NULL;
    sqlite3_stmt *q = NULL;
    char path[100];
    int64_t n;

    kit_close(k);
    snprintf(path, sizeof path, "%s/state-1.db", k->dir);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &q, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(q), SQLITE_ROW);
    n = sqlite3_column_int64(q, 0);
    sqlite3_finalize(q);
    sqlite3_close(db);
    assert_int_equal(kit_open(k), 0);
    return n;
}

/* The smallest piece of upkeep; true: there is more. */
static bool piece(struct kit *k)
{
    bool more;

    assert_int_equal(store_maintain(k->s, 0, false, &more), 0);
    return more;
}

/* ---- Success ------------------------------------------------------------------------------------------------------------- */

/* The rows of a deleted inode are there as long as a revision that can be read knows it; then they go, sooner here than there. */
static void use_a_number_again(int level)
{
    static char big[3][10000];
    struct kit k[2];

    both(k, level);
    for (int i = 0; i < 2; i++) {
        uint64_t ino = kit_ino(&k[i], STORE_FILE);
        int64_t gone;

        for (int n = 0; n < 3; n++) {
            memset(big[n], 'a' + n, sizeof big[n]);
            assert_int_equal(put_number(&k[i], ino, big[n], sizeof big[n]), 0);
        }
        assert_int_equal(kit_rename(&k[i], ROOT, "f", ROOT, "g", 0), 0);
        assert_int_equal(kit_unlink(&k[i], ROOT, "g"), 0);
        gone = k[i].res.rev;
        assert_int_equal(kit_compact(&k[i], gone - 1), 0);
        if (i == 0)
            kit_compact_all(&k[i]);
        assert_int_equal(put_number(&k[i], ino, "x", 1), QE_INVAL);
        assert_int_equal(kit_compact(&k[i], gone), 0);
        if (i == 0)
            kit_compact_all(&k[i]);
        assert_int_equal(put_number(&k[i], ino, "x", 1), 0);
        kit_assert_content(&k[i], STORE_HEAD, ino, "x");
        assert_int_equal(kit_unlink(&k[i], ROOT, "f"), 0);
    }
    are_alike(k);
    if (level >= STORE_KEPT_LEVEL) { /* the write has left them to the slices */
        assert_int_equal(rows(&k[1], "SELECT count(*) FROM name_h"), 3);
        kit_compact_all(&k[1]);
    }
    for (int i = 0; i < 2; i++)
        assert_int_equal(rows(&k[i], "SELECT count(*) FROM name_h"), 1);
    end(k);
}

static void a_number_is_free_again_on_all_members_at_once(void **state)
{
    (void)state;
    use_a_number_again(STORE_KEPT_LEVEL - 1);
    use_a_number_again(STORE_LEVEL);
}

static void a_deleted_file_is_no_directory_on_any_member(void **state)
{
    struct kit k[2];

    (void)state;
    both(k, STORE_LEVEL);
    for (int i = 0; i < 2; i++) {
        uint64_t ino;

        assert_int_equal(kit_put(&k[i], ROOT, "f", "1"), 0);
        ino = k[i].res.ino;
        assert_int_equal(kit_unlink(&k[i], ROOT, "f"), 0);
        assert_int_equal(kit_compact(&k[i], k[i].res.rev), 0);
        if (i == 0)
            kit_compact_all(&k[i]);
        assert_int_equal(kit_mkdir(&k[i], ino, "d"), QE_NOTDIR);
    }
    end(k);
}

/* One deletion of a name must not delete what all its former bindings left. */
static void a_name_that_came_and_went_often_is_forgotten_bit_by_bit(void **state)
{
    const int times = tier_is_long() ? 200 : 20;
    struct kit *k = *state;

    for (int i = 0; i < times; i++) {
        assert_int_equal(kit_put(k, ROOT, "f", "v"), 0);
        assert_int_equal(kit_unlink(k, ROOT, "f"), 0);
    }
    assert_int_equal(kit_compact(k, k->res.rev), 0);
    for (int64_t left = times, now, tries = 0; left > 0; left = now) {
        bool more = piece(k);

        assert_true(tries++ < 1000);

        now = rows(k, "SELECT count(*) FROM name_h");
        assert_true(now == left || now == left - 1);
        assert_true(more || now == 0);
    }
    kit_compact_all(k);
    assert_int_equal(rows(k, "SELECT count(*) FROM ver"), 1);
}

/* Whoever calls says how long it may take; large contents take longer than others. */
static void a_piece_ends_when_its_time_is_over(void **state)
{
    struct kit *k = *state;
    char *big = calloc(1, 100000);

    assert_non_null(big);
    for (int i = 0; i < 20; i++) {
        big[0] = (char)('a' + i);
        assert_int_equal(kit_put_bytes(k, ROOT, "f", big, 100000), 0);
    }
    free(big);
    assert_int_equal(kit_compact(k, k->res.rev), 0);
    for (int64_t left = 20, now, tries = 0; left > 1; left = now) {
        assert_true(tries++ < 100 && piece(k));
        now = rows(k, "SELECT count(*) FROM big");
        assert_true(now == left || now == left - 1);
        kit_check(k);
    }
    kit_compact_all(k);
}

/* How long ago its last binding began matters, not how many it had before. */
static void an_old_binding_is_found_at_once(void **state)
{
    struct kit *k = *state;
    int64_t took[2] = {INT64_MAX, INT64_MAX}, first = 0, last = 0;
    struct store_attr a;

    for (int i = 0; i < (tier_is_long() ? 5000 : 200); i++) {
        assert_int_equal(kit_put(k, ROOT, "f", "v"), 0);
        last = k->res.rev;
        first = first ? first : last;
        assert_int_equal(kit_unlink(k, ROOT, "f"), 0);
    }
    kit_compact_all(k); /* nothing but a checkpoint */
    for (int i = 0; i < 10; i++) { /* the best of five: others use the machine, too */
        int64_t start = clock_boottime_ns(), at = i % 2 ? last : first, ns;

        for (int n = 0; n < 300; n++) {
            assert_int_equal(store_lookup(k->r, at, ROOT, "f", 1, &a), 0);
            assert_int_equal(a.create_rev, at);
            assert_int_equal(store_lookup(k->r, at + 1, ROOT, "f", 1, &a), QE_NOENT);
        }
        ns = clock_boottime_ns() - start;
        took[i % 2] = ns < took[i % 2] ? ns : took[i % 2];
    }
    print_message("first %" PRId64 " us, last %" PRId64 " us\n", took[0] / 1000, took[1] / 1000);
    assert_true(!tier_is_long() || took[1] < 10 * took[0] + 20000000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_number_is_free_again_on_all_members_at_once),
        cmocka_unit_test(a_deleted_file_is_no_directory_on_any_member),
        KIT_TEST(a_name_that_came_and_went_often_is_forgotten_bit_by_bit),
        KIT_TEST(a_piece_ends_when_its_time_is_over),
        KIT_TEST(an_old_binding_is_found_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
