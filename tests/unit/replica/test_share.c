/* Heavy commands wait for their user's turn. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replica/client/share.h"
#include "store/base/units.h"

enum { HEAVY = REPLICA_WEIGHT_AT_ONCE, FILE_A = 4, FILE_B = 8 };

static struct share share;
static struct request_list gone;

static int setup(void **state)
{
    (void)state;
    share = (struct share){.weight = 0};
    gone = (struct request_list){0};
    return 0;
}

static bool must_flush(struct replica_request *req, uint32_t uid, struct store_op op,
                       struct replica_share how)
{
    const struct store_command cmd = {.uid = uid, .ops = &op, .n_ops = 1};

    request_begin(req, 0);
    share_describe(req, &cmd, &how);
    return share_must_flush(&share, req, &cmd);
}

static void hold(struct replica_request *req, uint32_t uid, struct replica_share how)
{
    (void)must_flush(req, uid, (struct store_op){.kind = STORE_OP_COMMIT, .ino = FILE_A}, how);
    share_hold(&share, req);
}

static struct replica_request *next(void)
{
    return share_next(&share, false, &gone);
}

/* As if it had taken so long. */
static void done(struct replica_request *req, int ms)
{
    req->priv.command.began_ns -= ms * INT64_C(1000000);
    share_done(&share, req);
}

static void users_take_turns_by_the_time_of_their_commands(void **state)
{
    struct replica_request slow[3], quick[3];

    (void)state;
    for (int i = 0; i < 3; i++)
        hold(&slow[i], 1, (struct replica_share){.weight = HEAVY});
    assert_ptr_equal(next(), &slow[0]);
    for (int i = 0; i < 3; i++)
        hold(&quick[i], 2, (struct replica_share){.weight = HEAVY});
    assert_null(next());
    done(&slow[0], 100000);
    for (int i = 0; i < 3; i++) {
        assert_ptr_equal(next(), &quick[i]);
        done(&quick[i], 1);
    }
    assert_ptr_equal(next(), &slow[1]);
}

static void several_lighter_ones_are_under_way_together(void **state)
{
    struct replica_request all[5];

    (void)state;
    for (int i = 0; i < 5; i++) {
        hold(&all[i], 1, (struct replica_share){.weight = HEAVY / 4});
        assert_ptr_equal(next(), i < 4 ? &all[i] : NULL);
    }
}

static bool has_gone(const struct replica_request *req)
{
    (void)req;
    return true;
}

static void a_command_whose_caller_has_gone_does_not_go(void **state)
{
    struct replica_request canceled, late, wanted;

    (void)state;
    hold(&canceled, 1, (struct replica_share){.weight = HEAVY, .is_abandoned = has_gone});
    hold(&late, 1, (struct replica_share){.weight = HEAVY});
    late.priv.deadline_ns = 1;
    hold(&wanted, 1, (struct replica_share){.weight = HEAVY});
    assert_ptr_equal(next(), &wanted);
    assert_ptr_equal(request_pop(&gone), &canceled);
    assert_ptr_equal(request_pop(&gone), &late);
}

static void the_same_file_and_an_unlock_keep_their_order(void **state)
{
    const struct replica_share light = {.weight = 0};
    struct replica_request of_etcd, commit, later;
    const struct store_op chmod_a = {.kind = STORE_OP_SETATTR, .ino = FILE_A};
    const struct store_op chmod_b = {.kind = STORE_OP_SETATTR, .ino = FILE_B};
    const struct store_op unlock = {.kind = STORE_OP_UNLOCK, .ino = FILE_B};

    (void)state;
    hold(&of_etcd, 1, (struct replica_share){.weight = HEAVY, .is_unordered = true});
    assert_false(must_flush(&later, 1, unlock, light));
    hold(&commit, 1, (struct replica_share){.weight = HEAVY});
    assert_false(must_flush(&later, 2, chmod_b, light));
    assert_true(must_flush(&later, 2, chmod_a, light));
    assert_true(must_flush(&later, 2, unlock, light));
    assert_ptr_equal(share_next(&share, true, &gone), &commit);
    assert_null(share_next(&share, true, &gone));
}

static void a_heavy_command_waits_a_short_time_for_room(void **state)
{
    struct replica_request old, new;

    (void)state;
    share.room_wait_ns = SECOND;
    hold(&old, 1, (struct replica_share){.weight = REPLICA_WEIGHT_LIGHT});
    hold(&new, 1, (struct replica_share){.weight = REPLICA_WEIGHT_LIGHT});
    old.priv.submitted_ns -= SECOND;
    new.priv.submitted_ns += 1000 * SECOND; /* it stays new on a slow machine */
    assert_ptr_equal(next(), &old);
    assert_null(next());
    share.room_wait_ns = 0;
    assert_ptr_equal(next(), &new);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(users_take_turns_by_the_time_of_their_commands, setup),
        cmocka_unit_test_setup(several_lighter_ones_are_under_way_together, setup),
        cmocka_unit_test_setup(a_command_whose_caller_has_gone_does_not_go, setup),
        cmocka_unit_test_setup(the_same_file_and_an_unlock_keep_their_order, setup),
        cmocka_unit_test_setup(a_heavy_command_waits_a_short_time_for_room, setup),
    };

    return cmocka_run_group_tests_name("share", tests, NULL, NULL);
}
