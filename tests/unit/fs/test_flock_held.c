/* Which bytes a member believes that an owner has locked. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>

#include "fs/mount/commit/flock_parts.h"

enum { OWNER = 1, OTHER = 2, FIRST = 2, LAST = 5, BYTES = 8 };

static struct lock_table table;
static struct inode_table inodes;
static struct fs mounted = {.locks = &table, .inodes = &inodes};
static struct inode inode;
static struct handle file = {.fs = &mounted, .in = &inode, .lock_owner = OWNER};
static size_t n_references;

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"
void __wrap_noted_file(const struct handle *h)
{
}

void __wrap_locks_share(struct lock *l)
{
    n_references++;
}

void __wrap_locks_forget(struct lock *l)
{
    n_references--;
}
#pragma GCC diagnostic pop

static void hold(uint64_t owner, bool whole)
{
    struct file_lock *l = malloc(sizeof *l);

    *l = (struct file_lock){
        .fs = &mounted, .h = &file, .owner = owner, .whole = whole, .start = FIRST, .end = LAST};
    flock__hold(l, &inode);
    n_references++;
}

static void check_unlock(int64_t start, int64_t end)
{
    struct file_lock *spare = malloc(sizeof *spare);

    n_references = 0;
    hold(OWNER, true);
    hold(OWNER, false);
    hold(OTHER, false);
    flock__cut(&inode, OWNER, start, end, &spare);
    free(spare);
    for (int64_t at = 0; at < BYTES; at++) {
        const bool was_held = at >= FIRST && at <= LAST;

        assert_int_equal(flock__range(&file, OWNER, at, at) != NULL,
                         was_held && (at < start || at > end));
        assert_int_equal(flock__range(&file, OTHER, at, at) != NULL, was_held);
    }
    assert_true(flock__whole(&file)->whole);
    assert_int_equal(table.n_held,
                     2 + (start > FIRST || end < LAST) + (start > FIRST && end < LAST));
    assert_int_equal(file.n_locks, table.n_held);
    assert_int_equal(n_references, table.n_held);
    while (inode.locks)
        flock__unhold(inode.locks);
}

static void an_unlock_takes_exactly_its_bytes_of_its_owner(void **state)
{
    (void)state;
    for (int64_t start = 0; start < BYTES; start++)
        for (int64_t end = start; end < BYTES; end++)
            check_unlock(start, end);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unlock_takes_exactly_its_bytes_of_its_owner),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
