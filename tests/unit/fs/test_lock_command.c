/* When `quorumfs lock` ends its command. The member, the command and the time are fakes. */
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "fs/cmd/base/child.h"
#include "store/base/units.h"

enum { SESSION_TTL_S = 30 };

static char control[] = "/tmp/qfs-lock-XXXXXX";
static int64_t waited_ns, ended_ns;

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"

int __wrap_mount_open(struct client *c, const char *path)
{
    return 0;
}

const char *__wrap_mount_control(const struct client *c)
{
    return control;
}

const char *__wrap_endpoint_read(struct client *c, const char *name)
{
    assert_string_equal(name, "config/session-ttl");
    return client_format(c, "%ds", SESSION_TTL_S);
}

ssize_t __wrap_fgetxattr(int fd, const char *name, void *value, size_t size)
{
    return snprintf(value, size, "7");
}

/* While a member is stopped, a poll of its files does not time out. */
int __real_poll(struct pollfd *fds, nfds_t n, int timeout_ms);
int __wrap_poll(struct pollfd *fds, nfds_t n, int timeout_ms)
{
    return __real_poll(fds, n, -1);
}

int __wrap_child_run(struct client *c, int held, bool guarded, child_keep_cb keep, void *data)
{
    return keep(&(struct child){0}, data);
}

bool __wrap_child_wait(struct child *child, int64_t ns)
{
    waited_ns += ns;
    return waited_ns > SESSION_TTL_S * SECOND * 10;
}

void __wrap_child_end(struct child *child, int64_t grace_ns)
{
    ended_ns = waited_ns;
}

#pragma GCC diagnostic pop

/* The last renewal may be a third of session-ttl old, so the lock can be lost after two thirds. */
static void a_silent_member_ends_the_command_after_half_of_the_session_ttl(void **state)
{
    char name[] = "db", *command[] = {name, NULL};
    struct buf why = {0};
    struct client c = {.words = {name}, .run = command, .why = &why};
    const char *locks, *lock;
    int status;

    (void)state;
    assert_non_null(mkdtemp(control));
    locks = client_format(&c, "%s/locks", control);
    lock = client_format(&c, "%s/%s", locks, name);
    assert_int_equal(mkdir(locks, 0700), 0);
    assert_int_equal(close(open(lock, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)), 0);
    status = client_lock(&c);
    assert_false(unlink(lock) || rmdir(locks) || rmdir(control));
    assert_string_equal(buf_cstr(&why), "");
    client_release(&c, 0);
    buf_fini(&c.kept);
    buf_fini(&why);
    assert_int_equal(status, 1);
    assert_int_equal(ended_ns, SESSION_TTL_S * SECOND / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_silent_member_ends_the_command_after_half_of_the_session_ttl),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
