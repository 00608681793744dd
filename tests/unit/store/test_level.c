/* Levels: the cluster comes to the next one by an entry of the log, and to no other. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "store/base/le.h"
#include "store/internal.h"
#include "tests/unit/store/kit.h"

#define ROOT STORE_ROOT_INO
#define SECOND INT64_C(1000000000)

static int raise_to(struct kit *k, int64_t level)
{
    return kit_op(k, &(struct store_op){.kind = STORE_OP_LEVEL, .rev = level});
}

static uint64_t shown(struct kit *k)
{
    uint64_t hash;
    int64_t rev;

    assert_int_equal(store_shown_hash(k->r, &rev, &hash), 0);
    return hash;
}

static void it_is_raised_once(void **state)
{
    struct kit *k = *state;
    int64_t rev = kit_glance(k).rev;

    assert_int_equal(kit_glance(k).level, 1);
    assert_int_equal(kit_put(k, ROOT, "f", "before"), 0);
    assert_int_equal(raise_to(k, 2), 0);
    assert_true(k->res.rev == rev + 2 && k->res.ino == 2);
    assert_int_equal(kit_glance(k).level, 2);
    assert_int_equal(raise_to(k, 2), QE_STALE);
    assert_int_equal(raise_to(k, 1), QE_STALE);
    assert_int_equal(raise_to(k, 0), QE_INVAL);
    assert_int_equal(kit_put(k, ROOT, "f", "after"), 0);
    kit_check(k);
    assert_int_equal(kit_glance(k).level, 2);
    kit_assert_content(k, STORE_HEAD, kit_lookup(k, STORE_HEAD, ROOT, "f"), "after");
}

/* Whoever was asked whether he knows the level must be the whole cluster. */
static void all_members_must_have_been_asked(void **state)
{
    struct kit *k = *state;
    uint8_t ids[8];
    struct store_op op = {.kind = STORE_OP_LEVEL, .rev = 2, .bytes = {ids, 8}};

    for (int i = 0; i < 2; i++)
        assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_MEMBER, .flags = STORE_MEMBER_ADD, .mode = STORE_MEMBER_VOTER, .name = B("h:1"),
                                                      .new_ino = 7 + (uint64_t)i}), 0);
    le32_put(ids, 1);
    le32_put(ids + 4, 3);
    assert_int_equal(kit_op(k, &op), QE_BUSY);
    le32_put(ids + 4, 2);
    op.bytes.len = 4;
    assert_int_equal(kit_op(k, &op), QE_BUSY);
    op.bytes.len = 7;
    assert_int_equal(kit_op(k, &op), QE_INVAL);
    op.bytes.len = 8;
    assert_int_equal(kit_op(k, &op), 0);
}

/* The member stops before the entry: its database is good, and a newer release goes on with it. */
static void a_level_of_a_newer_release_stops_the_member(void **state)
{
    struct kit *k = *state;
    struct store_op op = {.kind = STORE_OP_LEVEL, .rev = STORE_LEVEL + 1};
    struct store_command cmd = kit_command(k, &op, 1);

    assert_int_equal(kit_apply(k, &cmd, 1), QE_FORMAT);
    assert_non_null(strstr(store_errmsg(k->s), "raises the cluster to level 10, and this release knows level 9 at most"));
}

/* A batch that fails after the entry takes its tables back. */
static void a_raise_can_fail_and_come_again(void **state)
{
    struct kit *k = *state;
    const struct store_op ops[] = {{.kind = STORE_OP_LEVEL, .rev = 2}, {.kind = STORE_OP_LEVEL, .rev = STORE_LEVEL + 1}};
    struct store_command cmds[] = {kit_command(k, &ops[0], 1), kit_command(k, &ops[1], 1)};
    uint64_t hash, after;
    int64_t rev;

    store_state(k->s, &rev, &hash);
    cmds[1].seq = cmds[0].seq + 1;
    assert_int_equal(kit_apply(k, cmds, 2), QE_FORMAT);
    store_state(k->s, &rev, &after);
    assert_true(hash == after);
    assert_int_equal(kit_glance(k).level, 1);
    assert_int_equal(kit_put(k, ROOT, "f", "1"), 0);
    assert_int_equal(raise_to(k, 2), 0);
    assert_int_equal(kit_put(k, ROOT, "f", "2"), 0);
}

/* The session is in memory until the batch ends. */
static void a_session_may_end_in_the_same_batch(void **state)
{
    struct kit *k = *state;
    struct store_op begin = {.kind = STORE_OP_SESSION}, ops[] = {{.kind = STORE_OP_SESSION_END}, {.kind = STORE_OP_LEVEL, .rev = 2}};
    struct store_command cmd = kit_command(k, &begin, 1), both[2];

    cmd.session = 0;
    cmd.member = KIT_MEMBER + 1;
    cmd.seq = 1;
    assert_int_equal(kit_apply(k, &cmd, 1), 0);
    ops[0].ino = k->res.ino;
    both[0] = kit_command(k, &ops[0], 1);
    both[1] = kit_command(k, &ops[1], 1);
    both[1].seq = both[0].seq + 1;
    assert_int_equal(kit_apply(k, both, 2), 0);
    assert_int_equal(k->res.err, 0);
    k->seq = both[1].seq;
    kit_check(k);
}

/* A new database has been raised from level 1, too. */
static void it_makes_what_a_new_cluster_has(void **state)
{
    struct kit *k = *state, fresh = {0};
    uint64_t hash, other;
    int64_t rev;

    assert_int_equal(raise_to(k, 2), 0);
    fresh.level = 2;
    kit_init(&fresh);
    assert_int_equal(kit_put(k, ROOT, "f", "1"), 0);
    assert_int_equal(kit_put(&fresh, ROOT, "f", "1"), 0);
    store_state(k->s, &rev, &hash);
    store_state(fresh.s, &rev, &other);
    assert_true(hash != other); /* the raise took a revision */
    kit_check(&fresh);
    kit_fini(&fresh);
}

/* ---- What level 2 changed -------------------------------------------------------------------------------------------------- */

static void one_revision_shows_one_hash(void **state)
{
    struct kit *k = *state;
    uint64_t hash;

    assert_int_equal(kit_put(k, ROOT, "f", "1"), 0);
    hash = shown(k);
    assert_int_equal(kit_mkdir(k, ROOT, "f"), QE_EXIST);
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_BOOKMARK, .flags = STORE_BOOKMARK_MAKE, .name = B("b")}), 0);
    assert_true(shown(k) == hash);
    assert_int_equal(kit_put(k, ROOT, "f", "2"), 0);
    assert_true(shown(k) != hash);
    hash = shown(k);
    kit_reopen(k);
    assert_true(shown(k) == hash);
}

static void assert_at(struct kit *k, int64_t time_ns, int64_t want)
{
    int64_t rev;

    assert_int_equal(store_rev_at(k->r, time_ns, &rev), 0);
    assert_true(rev == want);
}

/* The leader's clock is ahead by 400 days, and right again later. */
static void a_clock_that_was_wrong_is_forgotten(void **state)
{
    const int64_t wrong = 400 * 86400 * SECOND;
    struct kit *k = *state;
    int64_t right, before, meanwhile, after;

    assert_int_equal(kit_put(k, ROOT, "f", "1"), 0);
    before = k->res.rev;
    right = k->time_ns;
    k->time_ns += wrong;
    assert_int_equal(kit_put(k, ROOT, "f", "wrong"), 0);
    meanwhile = k->res.rev;
    k->time_ns = right + 100 * SECOND;
    assert_int_equal(kit_put(k, ROOT, "f", "2"), 0);
    after = k->res.rev;
    k->time_ns += 100 * SECOND;
    assert_int_equal(kit_put(k, ROOT, "f", "3"), 0);
    assert_at(k, right + 10 * SECOND, before);
    assert_at(k, right + 150 * SECOND, after);
    assert_at(k, right + 201 * SECOND, k->res.rev);
    assert_true(meanwhile == before + 1);
}

/* A clock that lost its battery is no reason to forget when things were. */
static void no_clock_goes_back_before_the_tree(void **state)
{
    struct kit *k = *state;
    int64_t right = k->time_ns, rev;

    k->time_ns += 100 * SECOND;
    assert_int_equal(kit_put(k, ROOT, "f", "1"), 0);
    rev = k->res.rev;
    k->time_ns = 86400 * SECOND;
    assert_int_equal(kit_put(k, ROOT, "f", "2"), 0);
    k->time_ns = right + 300 * SECOND;
    assert_int_equal(kit_put(k, ROOT, "f", "3"), 0);
    assert_at(k, right + 50 * SECOND, rev - 1);
    assert_at(k, right + 301 * SECOND, k->res.rev);
}

static int append_byte(struct kit *k, uint64_t ino, uint32_t flags)
{
    const struct store_edit edit = {.kind = STORE_EDIT_APPEND, .bytes = B("x")};

    return kit_op(k, &(struct store_op){.kind = STORE_OP_COMMIT, .ino = ino, .flags = flags, .edits = &edit, .n_edits = 1});
}

/* No setting is as small as these quotas, which spare the test 256M of content. */
static void from_level_9_a_reserved_write_may_exceed_the_quota(void **state)
{
    struct kit *k = *state;
    uint64_t ino;

    assert_int_equal(kit_put(k, ROOT, "f", ""), 0);
    ino = k->res.ino;
    assert_int_equal(raise_to(k, 8), 0);
    k->s->st.quota = k->s->st.live_bytes;
    assert_int_equal(append_byte(k, ino, STORE_RESERVED), QE_NOSPC);
    assert_int_equal(raise_to(k, 9), 0);
    k->s->st.quota = k->s->st.live_bytes;
    assert_int_equal(append_byte(k, ino, 0), QE_NOSPC);
    k->s->st.quota = k->s->st.live_bytes + 1 - STORE_QUOTA_EXCESS_MAX;
    assert_int_equal(append_byte(k, ino, STORE_RESERVED), 0);
    assert_int_equal(append_byte(k, ino, STORE_RESERVED), QE_NOSPC);
    kit_assert_content(k, STORE_HEAD, ino, "x");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KIT_TEST_AT_1(it_is_raised_once),
        KIT_TEST_AT_1(all_members_must_have_been_asked),
        KIT_TEST_AT_1(a_level_of_a_newer_release_stops_the_member),
        KIT_TEST_AT_1(a_raise_can_fail_and_come_again),
        KIT_TEST_AT_1(a_session_may_end_in_the_same_batch),
        KIT_TEST_AT_1(it_makes_what_a_new_cluster_has),
        KIT_TEST_AT_1(from_level_9_a_reserved_write_may_exceed_the_quota),
        KIT_TEST(one_revision_shows_one_hash),
        KIT_TEST(a_clock_that_was_wrong_is_forgotten),
        KIT_TEST(no_clock_goes_back_before_the_tree),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
