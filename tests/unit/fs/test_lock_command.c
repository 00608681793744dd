/* When `quorumfs lock` ends its command. The member, the command and the time are fakes. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "fs/cmd/base/child.h"
#include "store/base/units.h"

enum { SESSION_TTL_S = 30 };

static char control[32];
static int64_t waited_ns, ended_ns;
static struct fake_member {
    int64_t answers_each_ns; /* 0: never */
    bool has_lost_lock;
} member;
static int answer;      /* an eventfd that lets one poll return */
static sem_t next_poll; /* has begun after an answer */
static bool has_polled;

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

int __wrap_flock(int fd, int operation)
{
    errno = ESTALE;
    return member.has_lost_lock ? -1 : 0;
}

/* While a member is stopped, a poll of its files does not time out. */
int __real_poll(struct pollfd *fds, nfds_t n, int timeout_ms);
int __wrap_poll(struct pollfd *fds, nfds_t n, int timeout_ms)
{
    struct pollfd ends[] = {fds[n - 1], {answer, POLLIN, 0}};

    if (has_polled)
        sem_post(&next_poll);
    has_polled = true;
    __real_poll(ends, 2, -1);
    (void)eventfd_read(answer, &(eventfd_t){0});
    return __real_poll(fds, n, 0);
}

int __wrap_child_run(struct client *c, const int held[CHILD_HELD_MAX], int64_t grace_ns,
                     child_keep_cb keep, void *data)
{
    return keep(&(struct child){0}, data);
}

bool __wrap_child_wait(struct child *child, int64_t ns)
{
    waited_ns += ns;
    if (member.answers_each_ns && waited_ns % member.answers_each_ns == 0)
        assert_false(eventfd_write(answer, 1) || sem_wait(&next_poll));
    return waited_ns > SESSION_TTL_S * SECOND * 10;
}

bool __wrap_child_end(struct child *child)
{
    ended_ns = waited_ns;
    return true;
}

#pragma GCC diagnostic pop

/* Returns the exit status. `complaint` is how its message begins; "": it has none. */
static int lock_with(struct fake_member fake, const char *complaint)
{
    char name[] = "db", *command[] = {name, NULL};
    struct buf why = {0};
    struct client c = {.words = {name}, .run = command, .why = &why};
    const char *locks, *lock;
    int status;

    member = fake;
    waited_ns = ended_ns = 0;
    has_polled = false;
    assert_int_equal(sem_init(&next_poll, 0, 0), 0);
    strcpy(control, "/tmp/qfs-lock-XXXXXX");
    assert_non_null(mkdtemp(control));
    locks = client_format(&c, "%s/locks", control);
    lock = client_format(&c, "%s/%s", locks, name);
    assert_int_equal(mkdir(locks, 0700), 0);
    assert_int_equal(close(open(lock, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)), 0);
    status = client_lock(&c);
    sem_destroy(&next_poll);
    assert_false(unlink(lock) || rmdir(locks) || rmdir(control));
    assert_int_equal(why.len > 0, *complaint != 0);
    assert_int_equal(strncmp(buf_cstr(&why), complaint, strlen(complaint)), 0);
    client_release(&c, 0);
    buf_fini(&c.kept);
    buf_fini(&why);
    return status;
}

/* The last renewal may be a third of session-ttl old, so the lock can be lost after two thirds. */
static void a_silent_member_ends_the_command_after_half_of_the_session_ttl(void **state)
{
    (void)state;
    assert_int_equal(lock_with((struct fake_member){0}, ""), 1);
    assert_int_equal(ended_ns, SESSION_TTL_S * SECOND / 2);
}

static void shorter_silences_do_not_add_up(void **state)
{
    (void)state;
    assert_int_equal(lock_with((struct fake_member){.answers_each_ns = 10 * SECOND}, ""), 0);
    assert_int_equal(ended_ns, 0);
}

/* It would get the token of the next holder. */
static void the_command_does_not_run_if_the_lock_is_lost_before_it_starts(void **state)
{
    const struct fake_member lost = {.has_lost_lock = true};

    (void)state;
    assert_int_equal(lock_with(lost, "the lock \"db\" is lost"), 1);
    assert_int_equal(waited_ns, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_silent_member_ends_the_command_after_half_of_the_session_ttl),
        cmocka_unit_test(shorter_silences_do_not_add_up),
        cmocka_unit_test(the_command_does_not_run_if_the_lock_is_lost_before_it_starts),
    };

    answer = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (answer < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
