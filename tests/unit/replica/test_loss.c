/* An entry that is lost with its leader, on a real disk. Lost and doubled messages are in tests/sim/scenes_writes.c. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "store/base/err.h"
#include "tests/unit/replica/cluster_fixture.h"

/* ---- Fixture ------------------------------------------------------------------------------------------------------------- */

static struct cluster c;

static int setup(void **state)
{
    (void)state;
    cluster_make(&c, 3);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_remove(&c);
    return 0;
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------- */

/* Every name that libraft may give to a segment that it cuts is taken. */
static void hinder_truncation(uint32_t id, unsigned last)
{
    char path[400];

    for (unsigned from = 1; from <= last; from++)
        for (unsigned to = from; to <= last; to++) {
            snprintf(path, sizeof path, "%s/raft/tmp-%016u-%016u", c.m[id].dir, from, to);
            assert_int_equal(mkdir(path, 0700), 0);
        }
}

/* A leader alone writes an entry that is lost when the others elect another; it cannot remove it from its log. */
static int truncation_body(void *arg)
{
    struct buf why = {0};
    uint32_t old;

    (void)arg;
    for (uint32_t id = 1; id <= 3; id++)
        c.m[id].timeout_ms = 3000;
    cluster_up(&c);
    old = cluster_leader(&c);
    assert_int_equal(member_put(&c.m[old], "a", "1"), 0);
    member_down(&c.m[old % 3 + 1]);
    member_down(&c.m[(old + 1) % 3 + 1]);
    assert_int_equal(member_put(&c.m[old], "lost", "1"), QE_TIMEDOUT);
    assert_true(cluster_status(&c, old).last_index > cluster_status(&c, old).commit);
    hinder_truncation(old, (unsigned)cluster_status(&c, old).last_index + 1);
    member_down(&c.m[old]);
    member_up(&c.m[old % 3 + 1]);
    member_up(&c.m[(old + 1) % 3 + 1]);
    wait_until(member_put(&c.m[old % 3 + 1], "b", "1") == 0);
    assert_true(member_start(&c.m[old], &why) != 0); /* it does not get as far as a session */
    assert_says(&why, "truncating the log");
    buf_clear(&why);
    assert_int_equal(member_start(&c.m[old], &why), QE_STALE);
    assert_says(&why, "could not be truncated");
    return 0;
}

/* ---- Failure ------------------------------------------------------------------------------------------------------------- */

static void a_truncation_that_fails_stops_the_member(void **state)
{
    (void)state;
    assert_int_equal(member_child(NULL, truncation_body, NULL), 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(a_truncation_that_fails_stops_the_member),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests_name("loss", tests, NULL, NULL);
}
