/* The walk of a thread: what is remembered of the names that it was told. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs/mount/fresh/walk.h"
#include "store/base/clock.h"
#include "tests/unit/store/kit.h"

enum { TID = 7, ROOT = STORE_ROOT_INO, D = 10, F = 11 };

static struct fs fs;
static struct fuse_ctx caller; /* of each request; these are NULL */

const struct fuse_ctx *__wrap_fuse_req_ctx(fuse_req_t req);
void *__wrap_fuse_req_userdata(fuse_req_t req);

const struct fuse_ctx *__wrap_fuse_req_ctx(fuse_req_t req)
{
    (void)req;
    return &caller;
}

void *__wrap_fuse_req_userdata(fuse_req_t req)
{
    (void)req;
    return &fs;
}

static int64_t now_s = 1000;

static int64_t test_clock(void *data)
{
    (void)data;
    return now_s * 1000000000;
}

static int setup(void **state)
{
    static const struct clock_source source = {test_clock, test_clock, NULL};
    int err = kit_setup(state);

    clock_set(&source);
    fs.reader = ((struct kit *)*state)->r;
    caller.pid = TID;
    return err;
}

static int teardown(void **state)
{
    walk_close(&fs);
    clock_set(NULL);
    return kit_teardown(state);
}

static void a_second_name_of_a_file_counts_until_a_pause_and_twice_at_most(void **state)
{
    (void)state;
    walk_step(NULL, D, "a", F);
    assert_false(walk_had_other_name(NULL, D, "a", F));
    assert_false(walk_had_other_name(NULL, D, "b", F + 4));
    assert_true(walk_had_other_name(NULL, D, "b", F));
    assert_true(walk_had_other_name(NULL, ROOT, "a", F));
    assert_false(walk_had_other_name(NULL, D, "b", F));
    walk_step(NULL, D, "a", F);
    walk_pause(NULL);
    assert_false(walk_had_other_name(NULL, D, "b", F));
}

/* The kernel knew another file as "b". Between its two questions another member renames "a" to that. */
static void a_second_name_counts_although_it_led_elsewhere_a_moment_ago(void **state)
{
    (void)state;
    walk_step(NULL, D, "a", F);
    walk_step(NULL, D, "b", F + 4);
    assert_false(walk_had_other_name(NULL, D, "b", F + 4));
    assert_true(walk_had_other_name(NULL, D, "b", F));
    walk_pause(NULL);
    walk_step(NULL, D, "b", F + 4);
    assert_false(walk_had_other_name(NULL, D, "b", F));
}

static bool repeats_after(uint64_t d, uint64_t f)
{
    walk_step(NULL, ROOT, "d", d);
    walk_step(NULL, d, "f", f);
    walk_step(NULL, d, "f", f); /* as when the kernel knew another file */
    walk_pause(NULL);
    return walk_must_repeat(NULL, f, clock_boottime_ns());
}

static void a_walk_is_repeated_once_when_any_of_its_names_has_changed(void **state)
{
    struct kit *k = *state;
    uint64_t d, f;

    assert_int_equal(kit_mkdir(k, ROOT, "d"), 0);
    d = k->res.ino;
    assert_int_equal(kit_put(k, d, "f", "v"), 0);
    f = k->res.ino;
    assert_false(repeats_after(d, f));
    assert_int_equal(kit_rename(k, ROOT, "d", ROOT, "e", 0), 0);
    assert_true(repeats_after(d, f));
    assert_false(repeats_after(d, f));
    assert_false(walk_must_repeat(NULL, f, clock_boottime_ns())); /* by no path */
    assert_int_equal(kit_rename(k, ROOT, "e", ROOT, "d", 0), 0);
    assert_false(repeats_after(d, f));
    assert_int_equal(kit_unlink(k, d, "f"), 0);
    assert_true(repeats_after(d, f));
    now_s += 2; /* that repetition never came */
    assert_true(repeats_after(d, f));
}

static void an_error_is_owed_to_the_next_request_of_that_thread_only(void **state)
{
    (void)state;
    assert_true(walk_owe_error(NULL, F, QE_TIMEDOUT, 1));
    caller.pid = TID + 1;
    assert_int_equal(walk_take_error(NULL, F), 0);
    caller.pid = TID;
    assert_int_equal(walk_take_error(NULL, F), QE_TIMEDOUT);
    assert_int_equal(walk_take_error(NULL, F), 0);
    assert_true(walk_owe_error(NULL, F, QE_TIMEDOUT, 1));
    assert_int_equal(walk_take_error(NULL, D), 0);
    assert_int_equal(walk_take_error(NULL, F), 0);
    assert_true(walk_owe_error(NULL, F, QE_TIMEDOUT, 1));
    now_s++; /* the call has ended with its LOOKUP */
    assert_int_equal(walk_take_error(NULL, F), 0);
    caller.pid = 0;
    assert_false(walk_owe_error(NULL, F, QE_TIMEDOUT, 1));
}

static void the_thread_that_has_rested_longest_is_forgotten(void **state)
{
    (void)state;
    for (caller.pid = 1; caller.pid <= WALKS_MAX; caller.pid++)
        walk_miss(NULL, D);
    caller.pid = 1;
    walk_miss(NULL, D);
    caller.pid = WALKS_MAX + 1;
    walk_miss(NULL, D);
    for (caller.pid = 1; caller.pid <= WALKS_MAX + 1; caller.pid++)
        assert_int_equal(walk_has_looked(NULL, D), caller.pid != 2);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_second_name_of_a_file_counts_until_a_pause_and_twice_at_most),
        TEST(a_second_name_counts_although_it_led_elsewhere_a_moment_ago),
        TEST(a_walk_is_repeated_once_when_any_of_its_names_has_changed),
        TEST(an_error_is_owed_to_the_next_request_of_that_thread_only),
        TEST(the_thread_that_has_rested_longest_is_forgotten),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
