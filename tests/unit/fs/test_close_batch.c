/* When closes wait for further closes. The times are given, so nothing here sleeps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs/mount/wait/close_batch.h"
#include "store/base/units.h"

/* ---- Fixture ---- */

enum { MANY = 64, NEW_THREAD = MANY + 1 };

static struct close_batch batch;
static int64_t now_ns;

static int begin(void **state)
{
    (void)state;
    batch = (struct close_batch){0};
    now_ns = SECOND;
    return 0;
}

/* ---- Helpers ---- */

/* Returns how long the close waits. */
static int64_t close_file(pid_t tid, bool is_alone)
{
    close_batch_note(&batch, tid, is_alone, now_ns);
    close_batch_add(&batch, now_ns);
    return close_batch_wait_ns(&batch, now_ns);
}

static void writers_have_closed(int n)
{
    for (pid_t tid = 1; tid <= n; tid++)
        close_batch_note(&batch, tid, false, now_ns);
}

/* ---- Tests ---- */

static void many_writers_wait_for_half_of_them(void **state)
{
    (void)state;
    writers_have_closed(MANY);
    for (pid_t tid = 1; tid < MANY / 2; tid++)
        assert_int_equal(close_file(tid, false), BATCH_GAP_MS * MS);
    assert_int_equal(close_file(MANY / 2, false), 0);
    close_batch_end(&batch, now_ns);
    assert_int_equal(close_file(MANY, false), BATCH_GAP_MS * MS);
}

static void a_lone_writer_does_not_wait_even_just_after_many(void **state)
{
    (void)state;
    writers_have_closed(MANY);
    assert_int_equal(close_file(1, true), 0);
}

static void the_commands_of_one_script_are_not_many_writers(void **state)
{
    (void)state;
    for (pid_t tid = 1; tid <= MANY; tid++) {
        assert_int_equal(close_file(tid, true), 0);
        close_batch_end(&batch, now_ns);
    }
    assert_int_equal(close_file(NEW_THREAD, false), 0);
}

static void a_few_writers_do_not_wait(void **state)
{
    (void)state;
    writers_have_closed(BATCH_WRITERS_MIN - 1);
    assert_int_equal(close_file(1, false), 0);
}

static void writers_that_have_stopped_do_not_count(void **state)
{
    (void)state;
    writers_have_closed(MANY);
    now_ns += BATCH_RECENT_MS * MS;
    assert_int_equal(close_file(1, false), 0);
}

static void after_a_wait_in_vain_the_next_close_does_not_wait(void **state)
{
    (void)state;
    writers_have_closed(MANY);
    now_ns += close_file(1, false);
    assert_int_equal(close_batch_wait_ns(&batch, now_ns), 0);
    close_batch_end(&batch, now_ns);
    assert_int_equal(close_file(2, false), 0);
}

static void closes_that_keep_coming_do_not_hold_a_batch_longer(void **state)
{
    pid_t tid = 1;

    (void)state;
    writers_have_closed(MANY);
    while (close_file(tid++, false))
        now_ns += MS;
    assert_int_equal(now_ns - SECOND, BATCH_WAIT_MAX_MS * MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(many_writers_wait_for_half_of_them, begin),
        cmocka_unit_test_setup(a_lone_writer_does_not_wait_even_just_after_many, begin),
        cmocka_unit_test_setup(the_commands_of_one_script_are_not_many_writers, begin),
        cmocka_unit_test_setup(a_few_writers_do_not_wait, begin),
        cmocka_unit_test_setup(writers_that_have_stopped_do_not_count, begin),
        cmocka_unit_test_setup(after_a_wait_in_vain_the_next_close_does_not_wait, begin),
        cmocka_unit_test_setup(closes_that_keep_coming_do_not_hold_a_batch_longer, begin),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
