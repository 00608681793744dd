/* How long a machine keeps the reports of the followers on its mount. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "replica/fleet/fleet.h"
#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/units.h"

static struct replica member = {.fleet = {.lock = PTHREAD_MUTEX_INITIALIZER}};
static int64_t now_s;

static int64_t now_ns(void *data)
{
    (void)data;
    return now_s * SECOND;
}

static void expect_reports(const char *expected)
{
    struct buf text = {0};

    assert_int_equal(replica_own_reports(&member, &text), 0);
    assert_string_equal(buf_cstr(&text), expected);
    buf_fini(&text);
}

static void a_dead_follower_is_lost_for_a_day(void **state)
{
    (void)state;
    assert_int_equal(replica_report(&member, 7, "web\tbusy\tconf"), 0);
    now_s = 600;
    expect_reports("7\t600\tweb\tbusy\tconf\n");
    now_s = 86400;
    expect_reports("7\t86400\tweb\tlost\tconf\n");
    now_s++;
    expect_reports("");
}

static void lost_followers_make_room_for_a_new_one(void **state)
{
    char line[32];

    (void)state;
    for (now_s = 0; now_s < FLEET_REPORTS_MAX; now_s++) {
        snprintf(line, sizeof line, "n%d\truns", (int)now_s);
        assert_int_equal(replica_report(&member, 0, line), 0);
    }
    assert_int_equal(replica_report(&member, 0, "new\truns"), QE_NOSPC);
    now_s = 3600;
    assert_int_equal(replica_report(&member, 0, "new\truns"), 0);
    assert_int_equal(member.fleet.reports.n, FLEET_REPORTS_MAX);
    assert_int_equal(replica_report(&member, 7, "of a user\truns"), 0);
}

static void a_departed_follower_is_kept_only_with_a_delay(void **state)
{
    (void)state;
    assert_int_equal(replica_report(&member, 7, "a\tdeparted\tconf\t1\t2\t3\t0\t0\t"), 0);
    assert_int_equal(replica_report(&member, 7, "b\tdeparted\tconf\t1\t2\t3\t60\t0\t"), 0);
    now_s = 86400;
    expect_reports("7\t86400\tb\tdeparted\tconf\t1\t2\t3\t60\t0\t\n");
}

static void a_departed_follower_is_no_overflow(void **state)
{
    char line[32];

    (void)state;
    for (int i = 0; i < FLEET_REPORTS_MAX; i++) {
        snprintf(line, sizeof line, "n%d\truns", i);
        assert_int_equal(replica_report(&member, 0, line), 0);
    }
    assert_int_equal(replica_report(&member, 0, "cron\tdeparted"), 0);
    assert_int_equal(member.fleet.reports.overflows[0].until_ns, 0);
}

static void only_root_withdraws_the_report_of_another_user(void **state)
{
    (void)state;
    assert_int_equal(replica_report(&member, 7, "web\truns"), 0);
    assert_int_equal(replica_report(&member, 8, "web"), 0);
    assert_int_equal(replica_report(&member, 0, "web\tdue"), 0);
    expect_reports("7\t0\tweb\truns\n0\t0\tweb\tdue\n");
    assert_int_equal(replica_report(&member, 0, "web"), 0);
    expect_reports("");
}

static int forget_all(void **state)
{
    (void)state;
    reports_fini(&member);
    member.fleet.reports = (struct fleet_reports){0};
    now_s = 0;
    return 0;
}

int main(int argc, char **argv)
{
    static const struct clock_source clock = {now_ns, now_ns, NULL};
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_dead_follower_is_lost_for_a_day, forget_all),
        cmocka_unit_test_teardown(lost_followers_make_room_for_a_new_one, forget_all),
        cmocka_unit_test_teardown(a_departed_follower_is_kept_only_with_a_delay, forget_all),
        cmocka_unit_test_teardown(a_departed_follower_is_no_overflow, forget_all),
        cmocka_unit_test_teardown(only_root_withdraws_the_report_of_another_user, forget_all),
    };

    clock_set(&clock);
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
