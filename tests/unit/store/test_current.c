/* The flushes of CURRENT, the file that names the database. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/store/kit.h"

static struct kit kit;
static off_t flushed_bytes; /* under the temporary name */
static bool is_name_flushed;

static bool find(const char *name, struct stat *out)
{
    char path[sizeof kit.dir + 32];

    snprintf(path, sizeof path, "%s/%s", kit.dir, name);
    return !stat(path, out);
}

static bool has_name(int fd, const char *name)
{
    struct stat opened, named;

    return !fstat(fd, &opened) && find(name, &named) && opened.st_ino == named.st_ino;
}

/* The store calls this in the place of the C library's. */
int fsync(int fd)
{
    struct stat st;

    if (has_name(fd, "CURRENT.tmp") && !fstat(fd, &st))
        flushed_bytes = st.st_size;
    if (has_name(fd, ".") && find("CURRENT", &st))
        is_name_flushed = true;
    return (int)syscall(SYS_fsync, fd);
}

static void the_content_is_flushed_before_the_rename_and_the_name_after_it(void **state)
{
    struct stat st;

    (void)state;
    kit_make_dir(&kit);
    assert_int_equal(kit_create(&kit), 0);
    assert_true(find("CURRENT", &st));
    kit_fini(&kit);
    assert_int_equal(flushed_bytes, st.st_size);
    assert_true(is_name_flushed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_content_is_flushed_before_the_rename_and_the_name_after_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
