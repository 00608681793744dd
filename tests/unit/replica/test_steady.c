/* The wall clock as a leader uses it: jumps count only when they last. */
#include "replica/common/steady.h"

#include "store/base/clock.h"
#include "tests/unit/replica/member_fixture.h"

#define SEC INT64_C(1000000000)
#define DAY (86400 * SEC)

static struct { int64_t wall, boot; } now;
static struct steady s;

static int64_t wall(void *data)
{
    (void)data;
    return now.wall;
}

static int64_t boot(void *data)
{
    (void)data;
    return now.boot;
}

static const struct clock_source source = {wall, boot, NULL};

static int setup(void **state)
{
    (void)state;
    now.wall = 20000 * DAY;
    now.boot = 100 * SEC;
    clock_set(&source);
    steady_init(&s, now.wall);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    clock_set(NULL);
    return 0;
}

/* The loop looks several times a second. */
static void pass(int64_t seconds)
{
    for (int64_t i = 0; i < seconds; i++) {
        now.wall += SEC;
        now.boot += SEC;
        steady_look(&s);
    }
}

static void small_steps_are_followed(void **state)
{
    (void)state;
    for (int i = 0; i < 10; i++) {
        now.wall += SEC;
        pass(1);
        assert_true(steady_time_ns(&s) == now.wall);
    }
    assert_true(steady_is_calm(&s));
}

static void a_jump_that_does_not_last_never_was(void **state)
{
    int64_t right;

    (void)state;
    now.wall += 400 * DAY;
    pass(250);
    right = now.wall - 400 * DAY;
    assert_true(steady_time_ns(&s) == right);
    assert_false(steady_is_calm(&s));
    now.wall = right;
    pass(3500);
    assert_true(steady_time_ns(&s) == now.wall);
    assert_true(steady_is_calm(&s)); /* an hour after it jumped */
}

static void a_jump_that_lasts_counts(void **state)
{
    (void)state;
    now.wall -= DAY;
    pass(299);
    assert_true(steady_time_ns(&s) == now.wall + DAY);
    pass(2);
    assert_true(steady_time_ns(&s) == now.wall);
    assert_false(steady_is_calm(&s));
    pass(3600);
    assert_true(steady_is_calm(&s));
}

/* It is counted from the place where it stays. */
static void a_clock_that_jumps_on_is_not_believed(void **state)
{
    int64_t right = now.wall;

    (void)state;
    for (int i = 0; i < 20; i++) {
        now.wall += DAY;
        pass(200);
        right += 200 * SEC;
        assert_true(steady_time_ns(&s) == right);
    }
}

static void after_a_long_stop_nothing_is_deleted_at_once(void **state)
{
    (void)state;
    steady_init(&s, now.wall - 400 * DAY);
    assert_true(steady_time_ns(&s) == now.wall);
    assert_false(steady_is_calm(&s));
    pass(3601);
    assert_true(steady_is_calm(&s));
}

/* This voter hears the others, whose clocks are so far ahead of its own. */
static void compare(unsigned others, int64_t first, int64_t second)
{
    const int64_t own = now.wall - now.boot;

    steady_compare(&s, (int64_t[]){own, own + first, own + second}, 1 + others, 3);
}

static void one_clock_of_three_is_outvoted_however_long_it_lasts(void **state)
{
    (void)state;
    compare(2, 0, 0);
    now.wall += 400 * DAY;
    for (int minute = 0; minute < 120; minute++) {
        compare(2, -400 * DAY, -400 * DAY);
        pass(60);
        assert_true(steady_time_ns(&s) == now.wall - 400 * DAY);
        assert_true(steady_checked_ns(&s) == now.wall - 400 * DAY);
        assert_true(steady_is_calm(&s));
    }
}

static void messages_that_have_waited_during_a_pause_are_no_jump(void **state)
{
    (void)state;
    compare(2, 0, 0);
    for (int pause = 0; pause < 2; pause++) {
        now.wall += 90 * SEC;
        now.boot += 90 * SEC;
        for (int second = 0; second < 3; second++) {
            compare(2, -90 * SEC, -90 * SEC);
            pass(1);
            assert_true(steady_is_calm(&s));
            assert_true(steady_time_ns(&s) == now.wall);
            assert_int_equal(atomic_load(&s.error_ns), 0);
        }
        compare(0, 0, 0);
        pass(1);
    }
    compare(2, 0, 0);
    pass(1);
    assert_true(steady_is_calm(&s));
}

static void a_jump_of_all_clocks_keeps_history_and_counts_if_it_lasts(void **state)
{
    (void)state;
    compare(2, 0, 0);
    now.wall += DAY;
    compare(2, 0, 0);
    pass(5);
    assert_false(steady_is_calm(&s));
    assert_true(steady_time_ns(&s) == now.wall - DAY);
    pass(300);
    assert_true(steady_time_ns(&s) == now.wall);
    assert_false(steady_is_calm(&s));
}

static void two_clocks_that_disagree_change_no_time_and_delete_nothing(void **state)
{
    (void)state;
    compare(2, 0, 0);
    now.wall += DAY;
    compare(1, -DAY, 0);
    pass(7200);
    assert_true(steady_time_ns(&s) == now.wall - DAY);
    assert_false(steady_is_calm(&s));
}

static void after_a_start_the_earlier_of_two_clocks_counts_unless_it_precedes_the_last_write(void **state)
{
    (void)state;
    steady_init(&s, now.wall - 2 * DAY);
    compare(1, -DAY, 0);
    assert_true(steady_time_ns(&s) == now.wall - DAY);
    compare(1, -3 * DAY, 0);
    assert_true(steady_time_ns(&s) == now.wall);
}

static void a_sole_voter_keeps_its_time_when_a_wrong_clock_joins(void **state)
{
    (void)state;
    steady_init(&s, now.wall - DAY / 2);
    steady_use_own(&s, true);
    compare(1, -DAY / 4, 0);
    assert_true(steady_time_ns(&s) == now.wall);
}

static void two_clocks_of_five_set_no_time(void **state)
{
    const int64_t right = now.wall - now.boot, ahead = right + DAY;

    (void)state;
    for (unsigned heard = 2; heard <= 5; heard++) {
        steady_compare(&s, (int64_t[]){ahead, ahead, right, right, right}, heard, 5);
        assert_true(steady_checked_ns(&s) == now.wall);
        assert_int_equal(steady_is_calm(&s), heard == 5);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(small_steps_are_followed),
        TEST(a_jump_that_does_not_last_never_was),
        TEST(a_jump_that_lasts_counts),
        TEST(a_clock_that_jumps_on_is_not_believed),
        TEST(after_a_long_stop_nothing_is_deleted_at_once),
        TEST(one_clock_of_three_is_outvoted_however_long_it_lasts),
        TEST(messages_that_have_waited_during_a_pause_are_no_jump),
        TEST(a_jump_of_all_clocks_keeps_history_and_counts_if_it_lasts),
        TEST(two_clocks_that_disagree_change_no_time_and_delete_nothing),
        TEST(after_a_start_the_earlier_of_two_clocks_counts_unless_it_precedes_the_last_write),
        TEST(a_sole_voter_keeps_its_time_when_a_wrong_clock_joins),
        TEST(two_clocks_of_five_set_no_time),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
