/* What an entry may write: a command beyond that changes nothing, and the others go on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "store/keys.h"
#include "tests/unit/store/kit.h"

#define MIB (INT64_C(1) << 20)
enum { FILES = 8 };

/* Applies one command in an entry that may write so much in all, and so much at once. */
static int within(struct kit *k, int64_t room, int64_t most, const struct store_op *ops, size_t n)
{
    const struct store_allowance allowance = {kit_glance(k).written + room, most};
    const struct store_command cmd = kit_command(k, ops, n);
    struct buf first = {0}, second = {0};

    assert_int_equal(store_allowance_encode(&allowance, &first), 0);
    assert_int_equal(store_command_encode(&cmd, &second), 0);
    assert_int_equal(
        kit_apply_encoded(
            k, (struct store_bytes[]){{first.data, first.len}, {second.data, second.len}}, 2),
        0);
    assert_int_equal(k->n_results, 1);
    buf_fini(&first);
    buf_fini(&second);
    return k->res.err;
}

static void assert_unchanged(struct kit *k, const struct store_glance *was)
{
    const struct store_glance is = kit_glance(k);

    assert_true(is.rev == was->rev && is.written == was->written &&
                is.live_bytes == was->live_bytes && is.hist_bytes == was->hist_bytes);
}

static void truncations(struct kit *k, struct store_op ops[FILES])
{
    static const struct store_edit grow = {.kind = STORE_EDIT_TRUNCATE, .off = MIB};

    for (int i = 0; i < FILES; i++)
        ops[i] = (struct store_op){.kind = STORE_OP_COMMIT,
                                   .parent = STORE_ROOT_INO,
                                   .name = {&"abcdefgh"[i], 1},
                                   .new_ino = kit_ino(k, STORE_FILE),
                                   .mode = 0644,
                                   .edits = &grow,
                                   .n_edits = 1};
}

static void a_transaction_counts_by_what_it_writes_and_twice(void **state)
{
    struct kit *k = *state;
    const struct store_glance was = kit_glance(k);
    struct store_op ops[FILES];

    truncations(k, ops);
    assert_int_equal(within(k, 15 * MIB, 100 * MIB, ops, FILES), QE_NOROOM);
    assert_int_equal(within(k, 100 * MIB, 7 * MIB, ops, FILES), QE_NOROOM);
    assert_unchanged(k, &was);
    kit_assert_list(k, STORE_HEAD, STORE_ROOT_INO, "");
    assert_int_equal(within(k, 17 * MIB, 9 * MIB, ops, FILES), 0);
    assert_in_range(kit_glance(k).written - was.written, 8 * MIB, 9 * MIB);
}

static void one_byte_more_counts_as_the_whole_content(void **state)
{
    const struct store_edit add = {.kind = STORE_EDIT_APPEND, .bytes = B("x")};
    const struct store_edit cut = {.kind = STORE_EDIT_TRUNCATE, .off = MIB - 1};
    struct store_op op = {.kind = STORE_OP_COMMIT, .edits = &cut, .n_edits = 1};
    struct kit *k = *state;
    struct store_glance was;

    assert_int_equal(kit_put(k, STORE_ROOT_INO, "f", ""), 0);
    op.ino = k->res.ino;
    assert_int_equal(kit_op(k, &op), 0);
    was = kit_glance(k);
    op.edits = &add;
    assert_int_equal(within(k, MIB, MIB, &op, 1), QE_NOROOM);
    assert_unchanged(k, &was);
    assert_int_equal(kit_op(k, &op), 0); /* the limits end with their entry */
}

static void a_put_that_keeps_its_value_counts_that(void **state)
{
    const struct store_step txn = {.kind = STORE_STEP_TXN, .n_then = 1};
    const struct store_step put = {
        .kind = STORE_STEP_PUT, .flags = STORE_STEP_KEEPS_VALUE, .range.key = B("/a")};
    struct store_op ops[FILES], op = {.kind = STORE_OP_KV};
    struct kit *k = *state;
    struct store_glance was;
    struct buf steps = {0};

    k->uid = 0;
    truncations(k, ops);
    assert_int_equal(kit_op(k, ops), 0);
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_KEYS, .flags = 1}), 0);
    assert_int_equal(store_step_encode(&txn, &steps) || store_step_encode(&put, &steps), 0);
    op.bytes = (struct store_bytes){steps.data, steps.len};
    was = kit_glance(k);
    assert_int_equal(within(k, MIB, MIB, &op, 1), QE_NOROOM);
    assert_unchanged(k, &was);
    assert_int_equal(within(k, 3 * MIB, 3 * MIB, &op, 1), 0);
    buf_fini(&steps);
}

static void a_staged_part_counts_and_a_deletion_passes(void **state)
{
    const struct store_op part = {.kind = STORE_OP_STAGE, .ino = 4, .bytes = B("part")};
    const struct store_op deletions[] = {
        {.kind = STORE_OP_UNLINK, .parent = STORE_ROOT_INO, .name = B("a")},
        {.kind = STORE_OP_UNLINK, .parent = STORE_ROOT_INO, .name = B("b")}};
    struct kit *k = *state;
    struct store_op ops[FILES];

    truncations(k, ops);
    assert_int_equal(kit_ops(k, ops, 2), 0);
    assert_int_equal(within(k, 0, 0, &part, 1), QE_NOROOM);
    ops[0] = deletions[0];
    assert_int_equal(within(k, -MIB, 0, ops, 3), QE_NOROOM); /* it does not only delete */
    assert_int_equal(within(k, -MIB, 0, deletions, 2), 0);
}

static void no_machine_can_set_the_limits(void **state)
{
    const struct store_op op = {.kind = STORE_OP_ALLOWANCE};
    struct kit *k = *state;
    const struct store_command cmd = kit_command(k, &op, 1);
    struct store_command_head head;
    struct buf bytes = {0};

    assert_int_equal(store_command_encode(&cmd, &bytes), 0);
    assert_int_equal(store_command_look(bytes.data, bytes.len, &head), QE_FORMAT);
    assert_int_equal(kit_op(k, &op), QE_INVAL);
    buf_fini(&bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KIT_TEST(a_transaction_counts_by_what_it_writes_and_twice),
        KIT_TEST(one_byte_more_counts_as_the_whole_content),
        KIT_TEST(a_put_that_keeps_its_value_counts_that),
        KIT_TEST(a_staged_part_counts_and_a_deletion_passes),
        KIT_TEST(no_machine_can_set_the_limits),
    };

    return cmocka_run_group_tests_name("allowance", tests, NULL, NULL);
}
