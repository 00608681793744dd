/* What SQLite recovers from the WAL after a crash. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "store/disk/checkpoint.h"
#include "tests/unit/store/kit.h"

enum { OPS = 12 };

/* Opens the store again without a checkpoint, so that SQLite has to recover the WAL. */
static void crash(struct kit *k)
{
    store_reader_close(k->r);
    checkpoint_close(k->s);
    store_free(k->s);
    assert_int_equal(kit_open(k), 0);
}

static struct store_op make_directory(struct kit *k, const char *name)
{
    return (struct store_op){.kind = STORE_OP_MKDIR,
                             .parent = STORE_ROOT_INO,
                             .name = kit_str(name),
                             .new_ino = kit_ino(k, STORE_DIR)};
}

static void commits_outlive_a_command_that_spilled_and_failed(void **state)
{
    struct kit *k = *state;
    const struct store_edit grow = {.kind = STORE_EDIT_TRUNCATE, .off = 500000};
    const struct store_op before[] = {make_directory(k, "a"), make_directory(k, "b")};
    const struct store_op between = make_directory(k, "c");
    struct store_op large[OPS];
    struct store_command batch[4];

    for (size_t i = 0; i < OPS - 1; i++)
        large[i] = (struct store_op){.kind = STORE_OP_COMMIT,
                                     .parent = STORE_ROOT_INO,
                                     .name = {&"mnopqrstuvw"[i], 1},
                                     .new_ino = kit_ino(k, STORE_FILE),
                                     .edits = &grow,
                                     .n_edits = 1};
    large[OPS - 1] = make_directory(k, "a");
    batch[0] = kit_command(k, before, 2);
    batch[1] = kit_command(k, large, OPS);
    batch[2] = kit_command(k, &between, 1);
    batch[3] = kit_command(k, large, OPS);
    assert_int_equal(conn_exec(&k->s->conn, "PRAGMA cache_size = 50"), 0);
    assert_int_equal(kit_apply(k, batch, 4), 0);
    assert_int_equal(k->n_results, 4);
    assert_int_equal(k->n_changes, 3);
    assert_int_equal(k->res.err, QE_EXIST);
    assert_int_equal(k->res.ino, OPS);

    assert_int_equal(kit_ops(k, large, OPS), QE_EXIST);
    assert_int_equal(kit_ops(k, large, 2), 0);
    crash(k);
    kit_assert_list(k, STORE_HEAD, STORE_ROOT_INO, "a b c m n");
}

/* The last sector of a commit has not reached the disk. It had only zeros and the page's checksum.
 */
static void a_commit_that_lacks_only_a_page_checksum_is_torn(void **state)
{
    static const uint8_t zeros[PAGE_SUM_BYTES];
    struct kit *k = *state;
    char *wal = wal_path(k->s->path);
    const int fd = open(wal, O_WRONLY | O_CLOEXEC);

    assert_int_equal(kit_put(k, STORE_ROOT_INO, "whole", "text"), 0);
    assert_int_equal(kit_put(k, STORE_ROOT_INO, "torn", "text"), 0);
    assert_int_equal(pwrite(fd, zeros, sizeof zeros, wal_bytes(k->s->path) - PAGE_SUM_BYTES),
                     sizeof zeros);
    close(fd);
    free(wal);
    crash(k);
    kit_assert_list(k, STORE_HEAD, STORE_ROOT_INO, "whole");
}

int main(void)
{
    const struct CMUnitTest tests[] = {KIT_TEST(commits_outlive_a_command_that_spilled_and_failed),
                                       KIT_TEST(a_commit_that_lacks_only_a_page_checksum_is_torn)};

    return cmocka_run_group_tests_name("recovery", tests, NULL, NULL);
}
