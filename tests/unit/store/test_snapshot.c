/* A reader's snapshot: what it shows, what it costs, and the assertion that guards it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "store/db/reader.h"
#include "store/snapshot.h"
#include "tests/unit/store/kit.h"

#define ROOT STORE_ROOT_INO

static thread_local int steps, pauses;
static bool loses_snapshot;

/* NOLINTBEGIN: the linker prescribes these names */
int __real_sqlite3_step(sqlite3_stmt *q);
int __wrap_sqlite3_step(sqlite3_stmt *q);
bool __wrap_failpoint_hit(const char *name);
void __wrap___assert_fail(const char *text, const char *file, unsigned line, const char *function);

int __wrap_sqlite3_step(sqlite3_stmt *q)
{
    steps++;
    return __real_sqlite3_step(q);
}

bool __wrap_failpoint_hit(const char *name)
{
    pauses += !strcmp(name, "store.read");
    return !strcmp(name, "store.snapshot.lost") && loses_snapshot;
}

void __wrap___assert_fail(const char *text, const char *file, unsigned line, const char *function)
{
    (void)function;
    mock_assert(0, text, file, (int)line);
    abort();
}
/* NOLINTEND */

/* Makes a file of one byte, which the reader remembers. */
static uint64_t make(struct kit *k, const char *name)
{
    assert_int_equal(kit_put(k, ROOT, name, "1"), 0);
    return kit_lookup(k, STORE_HEAD, ROOT, name);
}

static int64_t size_of(struct kit *k, uint64_t ino)
{
    struct store_attr attr;

    kit_attr(k, ino, &attr);
    return attr.size;
}

static void the_first_read_fixes_it_even_if_that_is_remembered(void **state)
{
    struct kit *k = *state;
    const uint64_t f = make(k, "f"), g = make(k, "g");

    store_snapshot_begin(k->r);
    assert_int_equal(size_of(k, f), 1);
    assert_int_equal(kit_add(k, f, "2"), 0);
    assert_int_equal(kit_rename(k, ROOT, "g", ROOT, "h", 0), 0);
    kit_assert_content(k, STORE_HEAD, f, "1");
    kit_assert_list(k, STORE_HEAD, ROOT, "f g");
    assert_int_equal(size_of(k, f), 1);
    assert_int_equal(kit_lookup(k, STORE_HEAD, ROOT, "g"), g);
    store_snapshot_end(k->r);

    assert_int_equal(size_of(k, f), 2);
    assert_int_equal(kit_lookup(k, STORE_HEAD, ROOT, "g"), 0);
}

static void it_outlasts_an_inner_transaction_and_a_compaction(void **state)
{
    struct kit *k = *state;
    const uint64_t f = make(k, "f");

    store_snapshot_begin(k->r);
    assert_int_equal(store_read_begin(k->r, NULL), 0);
    store_read_end(k->r);
    assert_int_equal(kit_unlink(k, ROOT, "f"), 0);
    assert_int_equal(kit_compact(k, kit_glance(k).rev), 0);
    kit_compact_all(k);
    store_snapshot_begin(k->r);
    kit_assert_content(k, STORE_HEAD, f, "1");
    store_snapshot_end(k->r);
    assert_int_equal(sqlite3_txn_state(k->r->conn.db, NULL), SQLITE_TXN_NONE);
}

static void it_costs_one_statement_and_none_without_a_read(void **state)
{
    struct kit *k = *state;
    const uint64_t f = make(k, "f");

    steps = 0;
    store_snapshot_begin(k->r);
    store_snapshot_end(k->r);
    assert_int_equal(steps, 0);
    store_snapshot_begin(k->r);
    assert_int_equal(size_of(k, f), 1);
    assert_int_equal(kit_lookup(k, STORE_HEAD, ROOT, "f"), f);
    store_snapshot_end(k->r);
    assert_int_equal(steps, 1);
}

static void an_unchanged_inode_is_not_queried_again(void **state)
{
    struct kit *k = *state;
    const uint64_t f = make(k, "f");

    assert_int_equal(kit_add(k, f, "2"), 0);
    assert_int_equal(size_of(k, f), 2);
    steps = 0;
    store_snapshot_begin(k->r);
    assert_int_equal(kit_lookup(k, STORE_HEAD, ROOT, "f"), f);
    kit_assert_content(k, STORE_HEAD, f, "12");
    store_snapshot_end(k->r);
    assert_int_equal(steps, 3); /* the transaction, the name and the content */
}

static void a_failpoint_follows_each_read(void **state)
{
    struct kit *k = *state;
    const uint64_t f = make(k, "f");

    pauses = 0;
    assert_int_equal(size_of(k, f), 1);
    assert_int_equal(kit_lookup(k, STORE_HEAD, ROOT, "f"), f);
    assert_int_equal(kit_lookup(k, STORE_HEAD, ROOT, "missing"), 0);
    assert_int_equal(pauses, 3);
}

static void two_versions_of_an_inode_fail_an_assertion(void **state)
{
    struct kit *k = *state;
    const uint64_t f = make(k, "f");

    store_snapshot_begin(k->r);
    loses_snapshot = true;
    kit_assert_content(k, STORE_HEAD, f, "1");
    loses_snapshot = false;
    assert_int_equal(kit_add(k, f, "2"), 0);
    expect_assert_failure(size_of(k, f));
    reader_close_at(k->r); /* the read did not get that far */
    store_snapshot_end(k->r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KIT_TEST(the_first_read_fixes_it_even_if_that_is_remembered),
        KIT_TEST(it_outlasts_an_inner_transaction_and_a_compaction),
        KIT_TEST(it_costs_one_statement_and_none_without_a_read),
        KIT_TEST(an_unchanged_inode_is_not_queried_again),
        KIT_TEST(a_failpoint_follows_each_read),
        KIT_TEST(two_versions_of_an_inode_fail_an_assertion),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
