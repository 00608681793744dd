/* Whatever a confined reader sends, nothing outside its paths changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/store/kit.h"

enum {
    CONFINED = STORE_INVITE_READER | STORE_INVITE_LEAF | STORE_INVITE_CONFINED,
    READER = KIT_MEMBER + 1,
    STEPS = 4000,
    INOS_MAX = 400,
};

static const char *const names[] = {"in", "in2", "out", "f", "d", STORE_PARTS};
enum { NAMES = sizeof names / sizeof *names };

struct world {
    struct kit *k;
    uint64_t session, in, inos[INOS_MAX], lease;
    size_t n_inos;
    unsigned seed;
};

static int setup_at(void **state, int level)
{
    static const struct store_member member = {
        .id = KIT_MEMBER, .address = "h:1", .role = STORE_MEMBER_VOTER};
    static struct kit kit;

    kit = (struct kit){.members = &member, .n_members = 1, .level = level};
    kit_init(&kit);
    *state = &kit;
    return 0;
}

static int setup(void **state)
{
    return setup_at(state, 0);
}

static int setup_at_6(void **state)
{
    return setup_at(state, 6);
}

static int say(struct world *w, const struct store_op *ops, size_t n)
{
    const struct store_command cmd = {
        .session = w->session, .seq = 1000 + w->k->index, .member = READER, .ops = ops, .n_ops = n};

    assert_int_equal(kit_apply(w->k, &cmd, 1), 0);
    return w->k->res.err;
}

static int join(struct world *w, unsigned kind, const char *writes)
{
    const uint8_t keys[2 * STORE_KEY_SIZE] = {1};
    const int err =
        kit_op(w->k, &(struct store_op){.kind = STORE_OP_INVITE,
                                        .bytes = {keys + STORE_KEY_SIZE, STORE_KEY_SIZE},
                                        .name = kit_str(writes),
                                        .flags = kind,
                                        .mode = 2,
                                        .rev = INT32_MAX * INT64_C(1000)});

    if (err)
        return err;
    assert_int_equal(kit_op(w->k, &(struct store_op){.kind = STORE_OP_FLEET,
                                                     .flags = STORE_FLEET_ADD,
                                                     .bytes = {keys, sizeof keys}}),
                     0);
    assert_int_equal(w->k->res.ino, READER);
    assert_int_equal(say(w, &(struct store_op){.kind = STORE_OP_SESSION}, 1), 0);
    w->session = w->k->res.ino;
    return 0;
}

static uint64_t note(struct world *w, int err)
{
    assert_int_equal(err, 0);
    return w->inos[w->n_inos++] = w->k->res.ino;
}

/* Each directory has a file f. The one in `out` has a lease. */
static void plant(struct world *w)
{
    struct kit *k = w->k;

    k->uid = 0;
    w->inos[w->n_inos++] = STORE_ROOT_INO;
    for (size_t i = NAMES; i-- > 0;) {
        w->in = note(w, kit_mkdir(k, STORE_ROOT_INO, names[i]));
        note(w, kit_put(k, w->in, "f", "old"));
    }
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_LEASE,
                                                  .flags = STORE_LEASE_GRANT,
                                                  .name = B("l"),
                                                  .rev = STORE_LEASE_TTL_MIN}),
                     0);
    w->lease = k->res.ino;
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_SETATTR,
                                                  .ino = w->inos[4],
                                                  .valid = STORE_ATTR_LEASE,
                                                  .lease = w->lease}),
                     0);
}

static size_t pick(struct world *w, size_t n)
{
    return (size_t)rand_r(&w->seed) % n;
}

static struct store_op random_op(struct world *w)
{
    static const struct store_edit edit = {.kind = STORE_EDIT_APPEND, .bytes = {"x", 1}};
    struct store_op op = {.kind = (enum store_op_kind)(1 + pick(w, STORE_OP_REMOVEXATTR))};

    op.parent = pick(w, 2) ? w->in : w->inos[pick(w, w->n_inos)];
    op.parent2 = pick(w, 2) ? w->in : w->inos[pick(w, w->n_inos)];
    op.name = op.kind >= STORE_OP_SETXATTR ? B("user.a") : kit_str(names[pick(w, NAMES)]);
    op.name2 = kit_str(names[pick(w, NAMES)]);
    op.ino = op.kind >= STORE_OP_SETATTR || pick(w, 2) ? w->inos[pick(w, w->n_inos)] : 0;
    op.flags = op.kind == STORE_OP_RENAME ? (uint32_t)pick(w, 3) : 0;
    op.valid = op.kind == STORE_OP_SETATTR ? STORE_ATTR_MODE : 0;
    op.mode = (uint32_t)pick(w, 0777);
    op.bytes = B("target");
    op.edits = &edit;
    op.n_edits = op.kind == STORE_OP_COMMIT;
    op.new_ino = kit_ino(w->k, op.kind == STORE_OP_MKDIR     ? STORE_DIR
                               : op.kind == STORE_OP_SYMLINK ? STORE_SYMLINK
                                                             : STORE_FILE);
    return op;
}

/* The times of the root change with the name `in`, so it counts only by its names. */
static void assert_outside_stands(struct world *w, size_t n_outside, int64_t rev)
{
    struct store_attr attr;

    for (size_t i = 0; i < n_outside; i++) {
        kit_attr(w->k, w->inos[i], &attr);
        assert_true(attr.mod_rev <= rev);
        if (i % 2)
            kit_assert_list(w->k, STORE_HEAD, w->inos[i], "f");
    }
    kit_assert_list(w->k, STORE_HEAD, STORE_ROOT_INO,
                    kit_lookup(w->k, STORE_HEAD, STORE_ROOT_INO, "in")
                        ? STORE_PARTS " d f in in2 out"
                        : STORE_PARTS " d f in2 out");
}

static void random_commands_change_nothing_outside(void **state)
{
    struct world w = {.k = *state, .seed = 7};
    size_t n_outside, n_done = 0;
    int64_t rev;

    plant(&w);
    n_outside = w.n_inos - 2;
    assert_int_equal(join(&w, CONFINED, "in\n.quorum/locks/deploy\n"), 0);
    rev = kit_glance(w.k).rev;
    for (int step = 0; step < STEPS; step++) {
        const struct store_op ops[] = {random_op(&w), random_op(&w)};

        if (say(&w, ops, 1 + pick(&w, 2)))
            continue;
        n_done++;
        if (w.k->res.ino && w.n_inos < INOS_MAX)
            note(&w, 0);
        assert_outside_stands(&w, n_outside, rev);
    }
    assert_true(n_done > STEPS / 50);
    kit_check(w.k);
}

static void locks_leases_and_history_are_confined_too(void **state)
{
    struct world w = {.k = *state};
    struct store_op lock = {
        .kind = STORE_OP_LOCK, .flags = STORE_LOCK_NAMED, .name = B("deploy2"), .owner = 1};
    struct store_op lease = {.kind = STORE_OP_LEASE, .flags = STORE_LEASE_REVOKE};

    plant(&w);
    assert_int_equal(join(&w, CONFINED, ""), QE_INVAL);
    assert_int_equal(join(&w, CONFINED & ~STORE_INVITE_LEAF, "in\n"), QE_INVAL);
    assert_int_equal(join(&w, CONFINED, "in\n.quorum/locks/deploy\n"), 0);
    lock.request = 1;
    assert_int_equal(say(&w, &lock, 1), QE_CONFINED);
    lock.name = B("deploy");
    assert_int_equal(say(&w, &lock, 1), 0);
    lock = (struct store_op){.kind = STORE_OP_LOCK,
                             .flags = STORE_LOCK_WHOLE,
                             .ino = w.inos[4],
                             .owner = 1,
                             .request = 2};
    assert_int_equal(say(&w, &lock, 1), QE_CONFINED);
    lease.ino = w.lease;
    assert_int_equal(say(&w, &lease, 1), QE_CONFINED);
    assert_int_equal(say(&w, &(struct store_op){.kind = STORE_OP_COMPACT, .rev = 2}, 1),
                     QE_CONFINED);
    kit_check(w.k);
}

static void no_reader_changes_the_lines(void **state)
{
    struct world w = {.k = *state};
    struct store_op op = {.kind = STORE_OP_UNLINK, .name = B("f")};

    plant(&w);
    assert_int_equal(join(&w, STORE_INVITE_READER, ""), 0);
    op.parent = w.inos[1];
    assert_int_equal(say(&w, &op, 1), QE_CONFINED);
    op.parent = w.inos[3];
    assert_int_equal(say(&w, &op, 1), 0);
    op = (struct store_op){.kind = STORE_OP_RENAME,
                           .flags = STORE_RENAME_EXCHANGE,
                           .parent = STORE_ROOT_INO,
                           .parent2 = STORE_ROOT_INO,
                           .name = B("out"),
                           .name2 = B(STORE_PARTS)};
    assert_int_equal(say(&w, &op, 1), QE_CONFINED);
}

static void below_level_7_no_reader_is_confined(void **state)
{
    struct world w = {.k = *state};

    plant(&w);
    assert_int_equal(join(&w, CONFINED, "in\n"), QE_INVAL);
    assert_int_equal(join(&w, STORE_INVITE_READER, ""), 0);
    assert_int_equal(
        say(&w, &(struct store_op){.kind = STORE_OP_UNLINK, .parent = w.inos[1], .name = B("f")},
            1),
        0);
}

static void attach(struct world *w, uint64_t ino, uint64_t lease)
{
    const struct store_op op = {
        .kind = STORE_OP_SETATTR, .ino = ino, .valid = STORE_ATTR_LEASE, .lease = lease};

    assert_int_equal(kit_op(w->k, &op), 0);
}

static void each_file_of_a_lease_has_to_be_inside(void **state)
{
    struct world w = {.k = *state};
    struct store_op op = {
        .kind = STORE_OP_LEASE, .flags = STORE_LEASE_TTL, .rev = STORE_LEASE_TTL_MIN};

    plant(&w);
    assert_int_equal(join(&w, CONFINED, "in\nd\n"), 0);
    op.ino = w.lease;
    assert_int_equal(say(&w, &op, 1), 0);
    attach(&w, note(&w, kit_put(w.k, STORE_ROOT_INO, "later", "")), w.lease);
    attach(&w, note(&w, kit_put(w.k, w.in, "last", "")), w.lease);
    assert_int_equal(say(&w, &op, 1), QE_CONFINED);
}

static void a_confined_reader_grants_leases_and_gives_its_locks_back(void **state)
{
    struct world w = {.k = *state};
    const struct store_op grant = {.kind = STORE_OP_LEASE,
                                   .flags = STORE_LEASE_GRANT,
                                   .name = B("own"),
                                   .rev = STORE_LEASE_TTL_MIN};
    struct store_op lock = {
        .kind = STORE_OP_LOCK, .flags = STORE_LOCK_NAMED, .name = B("a"), .owner = 1, .request = 1};

    plant(&w);
    assert_int_equal(join(&w, CONFINED, ".quorum/locks\n"), 0);
    assert_int_equal(say(&w, &grant, 1), 0);
    assert_int_equal(say(&w, &lock, 1), 0);
    assert_int_equal(say(&w,
                         &(struct store_op){.kind = STORE_OP_PROCLAIM,
                                            .name = lock.name,
                                            .owner = 1,
                                            .rev = w.k->res.rev,
                                            .bytes = B("v")},
                         1),
                     0);
    lock.kind = STORE_OP_UNLOCK;
    assert_int_equal(say(&w, &lock, 1), 0);
    assert_int_equal(say(&w, &(struct store_op){.kind = STORE_OP_SESSION_END, .ino = w.session}, 1),
                     0);
}

static void a_very_deep_directory_and_attributes_outside_are_refused(void **state)
{
    static const char *const bad_lists[] = {"\nin\n", "in", "in\n\n"};
    struct world w = {.k = *state};
    char name[STORE_NAME_MAX + 1] = "";
    struct store_op op = {.kind = STORE_OP_REMOVEXATTR, .ino = STORE_ROOT_INO, .name = B("user.a")};

    plant(&w);
    for (size_t i = 0; i < sizeof bad_lists / sizeof *bad_lists; i++)
        assert_int_equal(join(&w, CONFINED, bad_lists[i]), QE_INVAL);
    assert_int_equal(join(&w, CONFINED, "in\n"), 0);
    assert_int_equal(say(&w, &op, 1), QE_CONFINED);
    memset(name, 'x', STORE_NAME_MAX);
    for (int depth = 0; depth < 40; depth++)
        op.ino = note(&w, kit_mkdir(w.k, op.ino, name));
    assert_int_equal(say(&w, &op, 1), QE_CONFINED);
}

static void a_reader_without_paths_changes_no_token_in_any_way(void **state)
{
    struct world w = {.k = *state};

    plant(&w);
    assert_int_equal(join(&w, STORE_INVITE_READER, ""), 0);
    for (enum store_op_kind kind = STORE_OP_COMMIT; kind <= STORE_OP_REMOVEXATTR; kind++) {
        const struct store_op op = {.kind = kind,
                                    .ino = w.inos[2],
                                    .parent = w.inos[1],
                                    .name = B("f"),
                                    .parent2 = w.in,
                                    .name2 = B("g")};

        assert_int_equal(say(&w, &op, 1), QE_CONFINED);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(random_commands_change_nothing_outside, setup,
                                        kit_teardown),
        cmocka_unit_test_setup_teardown(locks_leases_and_history_are_confined_too, setup,
                                        kit_teardown),
        cmocka_unit_test_setup_teardown(no_reader_changes_the_lines, setup, kit_teardown),
        cmocka_unit_test_setup_teardown(below_level_7_no_reader_is_confined, setup_at_6,
                                        kit_teardown),
        cmocka_unit_test_setup_teardown(each_file_of_a_lease_has_to_be_inside, setup, kit_teardown),
        cmocka_unit_test_setup_teardown(a_confined_reader_grants_leases_and_gives_its_locks_back,
                                        setup, kit_teardown),
        cmocka_unit_test_setup_teardown(a_very_deep_directory_and_attributes_outside_are_refused,
                                        setup, kit_teardown),
        cmocka_unit_test_setup_teardown(a_reader_without_paths_changes_no_token_in_any_way, setup,
                                        kit_teardown),
    };

    return cmocka_run_group_tests_name("confine", tests, NULL, NULL);
}
