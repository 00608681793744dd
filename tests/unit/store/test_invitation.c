/* Closed clusters: who comes in needs a key and an invitation, and an invitation is good for so many, and so long. */
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/store/kit.h"

#define HOUR (INT64_C(3600) * 1000000000)

static const uint8_t own_key[STORE_KEY_SIZE] = {9};
static const struct store_member first = {.id = 1, .address = "h:1", .role = STORE_MEMBER_VOTER, .key = own_key};

static int setup(void **state)
{
    static struct kit kit;

    memset(&kit, 0, sizeof kit);
    kit.members = &first;
    kit.n_members = 1;
    kit_make_dir(&kit);
    assert_int_equal(kit_create(&kit), 0);
    assert_int_equal(kit_open(&kit), 0);
    kit_start(&kit);
    kit.uid = 0;
    *state = &kit;
    return 0;
}

static int invite(struct kit *k, uint8_t id, uint32_t uses, int64_t ns)
{
    const uint8_t bytes[STORE_KEY_SIZE] = {id};

    return kit_op(k, &(struct store_op){.kind = STORE_OP_INVITE, .bytes = {bytes, sizeof bytes}, .mode = uses, .rev = ns});
}

/* A member with key `key` comes with invitation `id`. */
static int come(struct kit *k, uint8_t key, uint8_t id)
{
    const uint8_t bytes[2 * STORE_KEY_SIZE] = {[0] = key, [STORE_KEY_SIZE] = id};

    return kit_op(k, &(struct store_op){.kind = STORE_OP_MEMBER, .flags = STORE_MEMBER_ADD, .mode = STORE_MEMBER_VOTER, .name = B("h:2"), .new_ino = key,
                                        .bytes = {bytes, sizeof bytes}});
}

static void count(void *data, const struct store_invitation *i)
{
    int64_t *n = data;

    *n += i->left_ns > 0 ? i->uses : 0;
}

static int64_t open_uses(struct kit *k)
{
    int64_t n = 0;

    assert_int_equal(store_invitations(k->r, count, &n), 0);
    return n;
}

static void nobody_comes_without_one(void **state)
{
    struct kit *k = *state;

    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_MEMBER, .flags = STORE_MEMBER_ADD, .mode = STORE_MEMBER_VOTER, .name = B("h:2"), .new_ino = 5}),
                     QE_PERM);
    assert_int_equal(come(k, 5, 1), QE_PERM);
    assert_int_equal(invite(k, 1, 1, HOUR), 0);
    assert_int_equal(come(k, 5, 2), QE_PERM);
    assert_int_equal(open_uses(k), 1);
}

static void it_is_good_for_so_many(void **state)
{
    struct kit *k = *state;

    assert_int_equal(invite(k, 1, 2, HOUR), 0);
    assert_int_equal(come(k, 5, 1), 0);
    assert_int_equal(k->res.ino, 2);
    assert_int_equal(come(k, 5, 1), 0); /* asked again: the same member */
    assert_int_equal(k->res.ino, 2);
    assert_int_equal(come(k, 6, 1), 0);
    assert_int_equal(k->res.ino, 3);
    assert_int_equal(come(k, 7, 1), QE_STALE);
    assert_int_equal(open_uses(k), 0);
    kit_check(k);
}

static void it_ends(void **state)
{
    struct kit *k = *state;

    assert_int_equal(invite(k, 1, 1, HOUR), 0);
    assert_int_equal(invite(k, 2, 1, 3 * HOUR), 0);
    k->time_ns += 2 * HOUR;
    assert_int_equal(come(k, 5, 1), QE_STALE);
    assert_int_equal(open_uses(k), 1);
    assert_int_equal(come(k, 5, 2), 0);
    k->time_ns += 26 * HOUR;
    assert_int_equal(invite(k, 3, 1, HOUR), 0); /* forgets the old ones */
    assert_int_equal(come(k, 6, 1), QE_PERM);
}

static void it_can_be_taken_back(void **state)
{
    struct kit *k = *state;

    assert_int_equal(invite(k, 1, 0, 0), QE_NOENT);
    assert_int_equal(invite(k, 1, 3, HOUR), 0);
    assert_int_equal(invite(k, 1, 0, 0), 0);
    assert_int_equal(come(k, 5, 1), QE_PERM);
    assert_int_equal(open_uses(k), 0);
}

static void root_alone_invites(void **state)
{
    struct kit *k = *state;

    k->uid = 1000;
    assert_int_equal(invite(k, 1, 1, HOUR), QE_PERM);
    k->uid = 0;
    assert_int_equal(invite(k, 1, 65, HOUR), QE_INVAL);
    assert_int_equal(invite(k, 1, 1, 0), QE_INVAL);
    assert_int_equal(invite(k, 1, 1, 9000 * HOUR), QE_INVAL);
}

static void an_open_cluster_asks_for_none(void **state)
{
    struct kit *k = *state;

    assert_int_equal(come(k, 5, 1), QE_INVAL);
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_MEMBER, .flags = STORE_MEMBER_ADD, .mode = STORE_MEMBER_VOTER, .name = B("h:2"), .new_ino = 5}),
                     0);
}

static void it_ends_at_its_exact_time_and_is_remembered_for_a_day(void **state)
{
    struct kit *k = *state;
    const int64_t end_ns = k->time_ns + HOUR;

    assert_int_equal(invite(k, 1, 2, HOUR), 0);
    k->time_ns = end_ns - 1;
    assert_int_equal(come(k, 5, 1), 0);
    k->time_ns = end_ns;
    assert_int_equal(come(k, 6, 1), QE_STALE);
    k->time_ns = end_ns + 24 * HOUR;
    assert_int_equal(invite(k, 2, 1, HOUR), 0);
    assert_int_equal(come(k, 6, 1), QE_STALE);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, kit_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(nobody_comes_without_one),
        TEST(it_is_good_for_so_many),
        TEST(it_ends),
        TEST(it_can_be_taken_back),
        TEST(root_alone_invites),
        KIT_TEST(an_open_cluster_asks_for_none),
        TEST(it_ends_at_its_exact_time_and_is_remembered_for_a_day),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
