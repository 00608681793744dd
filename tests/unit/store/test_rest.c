/* The flushes of a commit after a pause, and of the pause itself. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "store/base/err.h"
#include "tests/unit/store/kit.h"

static int n_flushes;
static bool next_flush_fails;

/* SQLite calls these in the place of the C library's. */
int fsync(int fd)
{
    n_flushes++;
    if (!next_flush_fails)
        return (int)syscall(SYS_fsync, fd);
    next_flush_fails = false;
    errno = EIO;
    return -1;
}

int fdatasync(int fildes)
{
    return fsync(fildes);
}

static int flushes_of_put(struct kit *k)
{
    n_flushes = 0;
    assert_int_equal(kit_put(k, STORE_ROOT_INO, "f", "x"), 0);
    return n_flushes;
}

static int flushes_of_rest(struct kit *k)
{
    n_flushes = 0;
    assert_int_equal(store_rest(k->s), 0);
    return n_flushes;
}

static int flushes_of_checkpoint(struct kit *k)
{
    bool more;

    n_flushes = 0;
    assert_int_equal(store_maintain(k->s, 0, true, &more), 0);
    return n_flushes;
}

static void a_pause_takes_one_flush_and_a_commit_none(void **state)
{
    for (int i = 0; i < 3; i++) {
        assert_int_equal(flushes_of_put(*state), 0);
        assert_int_equal(flushes_of_rest(*state), 1);
    }
}

static void a_pause_takes_the_flush_that_follows_a_checkpoint(void **state)
{
    assert_true(flushes_of_checkpoint(*state) > 0);
    assert_int_equal(flushes_of_put(*state), 1);
    assert_int_equal(flushes_of_rest(*state), 1);
    assert_true(flushes_of_checkpoint(*state) > 0);
    assert_int_equal(flushes_of_rest(*state), 1);
    assert_int_equal(flushes_of_put(*state), 0);
}

static void an_idle_store_flushes_nothing(void **state)
{
    assert_true(flushes_of_checkpoint(*state) > 0);
    assert_int_equal(flushes_of_rest(*state), 1);
    assert_int_equal(flushes_of_checkpoint(*state), 0);
    assert_int_equal(flushes_of_rest(*state), 0);
}

static void a_failed_flush_is_an_error_and_is_repeated(void **state)
{
    struct kit *k = *state;

    assert_int_equal(flushes_of_put(k), 0);
    next_flush_fails = true;
    assert_int_equal(store_sync(k->s, &(uint64_t){0}), QE_IO);
    next_flush_fails = true;
    assert_int_equal(store_rest(k->s), QE_IO);
    assert_int_equal(flushes_of_rest(k), 1);
    next_flush_fails = true;
    assert_int_equal(store_maintain(k->s, 0, true, &(bool){false}), QE_IO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KIT_TEST(a_pause_takes_one_flush_and_a_commit_none),
        KIT_TEST(a_pause_takes_the_flush_that_follows_a_checkpoint),
        KIT_TEST(an_idle_store_flushes_nothing),
        KIT_TEST(a_failed_flush_is_an_error_and_is_repeated),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
