/* Lookups of names beside a fork. The resolver and the clock are replaced. */
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "replica/net/lookup.h"
#include "store/base/units.h"

/* ---- Fixture ---- */

enum { PATIENCE_S = 60 };

static const struct address address = {.host = "silent.test", .port = "7400"};
static pid_t parent;
static sem_t is_resolving;

int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                       struct addrinfo **list);
int64_t __wrap_clock_boottime_ns(void);

/* Only a child gets an answer. */
int __wrap_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                       struct addrinfo **list)
{
    (void)host, (void)port, (void)hints, (void)list;
    sem_post(&is_resolving);
    while (getpid() == parent)
        pause();
    return EAI_NONAME;
}

/* No further thread is ever due, as when a lookup has started all of them. */
int64_t __wrap_clock_boottime_ns(void)
{
    return SECOND;
}

static void exit_cb(void *data, const char *error, const struct addrinfo *list)
{
    (void)data, (void)error, (void)list;
    _exit(0);
}

static void look_up_and_exit(void)
{
    uv_loop_t loop;

    alarm(PATIENCE_S);
    if (!uv_loop_init(&loop) && lookup_start(&loop, &address, exit_cb, NULL))
        uv_run(&loop, UV_RUN_DEFAULT);
    _exit(1);
}

/* ---- Tests ---- */

static void a_child_does_not_wait_for_a_thread_of_its_parent(void **state)
{
    struct lookup *lookup;
    uv_loop_t loop;
    pid_t child;
    int status;

    (void)state;
    parent = getpid();
    assert_int_equal(sem_init(&is_resolving, 0, 0), 0);
    assert_int_equal(uv_loop_init(&loop), 0);
    lookup = lookup_start(&loop, &address, exit_cb, NULL);
    assert_non_null(lookup);
    lookup_cancel(lookup);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    /* A thread that is still starting may hold a lock of the sanitizer's allocator, which, unlike
     * glibc's, stays locked in a child. */
    alarm(PATIENCE_S);
    assert_int_equal(sem_wait(&is_resolving), 0);
    alarm(0);
    child = fork();
    if (child == 0)
        look_up_and_exit();
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_child_does_not_wait_for_a_thread_of_its_parent),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
