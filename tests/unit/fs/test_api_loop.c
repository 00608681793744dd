/* Mail that the API server's loop expects: it wakes once for all of it, and none waits for long. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs/etcd/base/loop.h"

static int n_run, n_rings;

int __wrap_eventfd_write(int fd, uint64_t value);
int __real_eventfd_write(int fd, uint64_t value);

int __wrap_eventfd_write(int fd, uint64_t value)
{
    n_rings++;
    return __real_eventfd_write(fd, value);
}

static void count(struct api_mail *mail)
{
    (void)mail;
    n_run++;
}

static void turn(struct api_loop *loop)
{
    api_loop_wait(loop, false);
    api_loop_handle(loop);
}

static struct api_loop *expecting(int n)
{
    struct api_loop *loop;

    n_run = n_rings = 0;
    assert_int_equal(api_loop_open(&loop), 0);
    while (n-- > 0)
        api_loop_expect(loop);
    return loop;
}

static void the_last_answer_wakes(void **state)
{
    struct api_mail mail[] = {{.run = count}, {.run = count}};
    struct api_loop *loop = expecting(2);

    (void)state;
    api_loop_post_expected(loop, &mail[0]);
    assert_int_equal(n_rings, 0);
    api_loop_post_expected(loop, &mail[1]);
    assert_int_equal(n_rings, 1);
    turn(loop);
    assert_int_equal(n_run, 2);
    api_loop_close(loop);
}

static void a_missing_answer_holds_up_no_other(void **state)
{
    struct api_mail mail[] = {{.run = count}, {.run = count}};
    struct api_loop *loop = expecting(3);

    (void)state;
    api_loop_post_expected(loop, &mail[0]);
    turn(loop);
    assert_int_equal(n_run, 1);
    api_loop_post_expected(loop, &mail[1]);
    assert_int_equal(n_rings, 1);
    turn(loop);
    assert_int_equal(n_run, 2);
    api_loop_close(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_last_answer_wakes),
                                       cmocka_unit_test(a_missing_answer_holds_up_no_other)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
