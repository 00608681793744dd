/* What is taken in for inotify: changes that were too many, or that an installed database brought. The store is a real one; there are no workers,
 * so each change that would be told is counted as failed. */
#include <errno.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "fs/mount/file/inode.h"
#include "fs/mount/inotify/replay_parts.h"
#include "tests/unit/store/kit.h"

/* ---- Fixture ------------------------------------------------------------------------------------------------------------------- */

enum { OTHER_MEMBER = KIT_MEMBER + 1, ROOT = STORE_ROOT_INO };

struct fixture {
    struct kit *kit;
    struct fs fs;
    struct fs_options opt;
    struct replay *r;
};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    void *kit = NULL;

    if (!f || kit_setup(&kit))
        return -1;
    f->kit = kit;
    f->fs.opt = &f->opt;
    f->fs.reader = f->kit->r;
    if (inode_open_table(&f->fs) || replay_begin(&f->fs))
        return -1;
    f->r = f->fs.replay;
    f->r->crew.gone = true; /* no process is hired */
    f->r->running = f->r->accepting = true;
    f->r->mailed = f->r->changed = f->kit->res.rev;
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    void *kit = f->kit;

    replay_close(&f->fs);
    inode_close_table(&f->fs);
    free(f);
    return kit_teardown(&kit);
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------------- */

/* What the kit has just done is told to the replay as that member's. */
static int64_t changed_by(struct fixture *f, uint32_t member)
{
    for (size_t i = 0; i < f->kit->n_changes; i++)
        f->kit->changes[i].is_local = member == KIT_MEMBER;
    replay_changed(&f->fs, f->kit->changes, f->kit->n_changes);
    return f->kit->res.rev;
}

static bool is_woken(const struct fixture *f)
{
    struct pollfd p = {.fd = f->r->wake, .events = POLLIN};

    return poll(&p, 1, 0) == 1;
}

/* Of a directory that somebody has looked up. */
static uint64_t known_dir(struct fixture *f, const char *name)
{
    assert_int_equal(kit_mkdir(f->kit, ROOT, name), 0);
    inode_remember(inode_add(&f->fs, f->kit->res.ino));
    return f->kit->res.ino;
}

/* ---- Success ------------------------------------------------------------------------------------------------------------------- */

static void an_own_change_that_is_answered_lets_the_rest_be_read_again(void **state)
{
    struct fixture *f = *state;
    int64_t own;

    f->r->behind = true;
    assert_int_equal(kit_put(f->kit, ROOT, "other", "v"), 0);
    changed_by(f, OTHER_MEMBER);
    assert_int_equal(kit_put(f->kit, ROOT, "own", "v"), 0);
    own = changed_by(f, KIT_MEMBER);
    replay_woken(&f->fs);
    assert_int_equal(f->r->stats.reread, 0); /* whose is the last one? */
    replay_answered(&f->fs, own, PENDING_ANNOUNCED);
    assert_true(is_woken(f));
    replay_woken(&f->fs);
    assert_int_equal(f->r->stats.reread, 2);
    assert_int_equal(f->r->stats.failed, 1);
    assert_false(f->r->behind);
}

/* Its caller had been given up before it was applied. */
static void an_own_change_that_nobody_answers_is_told_by_and_by(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(kit_put(f->kit, ROOT, "own", "v"), 0);
    changed_by(f, KIT_MEMBER);
    replay_woken(&f->fs);
    assert_int_equal(f->r->stats.failed, 0); /* there may be an answer still */
    for (int i = 0; i < 100 && replay_tick(&f->fs, -1) >= 0; i++)
        poll(NULL, 0, 10);
    assert_int_equal(f->r->stats.failed, 1);
}

static void the_rest_is_read_again_whatever_has_emptied_the_queue(void **state)
{
    struct fixture *f = *state;

    replay_queue_hold(&f->r->queue, ROOT);
    assert_int_equal(kit_put(f->kit, ROOT, "first", "v"), 0);
    changed_by(f, OTHER_MEMBER);
    replay_woken(&f->fs);
    assert_int_equal(f->r->queue.n, 1);
    f->r->behind = true;
    assert_int_equal(kit_put(f->kit, ROOT, "second", "v"), 0);
    changed_by(f, OTHER_MEMBER);
    replay_woken(&f->fs);
    replay_queue_let_go(&f->r->queue, ROOT);
    replay_tick(&f->fs, -1);
    assert_int_equal(f->r->stats.reread, 1);
    assert_int_equal(f->r->stats.failed, 2);
}

static void a_directory_that_is_forgotten_while_it_is_compared_hides_nothing_of_the_next(void **state)
{
    enum { NAMES = 32 * 256 + 100 }; /* more than are looked at at once */
    struct fixture *f = *state;
    uint64_t large = known_dir(f, "large"), next = known_dir(f, "next");
    char name[16];

    for (int i = 0; i < NAMES; i++) {
        snprintf(name, sizeof name, "n%d", i);
        assert_int_equal(kit_create_excl(f->kit, large, name), 0);
    }
    f->r->mailed = f->kit->res.rev;
    assert_int_equal(kit_put(f->kit, next, "a", "v"), 0);
    replay_installed(&f->fs, f->kit->res.rev);
    replay_woken(&f->fs);
    assert_non_null(f->r->stock);
    inode_forget(&f->fs, large, 1);
    for (int i = 0; f->r->stock && i < 10; i++)
        replay_woken(&f->fs);
    assert_null(f->r->stock);
    assert_int_equal(f->r->stats.failed, 2); /* the new file, and its directory */
}

static void compacted_changes_are_found_by_comparing(void **state)
{
    struct fixture *f = *state;
    const uint64_t dir = known_dir(f, "d");

    assert_int_equal(kit_put(f->kit, dir, "changed", "1"), 0);
    assert_int_equal(kit_put(f->kit, dir, "same", "1"), 0);
    f->r->mailed = f->kit->res.rev;
    f->r->behind = true;
    assert_int_equal(kit_put(f->kit, dir, "changed", "2"), 0);
    assert_int_equal(kit_put(f->kit, dir, "changed", "3"), 0);
    assert_int_equal(kit_compact(f->kit, changed_by(f, OTHER_MEMBER)), 0);
    replay_woken(&f->fs);
    replay_woken(&f->fs);
    assert_int_equal(f->r->stats.failed, 1);
}

static void a_second_database_hides_nothing_of_the_first(void **state)
{
    struct fixture *f = *state;
    const uint64_t dirs[] = {known_dir(f, "a"), known_dir(f, "b")};

    f->r->mailed = f->kit->res.rev;
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(kit_chmod(f->kit, dirs[i], 0700), 0);
        replay_installed(&f->fs, f->kit->res.rev);
    }
    assert_true(is_woken(f));
    replay_woken(&f->fs);
    assert_int_equal(f->r->stats.failed, 2);
}

static void an_unanswered_change_does_not_hold_up_the_next_batch(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(kit_mkdir(f->kit, ROOT, "own"), 0);
    changed_by(f, KIT_MEMBER);
    assert_int_equal(kit_mkdir(f->kit, ROOT, "other"), 0);
    changed_by(f, OTHER_MEMBER);
    replay_woken(&f->fs);
    assert_int_equal(f->r->stats.failed, 2);
}

/* Takes in the kit's last command. The items wait, since the root is held. */
static int64_t take_in(struct fixture *f, uint32_t member, int err)
{
    assert_int_equal(err, 0);
    changed_by(f, member);
    if (member == KIT_MEMBER)
        replay_answered(&f->fs, f->kit->res.rev, PENDING_ANNOUNCED);
    replay_woken(&f->fs);
    return f->kit->res.rev;
}

static void a_waiting_removal_counts_until_a_local_change_takes_its_name(void **state)
{
    struct fixture *f = *state;
    const uint64_t moved = known_dir(f, "a"), replaced = known_dir(f, "b");
    int64_t rev;

    replay_queue_hold(&f->r->queue, ROOT);
    rev = take_in(f, OTHER_MEMBER, kit_rename(f->kit, ROOT, "a", ROOT, "b", 0));
    assert_true(replay_will_delete(&f->fs, replaced));
    assert_false(replay_will_delete(&f->fs, moved));
    take_in(f, KIT_MEMBER, kit_chmod(f->kit, moved, 0700));
    assert_false(replay__overtaken(f->r, ROOT, "b", rev));
    rev = take_in(f, KIT_MEMBER, kit_rmdir(f->kit, ROOT, "b"));
    assert_true(replay__overtaken(f->r, ROOT, "b", rev - 1));
    assert_false(replay__overtaken(f->r, ROOT, "b", rev));
    assert_false(replay__overtaken(f->r, moved, "b", rev - 1));
    take_in(f, KIT_MEMBER, kit_mkdir(f->kit, ROOT, "b"));
    assert_true(replay__overtaken(f->r, ROOT, "b", rev));
}

static void changes_that_resemble_a_replacement_or_an_exchange_stay_apart(void **state)
{
    static const char *const steps[][2] = {{"a"}, {"b", "x"}, {"c", "b"}, {"b", "y"}};
    struct fixture *f = *state;
    struct store_op ops[4];

    for (size_t i = 0; i < 3; i++)
        known_dir(f, steps[i][0]);
    for (size_t i = 0; i < 4; i++) {
        ops[i] = (struct store_op){.kind = STORE_OP_RMDIR, .parent = ROOT, .name = kit_str(steps[i][0])};
        if (!steps[i][1])
            continue;
        ops[i].kind = STORE_OP_RENAME;
        ops[i].parent2 = ROOT;
        ops[i].name2 = kit_str(steps[i][1]);
    }
    replay_queue_hold(&f->r->queue, ROOT);
    take_in(f, OTHER_MEMBER, kit_ops(f->kit, ops, 4));
    assert_int_equal(f->r->queue.n, 4);
    assert_int_equal(kit_rename(f->kit, ROOT, "x", ROOT, "z", 0), 0);
    changed_by(f, OTHER_MEMBER);
    assert_int_equal(kit_rename(f->kit, ROOT, "z", ROOT, "x", 0), 0);
    changed_by(f, OTHER_MEMBER);
    assert_int_equal(kit_rmdir(f->kit, ROOT, "x"), 0);
    changed_by(f, OTHER_MEMBER);
    take_in(f, OTHER_MEMBER, kit_rename(f->kit, ROOT, "y", ROOT, "x", 0));
    assert_int_equal(f->r->queue.n, 8);
}

static void a_workers_error_decides_how_often_a_change_is_tried(void **state)
{
    static const struct {
        int error;
        bool is_repeated, fails;
    } rows[] = {
        {ECANCELED, true}, {ENOENT, true}, {EISDIR, true}, {ENOTDIR, true}, {ELOOP, true}, {EXDEV},
        {EEXIST, true, true}, {ETIMEDOUT, true, true}, {EIO, true, true}, {EACCES, false, true},
    };
    struct fixture *f = *state;
    const struct replay_item item = {.kind = REPLAY_MKDIR, .parent = ROOT, .ino = known_dir(f, "d")};
    struct inode *root = inode_find(&f->fs, ROOT);

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct replay_frame frame = {0};
        int tries = 0;

        f->r->stats.failed = 0;
        root->untold = false;
        replay__add(f->r, &item, "d", 1, "", 0);
        for (; tries < 1000 && (frame.item = replay_queue_take(&f->r->queue)); tries++)
            replay__reported(f->r, &frame, rows[i].error);
        assert_int_equal(tries, rows[i].is_repeated ? REPLAY_TRIES_MAX + 1 : 1);
        assert_int_equal(f->r->stats.failed, rows[i].fails);
        assert_true(root->untold);
    }
}

static void a_rename_is_not_told_when_local_changes_have_taken_both_names(void **state)
{
    struct fixture *f = *state;
    struct replay_frame frame = {0};
    struct replay_item *item;
    struct buf order = {0};

    known_dir(f, "a");
    replay_queue_hold(&f->r->queue, ROOT);
    take_in(f, OTHER_MEMBER, kit_rename(f->kit, ROOT, "a", ROOT, "b", 0));
    replay_queue_let_go(&f->r->queue, ROOT);
    item = replay_queue_take(&f->r->queue);
    take_in(f, KIT_MEMBER, kit_mkdir(f->kit, ROOT, "a"));
    assert_int_equal(replay__plan(f->r, item, &frame, &order), 0);
    assert_int_equal(frame.kind, REPLAY_MKDIR);
    take_in(f, KIT_MEMBER, kit_rename(f->kit, ROOT, "b", ROOT, "c", 0));
    assert_int_equal(replay__plan(f->r, item, &frame, &order), QE_CANCELED);
    buf_fini(&order);
    buf_fini(&frame.list);
    buf_fini(&frame.names);
}

static void names_are_not_told_while_their_change_is_anywhere_on_its_way(void **state)
{
    struct fixture *f = *state;
    const uint64_t other = known_dir(f, "other");
    int64_t rev;

    f->r->crew.gone = false;
    replay_queue_hold(&f->r->queue, ROOT);
    rev = take_in(f, OTHER_MEMBER, kit_chmod(f->kit, other, 0700));
    assert_true(replay_has_told(&f->fs, ROOT, rev + 1));
    assert_int_equal(kit_mkdir(f->kit, ROOT, "d"), 0);
    rev = changed_by(f, OTHER_MEMBER);
    assert_false(replay_has_told(&f->fs, ROOT, rev + 1));
    replay_drain(&f->fs);
    assert_false(replay_has_told(&f->fs, ROOT, rev + 1));
    assert_true(replay_has_told(&f->fs, ROOT, rev));
    assert_true(replay_has_told(&f->fs, other, rev + 1));
    f->r->behind = true;
    assert_false(replay_has_told(&f->fs, other, rev + 1));
    f->r->behind = false;
    f->r->crew.gone = true;
    assert_false(replay_has_told(&f->fs, other, rev + 1));
}

static void a_rename_is_told_if_any_of_its_four_nodes_is_known(void **state)
{
    struct fixture *f = *state;
    const uint64_t known = known_dir(f, "d");

    for (size_t i = 0; i <= 4; i++) {
        struct replay_item item = {.kind = REPLAY_RENAME};
        uint64_t *const nodes[] = {&item.parent, &item.old_parent, &item.ino, &item.other};

        for (size_t n = 0; n < 4; n++)
            *nodes[n] = n == i ? known : kit_ino(f->kit, STORE_DIR);
        replay__add(f->r, &item, "b", 1, "a", 1);
        assert_int_equal(f->r->stats.skipped, i == 4);
    }
}

static void half_a_rename_leaves_both_directories_untold(void **state)
{
    struct fixture *f = *state;
    const struct replay_item item = {.kind = REPLAY_RENAME, .parent = ROOT, .old_parent = known_dir(f, "from"),
                                     .ino = kit_ino(f->kit, STORE_DIR)};

    for (int is_half = 0; is_half < 2; is_half++) {
        struct replay_frame frame = {.kind = is_half ? REPLAY_MKDIR : REPLAY_RENAME};

        replay__add(f->r, &item, "b", 1, "a", 1);
        frame.item = replay_queue_take(&f->r->queue);
        replay__reported(f->r, &frame, 0);
        assert_int_equal(inode_find(&f->fs, item.parent)->untold, is_half);
        assert_int_equal(inode_find(&f->fs, item.old_parent)->untold, is_half);
    }
}

static void a_new_content_supersedes_only_a_content_behind_another(void **state)
{
    static const struct {
        enum replay_kind kind;
        size_t n_queued;
    } steps[] = {{REPLAY_CONTENT, 1}, {REPLAY_CONTENT, 2}, {REPLAY_CONTENT, 2}, {REPLAY_ATTRIB, 3},
                 {REPLAY_CONTENT, 4}, {REPLAY_CONTENT, 5}, {REPLAY_CONTENT, 5}};
    struct fixture *f = *state;
    struct replay_item item = {.parent = ROOT, .ino = kit_ino(f->kit, STORE_FILE)};

    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        item.kind = steps[i].kind;
        replay__add(f->r, &item, "f", 1, "", 0);
        assert_int_equal(f->r->queue.n, steps[i].n_queued);
    }
}

static void a_local_removal_overtakes_what_is_still_to_be_read_again(void **state)
{
    struct fixture *f = *state;
    int64_t rev;

    f->r->behind = f->r->held = true;
    rev = take_in(f, OTHER_MEMBER, kit_mkdir(f->kit, ROOT, "d"));
    take_in(f, KIT_MEMBER, kit_rmdir(f->kit, ROOT, "d"));
    replay_tick(&f->fs, -1);
    assert_true(replay__overtaken(f->r, ROOT, "d", rev));
    assert_true(f->r->taken < rev);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_own_change_that_is_answered_lets_the_rest_be_read_again, setup, teardown),
        cmocka_unit_test_setup_teardown(an_own_change_that_nobody_answers_is_told_by_and_by, setup, teardown),
        cmocka_unit_test_setup_teardown(the_rest_is_read_again_whatever_has_emptied_the_queue, setup, teardown),
        cmocka_unit_test_setup_teardown(a_directory_that_is_forgotten_while_it_is_compared_hides_nothing_of_the_next, setup, teardown),
        cmocka_unit_test_setup_teardown(compacted_changes_are_found_by_comparing, setup, teardown),
        cmocka_unit_test_setup_teardown(a_second_database_hides_nothing_of_the_first, setup, teardown),
        cmocka_unit_test_setup_teardown(an_unanswered_change_does_not_hold_up_the_next_batch, setup, teardown),
        cmocka_unit_test_setup_teardown(a_waiting_removal_counts_until_a_local_change_takes_its_name, setup, teardown),
        cmocka_unit_test_setup_teardown(changes_that_resemble_a_replacement_or_an_exchange_stay_apart, setup, teardown),
        cmocka_unit_test_setup_teardown(a_workers_error_decides_how_often_a_change_is_tried, setup, teardown),
        cmocka_unit_test_setup_teardown(a_rename_is_not_told_when_local_changes_have_taken_both_names, setup, teardown),
        cmocka_unit_test_setup_teardown(names_are_not_told_while_their_change_is_anywhere_on_its_way, setup, teardown),
        cmocka_unit_test_setup_teardown(a_rename_is_told_if_any_of_its_four_nodes_is_known, setup, teardown),
        cmocka_unit_test_setup_teardown(half_a_rename_leaves_both_directories_untold, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_content_supersedes_only_a_content_behind_another, setup, teardown),
        cmocka_unit_test_setup_teardown(a_local_removal_overtakes_what_is_still_to_be_read_again, setup, teardown),
    };

    return cmocka_run_group_tests_name("replay_intake", tests, NULL, NULL);
}
