/* An entry that is lost with its leader, on a real disk. Lost and doubled messages are in tests/sim/scenes_writes.c. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/base/err.h"
#include "tests/unit/replica/cluster_fixture.h"

/* ---- Fixture ------------------------------------------------------------------------------------------------------------- */

static struct cluster c;

static int setup(void **state)
{
    (void)state;
    cluster_make(&c, 3);
    cluster_keep_leader(&c);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_remove(&c);
    return 0;
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------- */

/* Every name that the writer may give to a segment that it cuts is taken. */
static void hinder_truncation(uint32_t id, unsigned last, bool on)
{
    char path[400];

    for (unsigned from = 1; from <= last; from++)
        for (unsigned to = from; to <= last; to++) {
            snprintf(path, sizeof path, "%s/raft/tmp-%016u-%016u", c.m[id].dir, from, to);
            assert_int_equal(on ? mkdir(path, 0700) : rmdir(path), 0);
        }
}

/* A leader alone writes an entry that is lost when the others elect another; it cannot remove it from its log. */
static int truncation_body(void *arg)
{
    struct buf why = {0};
    unsigned last;
    uint32_t old;

    (void)arg;
    for (uint32_t id = 1; id <= 3; id++)
        c.m[id].timeout_ms = 3000;
    cluster_up(&c);
    old = cluster_leader(&c);
    wait_until(member_put(&c.m[old], "a", "1") == 0);
    member_down(&c.m[old % 3 + 1]);
    member_down(&c.m[(old + 1) % 3 + 1]);
    assert_int_equal(member_put(&c.m[old], "lost", "1"), QE_TIMEDOUT);
    assert_true(cluster_status(&c, old).last_index > cluster_status(&c, old).commit);
    last = (unsigned)cluster_status(&c, old).last_index + 1;
    hinder_truncation(old, last, true);
    member_down(&c.m[old]);
    member_up(&c.m[old % 3 + 1]);
    member_up(&c.m[(old + 1) % 3 + 1]);
    wait_until(member_put(&c.m[old % 3 + 1], "b", "1") == 0);
    c.m[old].timeout_ms = 60000; /* so that its start waits for the leader */
    assert_true(member_start(&c.m[old], &why) != 0); /* it does not get as far as a session */
    assert_says(&why, "truncating the log");
    hinder_truncation(old, last, false);
    member_up(&c.m[old]); /* nothing was written behind the failure, so its log is still whole */
    assert_int_equal(member_put(&c.m[old], "c", "1"), 0);
    assert_int_equal(member_get(&c.m[old], "b", &why), 0);
    assert_int_equal(member_get(&c.m[old], "lost", &why), QE_NOENT);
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
