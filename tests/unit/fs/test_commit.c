/* Open files and their commits: fs/mount/file/{cursor,draft}.c and fs/mount/commit/commit.c. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "fs/mount/host/proc.h"
#include "fs/mount/tree/tree.h"
#include "tests/unit/fs/files.h"

/* ---- New files ----------------------------------------------------------------------------------------------------------------- */

static void a_new_file_is_its_sessions_until_it_is_committed(void **state)
{
    struct handle *h = create("f"), *reader;
    uint64_t node = h->in->node;

    (void)state;
    write_at(h, 0, "text");
    assert_non_null(creation_find(&fs, 0, ROOT, "f", proc_session(SAME_SESSION)));
    assert_null(creation_find(&fs, 0, ROOT, "f", proc_session(STRANGER)));
    reader = open_node(node, SAME_SESSION, O_RDONLY);
    expect_read(reader, 0, 9, "text");
    assert_int_equal(kit_lookup(kit, STORE_HEAD, ROOT, "f"), 0);
    assert_int_equal(fsync_now(h), 0);
    expect_content("f", "text");
    assert_int_equal(h->in->making, CREATION_NONE);
    expect_read(reader, 0, 9, "text");
    close_file(reader);
    close_file(h);
}

static void what_is_written_during_the_first_commit_comes_behind_it(void **state)
{
    struct handle *h = create("f"), *other = open_node(h->in->node, SAME_SESSION, O_WRONLY | O_APPEND);
    struct asker first, second, third;

    (void)state;
    write_at(h, 0, "one ");
    commit_fsync(request(&first, MAKER, 0), h);
    write_at(h, 4, "two ");
    commit_fsync(request(&second, MAKER, 0), h);
    write_at(other, 0, "three");
    commit_fsync(request(&third, SAME_SESSION, 0), other);
    assert_int_equal(n_sent, 1); /* only its result says which inode has the name */
    is_applied();
    assert_int_equal(first.told, 0);
    assert_int_equal(second.told, UNANSWERED);
    is_applied();
    is_applied();
    assert_int_equal(second.told, 0);
    assert_int_equal(third.told, 0);
    expect_content("f", "one two three");
    close_file(other);
    close_file(h);
}

static void a_name_that_somebody_else_took_gets_the_edits(void **state)
{
    struct handle *h = create_by(MAKER, 0, "f", O_WRONLY | O_APPEND);
    uint64_t node = h->in->node;

    (void)state;
    write_at(h, 0, " mine");
    assert_int_equal(kit_put(kit, ROOT, "f", "theirs"), 0);
    assert_int_equal(fsync_now(h), 0);
    expect_content("f", "theirs mine");
    assert_int_equal(inode_ino(&fs, node), kit_lookup(kit, STORE_HEAD, ROOT, "f"));
    write_at(h, 0, " too");
    assert_int_equal(fsync_now(h), 0);
    expect_content("f", "theirs mine too");
    close_file(h);
}

static void a_file_that_its_maker_could_not_have_opened_stays_as_it_is(void **state)
{
    struct handle *h = create_by(MAKER, 4321, "f", O_WRONLY | O_TRUNC);

    (void)state;
    write_at(h, 0, "mine");
    assert_int_equal(kit_put(kit, ROOT, "f", "theirs"), 0); /* another user's, 0644 */
    assert_int_equal(fsync_now(h), EACCES);
    expect_content("f", "theirs");
    assert_int_equal(draft_write(h, "again", 5, 0), QE_ACCES);
    assert_int_equal(draft_truncate(h, 0), 0);
    write_at(h, 0, "again");
    assert_int_equal(fsync_now(h), EACCES);
    expect_content("f", "theirs");
    close_file(h);
}

static void the_new_file_of_a_killed_writer_never_was(void **state)
{
    struct handle *h = create("f"), *other = open_node(h->in->node, SAME_SESSION, O_WRONLY);

    (void)state;
    write_at(h, 0, "half a sen");
    close_file(h); /* drops what is left */
    assert_int_equal(other->in->making, CREATION_GONE);
    write_at(other, 0, "more");
    assert_int_equal(fsync_now(other), ESTALE);
    assert_int_equal(n_sent, 0);
    assert_null(creation_find(&fs, 0, ROOT, "f", PROC_ANY_SESSION));
    close_file(other);
}

static void an_unlinked_new_file_is_written_in_vain_but_not_wrongly(void **state)
{
    struct handle *h = create("f");

    (void)state;
    write_at(h, 0, "temporary");
    creation_end(&fs, h->in, 0);
    assert_int_equal(fsync_now(h), 0);
    assert_int_equal(n_sent, 0);
    close_file(h);
}

/* The result of the commit was never heard, but the file is there. */
static void a_file_that_is_found_after_all_is_an_ordinary_one(void **state)
{
    struct handle *h = create("f");
    struct inode *in = h->in;
    struct asker a;

    (void)state;
    inode_remember(in);
    write_at(h, 0, "text");
    commit_fsync(request(&a, MAKER, 0), h);
    is_refused(QE_TIMEDOUT);
    assert_int_equal(a.told, ETIMEDOUT);
    assert_true(creation_is_private(&fs, in));
    close_file(h);
    inode_remember(in);
    assert_false(creation_is_private(&fs, in));
}

/* ---- Commits that fail --------------------------------------------------------------------------------------------------------- */

static void no_part_of_a_new_content_is_published(void **state)
{
    struct handle *h;
    struct asker a;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "f", "the old content"), 0);
    h = open_name("f", MAKER, O_WRONLY | O_TRUNC);
    write_at(h, 0, "begin");
    commit_fsync(request(&a, MAKER, 0), h);
    write_at(h, 5, "rest"); /* into the old content it would be a mixture */
    is_refused(QE_NOSPC);
    assert_int_equal(a.told, ENOSPC);
    assert_int_equal(h->draft.error, QE_NOSPC); /* file.c refuses further writes */
    assert_int_equal(fsync_now(h), ENOSPC);
    assert_int_equal(n_sent, 1);
    expect_content("f", "the old content");
    assert_int_equal(draft_truncate(h, 0), 0); /* begun anew */
    assert_int_equal(h->draft.error, 0);
    write_at(h, 0, "new");
    assert_int_equal(fsync_now(h), 0);
    expect_content("f", "new");
    close_file(h);
}

static void a_failed_append_does_not_take_the_next_one_with_it(void **state)
{
    struct handle *h;
    struct asker a;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "log", "a"), 0);
    h = open_name("log", MAKER, O_WRONLY | O_APPEND);
    write_at(h, 0, "b");
    commit_fsync(request(&a, MAKER, 0), h);
    write_at(h, 0, "c");
    is_refused(QE_TIMEDOUT);
    assert_int_equal(a.told, ETIMEDOUT);
    assert_int_equal(fsync_now(h), 0);
    expect_content("log", "ac");
    close_file(h);
}

/* Nobody waits for the commit of a file that is gone. */
static void a_failure_that_nobody_was_told_is_told_by_the_next_fsync(void **state)
{
    const struct commit_call unheard = {.kind = COMMIT_UNASKED};
    struct handle *h, *other;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "f", "old"), 0);
    h = open_name("f", MAKER, O_WRONLY);
    write_at(h, 0, "new");
    commit_start(h, &unheard);
    is_refused(QE_NOSPC);
    close_file(h);
    other = open_name("f", STRANGER, O_WRONLY);
    other->uid = 1000; /* another user's */
    assert_int_equal(fsync_now(other), 0);
    other->uid = 0;
    assert_int_equal(fsync_now(other), ENOSPC);
    assert_int_equal(fsync_now(other), 0);
    assert_int_equal(atomic_load(&fs.failed_commits), 1);
    close_file(other);
}

static void an_fsync_waits_for_what_another_one_has_sent(void **state)
{
    struct handle *h;
    struct asker a, b;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "f", ""), 0);
    h = open_name("f", MAKER, O_WRONLY);
    write_at(h, 0, "text");
    commit_fsync(request(&a, MAKER, 0), h);
    commit_fsync(request(&b, MAKER, 0), h);
    assert_int_equal(b.told, UNANSWERED);
    assert_non_null(fs.inodes->waiters);
    is_refused(QE_NOSPC);
    assert_int_equal(a.told, ENOSPC);
    assert_int_equal(b.told, ENOSPC); /* its data is not there, either */
    close_file(h);
}

/* ---- What open files show ------------------------------------------------------------------------------------------------------ */

static void appends_of_two_writers_both_stay(void **state)
{
    struct handle *h, *other;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "log", "0"), 0);
    h = open_name("log", MAKER, O_WRONLY | O_APPEND);
    other = open_name("log", STRANGER, O_WRONLY | O_APPEND);
    write_at(h, 0, "1");
    write_at(other, 0, "2");
    assert_int_equal(fsync_now(other), 0);
    assert_int_equal(fsync_now(h), 0);
    expect_content("log", "021");
    close_file(h);
    close_file(other);
}

static void a_reader_finishes_what_it_has_begun(void **state)
{
    struct handle *h;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "f", "old text"), 0);
    h = open_name("f", STRANGER, O_RDONLY);
    expect_read(h, 0, 4, "old ");
    assert_int_equal(kit_put(kit, ROOT, "f", "NEW TEXT, LONGER"), 0);
    expect_read(h, 4, 99, "text");
    expect_read(h, 8, 99, "");
    expect_read(h, 0, 99, "NEW TEXT, LONGER");
    close_file(h);
}

/* `program >log 2>log`: one process empties the file twice, and writes through both. */
static void a_process_does_not_empty_what_it_writes_itself(void **state)
{
    struct handle *out, *err;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "log", "old"), 0);
    out = open_name("log", MAKER, O_WRONLY | O_TRUNC | O_APPEND);
    err = open_name("log", MAKER, O_WRONLY | O_TRUNC | O_APPEND);
    write_at(out, 0, "out");
    assert_int_equal(fsync_now(out), 0);
    write_at(err, 0, "err");
    assert_int_equal(fsync_now(err), 0);
    expect_content("log", "outerr");
    close_file(out);
    close_file(err);
}

static void a_write_that_would_not_fit_fails_at_once(void **state)
{
    struct store_glance g;
    struct handle *h;

    (void)state;
    assert_int_equal(kit_put(kit, ROOT, "f", "old"), 0);
    store_glance(kit->s, &g);
    h = open_name("f", MAKER, O_WRONLY);
    assert_int_equal(draft_write(h, "x", 1, g.max_value), QE_FBIG);
    assert_int_equal(draft_truncate(h, g.max_value + 1), QE_FBIG);
    assert_int_equal(fsync_now(h), 0);
    assert_int_equal(n_sent, 0);
    close_file(h);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_new_file_is_its_sessions_until_it_is_committed),
        TEST(what_is_written_during_the_first_commit_comes_behind_it),
        TEST(a_name_that_somebody_else_took_gets_the_edits),
        TEST(a_file_that_its_maker_could_not_have_opened_stays_as_it_is),
        TEST(the_new_file_of_a_killed_writer_never_was),
        TEST(an_unlinked_new_file_is_written_in_vain_but_not_wrongly),
        TEST(a_file_that_is_found_after_all_is_an_ordinary_one),
        TEST(no_part_of_a_new_content_is_published),
        TEST(a_failed_append_does_not_take_the_next_one_with_it),
        TEST(a_failure_that_nobody_was_told_is_told_by_the_next_fsync),
        TEST(an_fsync_waits_for_what_another_one_has_sent),
        TEST(appends_of_two_writers_both_stay),
        TEST(a_reader_finishes_what_it_has_begun),
        TEST(a_process_does_not_empty_what_it_writes_itself),
        TEST(a_write_that_would_not_fit_fails_at_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
