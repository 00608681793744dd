/* The tree as etcd's keys: the map, who may do what, the limits, and what keeps old revisions.
 * tests/model/check_keys.c has the rest. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "store/base/le.h"
#include "store/keys.h"
#include "tests/unit/store/kit.h"

#define ROOT STORE_ROOT_INO
enum { ALICE = 1000, BOB = 1001, STAFF = 50 };

/* ---- Helpers ---- */

static void be(struct kit *k, uint32_t uid)
{
    k->uid = k->gid = uid;
}

static int setup(void **state)
{
    if (kit_setup(state))
        return -1;
    be(*state, 0);
    return kit_op(*state, &(struct store_op){.kind = STORE_OP_KEYS, .flags = 1});
}
#define KEYS_TEST(f) cmocka_unit_test_setup_teardown(f, setup, kit_teardown)

static int raise_to(struct kit *k, int level)
{
    return kit_op(k, &(struct store_op){.kind = STORE_OP_LEVEL, .rev = level});
}

static int setup_at_5(void **state)
{
    if (kit_setup_at_1(state))
        return -1;
    be(*state, 0);
    return raise_to(*state, 5) ||
           kit_op(*state, &(struct store_op){.kind = STORE_OP_KEYS, .flags = 1});
}
#define KEYS_TEST_AT_5(f) cmocka_unit_test_setup_teardown(f, setup_at_5, kit_teardown)

/* A transaction of these steps. Bob is in the group STAFF. */
static int run(struct kit *k, const struct store_step *steps, uint32_t n)
{
    struct buf bytes = {0};
    uint8_t groups[4];
    int err;

    le32_put(groups, STAFF);
    assert_int_equal(
        store_step_encode(&(struct store_step){.kind = STORE_STEP_TXN, .n_then = n}, &bytes), 0);
    for (uint32_t i = 0; i < n; i++)
        assert_int_equal(store_step_encode(&steps[i], &bytes), 0);
    err = kit_op(k, &(struct store_op){.kind = STORE_OP_KV,
                                       .bytes = {bytes.data, bytes.len},
                                       .name2 = {groups, k->uid == BOB ? 4 : 0}});
    buf_fini(&bytes);
    return err;
}

static int put_key(struct kit *k, struct store_bytes key, int64_t lease)
{
    return run(k,
               &(struct store_step){
                   .kind = STORE_STEP_PUT, .range.key = key, .value = B("v"), .number = lease},
               1);
}

static int put(struct kit *k, const char *key)
{
    return put_key(k, kit_str(key), 0);
}

static int on_range(struct kit *k, enum store_step_kind kind, const char *key, const char *end)
{
    return run(k, &(struct store_step){.kind = kind, .range = {kit_str(key), kit_str(end)}}, 1);
}

static struct store_attr attr_of(struct kit *k, const char *path)
{
    struct store_attr attr = {.ino = ROOT};

    for (size_t len; *path; path += len + (path[len] == '/')) {
        len = strcspn(path, "/");
        if (store_lookup(k->r, STORE_HEAD, attr.ino, path, len, &attr))
            fail_msg("there is no \"%s\"", path);
    }
    return attr;
}

static void give(struct kit *k, const char *path, uint32_t uid, uint32_t gid, uint32_t mode)
{
    const struct store_op op = {.kind = STORE_OP_SETATTR,
                                .ino = attr_of(k, path).ino,
                                .valid = STORE_ATTR_MODE | STORE_ATTR_UID | STORE_ATTR_GID,
                                .mode = mode,
                                .uid = uid,
                                .gid = gid};

    assert_int_equal(kit_op(k, &op), 0);
}

static void assert_owned(struct kit *k, const char *path, uint32_t uid, uint32_t mode)
{
    assert_int_equal(attr_of(k, path).uid, uid);
    assert_int_equal(attr_of(k, path).mode & 07777, mode);
}

static int count_key(void *data, const struct store_kv *kv)
{
    (void)kv;
    ++*(int *)data;
    return 0;
}

/* The keys with that prefix that a user reads as of a revision, or the error. */
static int count(struct kit *k, uint32_t uid, const char *key, const char *end, int64_t rev)
{
    const struct store_user user = {uid, uid};
    struct store_kv_view view = {.user = &user, .rows_left = INT64_MAX};
    int n = 0, err;

    assert_int_equal(store_read_begin(k->r, &view.rev), 0);
    view.rev = rev ? rev : view.rev;
    err = store_kv_range(k->r, &view, &(struct store_range){kit_str(key), kit_str(end)}, B(""),
                         count_key, &n);
    store_read_end(k->r);
    return err ? err : n;
}

static struct store_kv_span span_of(struct kit *k)
{
    struct store_kv_span span;

    assert_int_equal(store_read_begin(k->r, NULL), 0);
    assert_int_equal(store_kv_span(k->r, &span), 0);
    store_read_end(k->r);
    return span;
}

static int grant(struct kit *k, const char *name, uint32_t how)
{
    return kit_op(k, &(struct store_op){.kind = STORE_OP_LEASE,
                                        .flags = how,
                                        .name = kit_str(name),
                                        .rev = STORE_LEASE_TTL_MIN});
}

/* ---- The map ---- */

static void assert_leads_to(struct kit *k, struct store_bytes key, const char *path)
{
    struct buf back = {0};

    assert_int_equal(put_key(k, key, 0), 0);
    assert_int_equal(store_read_begin(k->r, NULL), 0);
    assert_int_equal(store_kv_key_of(k->r, attr_of(k, path).ino, &back), 0);
    store_read_end(k->r);
    assert_int_equal(store_bytes_compare(key, (struct store_bytes){back.data, back.len}), 0);
    buf_fini(&back);
}

static void each_key_has_its_path(void **state)
{
    static const char *const pairs[][2] = {{"/app/conf", "app/conf"},
                                           {"foo", "@/foo"},
                                           {"t/http/x", "@/t/http/x"},
                                           {"/", "%%"},
                                           {"/routes/", "routes/%%"},
                                           {"/a//b", "a/%%/b"},
                                           {"/a/..", "a/%%.."},
                                           {"/.quorum", "%%.quorum"},
                                           {"/@", "%%@"},
                                           {"/a/@", "a/@"},
                                           {"@", "@/@"},
                                           {"/a/.value", "a/%%.value"},
                                           {"/a/b~", "a/%%b%7E"},
                                           {"/100%", "100%"},
                                           {"/%%a", "%%%25%25a"},
                                           {"/a", "a/.value"}};
    char key[300] = "/", path[300];

    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++)
        assert_leads_to(*state, kit_str(pairs[i][0]), pairs[i][1]);
    assert_leads_to(*state, B("/a\0b"), "%%a%00b");
    memset(key + 1, 'x', 256);
    snprintf(path, sizeof path, "%%%%%.252s%%/%%%%xxxx", key + 1);
    assert_leads_to(*state, kit_str(key), path);
    key[256] = 0;
    assert_leads_to(*state, kit_str(key), key + 1);
}

static void what_no_key_leads_to_is_none(void **state)
{
    static const char *const names[] = {".conf.swp", "conf~",  "%%plain", "%%a%41",
                                        "%%x%",      ".value", "@"};
    struct kit *k = *state;

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_int_equal(kit_put(k, ROOT, names[i], "x"), 0);
    assert_int_equal(kit_symlink(k, ROOT, "link", "dir"), 0);
    assert_int_equal(kit_mkdir(k, ROOT, ".git"), 0);
    assert_int_equal(kit_put(k, k->res.ino, "HEAD", "x"), 0);
    assert_int_equal(count(k, 0, "\1", "\xff", 0), 0);
    assert_int_equal(put(k, "/link"), QE_LOOP);
    assert_int_equal(put(k, "/link/below"), QE_LOOP);
    assert_int_equal(put(k, "bare"), QE_LOOP);
}

static void a_file_steps_aside_with_its_inode(void **state)
{
    struct kit *k = *state;
    uint64_t ino;

    assert_int_equal(kit_put(k, ROOT, "a", "mine"), 0);
    ino = k->res.ino;
    give(k, "a", ALICE, STAFF, 0640);
    assert_int_equal(put(k, "/a/b"), 0);
    assert_true(k->n_changes == 4 && !k->changes[0].is_local);
    assert_int_equal(attr_of(k, "a/.value").ino, ino);
    assert_owned(k, "a", ALICE, 0750);
    assert_owned(k, "a/b", ALICE, 0640);
}

static void stepping_aside_gives_no_right_to_remove(void **state)
{
    struct kit *k = *state;

    assert_int_equal(put(k, "/etc/conf") || put(k, "/top"), 0);
    give(k, "etc", 0, 0, 0755);
    give(k, "etc/conf", 0, STAFF, 0664);
    give(k, "top", 0, STAFF, 0666);
    assert_int_equal(put(k, "/etc/conf/x") || put(k, "/top/x"), 0);
    be(k, BOB);
    assert_int_equal(put(k, "/etc/conf") || put(k, "/top"), 0);
    assert_int_equal(on_range(k, STORE_STEP_DELETE, "/etc/conf", ""), QE_ACCES);
    assert_int_equal(on_range(k, STORE_STEP_DELETE, "/top", ""), QE_ACCES);
}

static void leases_have_numbers(void **state)
{
    struct kit *k = *state;
    const int64_t rev = kit_glance(k).rev;
    struct store_lease named;

    assert_int_equal(grant(k, "00000000000000ff", STORE_LEASE_GRANT_NUMBERED), 0);
    assert_int_equal(k->res.rev, rev);
    assert_int_equal(grant(k, "00000000000000ff", STORE_LEASE_GRANT_NUMBERED), QE_EXIST);
    assert_int_equal(grant(k, "web", STORE_LEASE_GRANT_NUMBERED), QE_INVAL);
    assert_int_equal(grant(k, "7fffffffffffffff", STORE_LEASE_GRANT_NUMBERED), QE_INVAL);
    assert_int_equal(grant(k, "web", STORE_LEASE_GRANT), 0);
    assert_int_equal(store_lease(k->r, "web", &named), 0);
    assert_int_equal(put_key(k, B("/a"), 255), 0);
    assert_int_equal(put_key(k, B("/b"), store_lease_number(&named)), 0);
    assert_int_equal(attr_of(k, "b").lease, named.id);
    assert_int_equal(put_key(k, B("/c"), store_lease_number(&named) + 1), QE_NODATA);
    assert_int_equal(put_key(k, B("/c"), -1), QE_NODATA);
}

static void level_3_knows_none_of_it(void **state)
{
    struct kit *k = *state;

    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_LEVEL, .rev = 3}), 0);
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_KEYS, .flags = 1}), QE_NOTSUP);
    assert_int_equal(put(k, "/a"), QE_NOTSUP);
    assert_int_equal(grant(k, "00000000000000ff", STORE_LEASE_GRANT_NUMBERED), QE_INVAL);
    assert_int_equal(span_of(k).floor, 0);
}

/* ---- Permissions ---- */

static void what_a_put_makes_is_like_its_directory(void **state)
{
    struct kit *k = *state;

    give(k, "", 0, 0, 0777);
    be(k, ALICE);
    assert_int_equal(put(k, "/service/a"), 0);
    assert_int_equal(put(k, "bare"), 0);
    assert_owned(k, "service", ALICE, 0700);
    assert_owned(k, "@", 0, 0777);
    assert_owned(k, "@/bare", ALICE, 0600);
    give(k, "service", ALICE, STAFF, 02770);
    be(k, 0);
    assert_int_equal(put(k, "/service/demo/leader"), 0);
    assert_owned(k, "service/demo", ALICE, 02770);
    assert_owned(k, "service/demo/leader", ALICE, 0660);
    give(k, "service", 0, 0, 01777);
    be(k, BOB);
    assert_int_equal(put(k, "/service/own"), 0);
    assert_owned(k, "service/own", BOB, 0600);
}

static void writing_needs_what_it_needs_on_the_mount(void **state)
{
    struct kit *k = *state;

    assert_int_equal(put(k, "/d/f"), 0);
    give(k, "d", 0, 0, 0755);
    give(k, "d/f", 0, STAFF, 04660);
    be(k, ALICE);
    assert_int_equal(put(k, "/d/f"), QE_ACCES);
    be(k, BOB);
    assert_int_equal(put(k, "/d/f"), 0);
    assert_owned(k, "d/f", 0, 0660);
    assert_int_equal(put(k, "/d/new"), QE_ACCES);
    assert_int_equal(put(k, "/d/dir/new"), QE_ACCES);
    assert_int_equal(put(k, "/d/f/below"), QE_ACCES);
    assert_int_equal(on_range(k, STORE_STEP_DELETE, "/d/f", ""), QE_ACCES);
    assert_int_equal(grant(k, "0000000000000001", STORE_LEASE_GRANT_NUMBERED), 0);
    assert_int_equal(put_key(k, B("/d/f"), 1), QE_ACCES); /* its end would delete the file */
    give(k, "d", 0, 0, 01777);
    assert_int_equal(on_range(k, STORE_STEP_DELETE, "/d/f", ""), QE_ACCES);
    give(k, "d", 0, 0, 0777);
    assert_int_equal(put_key(k, B("/d/f"), 1), 0);
    be(k, ALICE);
    assert_int_equal(put_key(k, B("/d/mine"), 1), QE_ACCES); /* the lease is Bob's */
    assert_int_equal(on_range(k, STORE_STEP_DELETE, "/d/f", ""), 0);
}

static void a_command_shows_nothing_that_may_not_be_read(void **state)
{
    struct kit *k = *state;
    struct store_step step = {
        .kind = STORE_STEP_PUT, .flags = STORE_STEP_SHOWS_OLD, .range.key = B("/d/f")};

    assert_int_equal(put(k, "/d/f"), 0);
    give(k, "d", 0, 0, 0777);
    give(k, "d/f", 0, 0, 0622);
    be(k, ALICE);
    assert_int_equal(run(k, &step, 1), QE_ACCES);
    assert_int_equal(on_range(k, STORE_STEP_RANGE, "/d/", "/d0"), QE_ACCES);
    step.kind = STORE_STEP_DELETE;
    assert_int_equal(run(k, &step, 1), QE_ACCES);
    assert_int_equal(put(k, "/d/f"), 0);
}

static void a_range_is_whole_or_denied(void **state)
{
    struct kit *k = *state;
    int64_t open_at;

    assert_int_equal(put(k, "/top/d/f"), 0);
    give(k, "top", 0, 0, 0711);
    give(k, "top/d", 0, 0, 0755);
    give(k, "top/d/f", 0, 0, 0644);
    open_at = k->res.rev;
    assert_int_equal(count(k, ALICE, "/top/d/", "/top/d0", 0), 1);
    assert_int_equal(count(k, ALICE, "/top/d/f", "", 0), 1);
    assert_int_equal(count(k, ALICE, "/top/", "/top0", 0), QE_ACCES); /* it cannot be listed */
    give(k, "top/d/f", 0, 0, 0600);
    assert_int_equal(count(k, ALICE, "/top/d/", "/top/d0", 0), QE_ACCES);
    assert_int_equal(count(k, ALICE, "/top/d/", "/top/d0", open_at), 1);
    assert_int_equal(count(k, ALICE, "/top/d/", "/top/d0", open_at - 1), QE_ACCES);
    give(k, "top", 0, 0, 0700);
    assert_int_equal(count(k, ALICE, "/top/d/missing", "", 0), QE_ACCES);
    assert_int_equal(count(k, ALICE, "/top/x/", "/top/x0", 0), QE_ACCES);
    assert_int_equal(count(k, ALICE, "/other/", "/other0", 0), 0);
}

static void no_answer_depends_on_a_hidden_name(void **state)
{
    struct kit *k = *state;

    assert_int_equal(raise_to(k, 7), 0);
    assert_int_equal(grant(k, "0000000000000001", STORE_LEASE_GRANT_NUMBERED), 0);
    assert_int_equal(put_key(k, B("/sec/zurich"), 1), 0);
    assert_int_equal(count(k, ALICE, "/sec/zz", "/sec1", 0), 0);
    assert_int_equal(count(k, ALICE, "/sec/zu", "/sec1", 0), 0);
    give(k, "sec", 0, 0, 0711);
    assert_int_equal(count(k, ALICE, "/sec/a", "/sec/b", 0), QE_ACCES);
    assert_int_equal(count(k, ALICE, "/sec/zu", "/sec/zv", 0), QE_ACCES);
    be(k, ALICE);
    assert_int_equal(on_range(k, STORE_STEP_DELETE, "/sec/zu", "/sec1"), 0);
    assert_int_equal(count(k, 0, "/sec/", "/sec0", 0), 1);
    be(k, 0);
    assert_int_equal(raise_to(k, 8), 0);
    assert_int_equal(count(k, ALICE, "/sec/zu", "/sec1", 0), QE_ACCES);
    assert_int_equal(count(k, ALICE, "/sec/zz", "/sec1", 0), QE_ACCES);
}

static int see_deletion(void *data, const struct store_kv_event *e)
{
    const struct store_range range = {B("/d/"), B("/d0")};
    struct store_kv_event seen = *e;

    return e->now.seq ? 0 : store_kv_event_for(data, &(struct store_user){ALICE}, &range, &seen);
}

static void a_watcher_of_deletions_sees_no_secret_that_was_put_just_before(void **state)
{
    const struct store_step steps[] = {{.kind = STORE_STEP_PUT, .range.key = B("/d/secret")},
                                       {.kind = STORE_STEP_DELETE, .range.key = B("/d/secret")}};
    struct kit *k = *state;
    const int hidden = kit_glance(k).level < 8 ? QE_NOENT : QE_PERM;

    assert_int_equal(put(k, "/d/secret"), 0);
    give(k, "d", 0, 0, 0755);
    assert_int_equal(run(k, steps, 2), 0);
    assert_int_equal(store_read_begin(k->r, NULL), 0);
    assert_int_equal(store_kv_events(k->r, store_kv_position(k->res.rev), see_deletion, k->r),
                     kit_glance(k).level < 6 ? QE_ACCES : hidden);
    store_read_end(k->r);
}

/* ---- Limits ---- */

/* A transaction with one compare, or one other step, so many times. */
static int repeat(struct kit *k, struct store_step step, uint32_t n)
{
    struct store_step txn = {.kind = STORE_STEP_TXN};
    struct buf bytes = {0};
    int err;

    *(step.kind == STORE_STEP_COMPARE ? &txn.n_compares : &txn.n_then) = n;
    assert_int_equal(store_step_encode(&txn, &bytes), 0);
    for (uint32_t i = 0; i < n; i++)
        assert_int_equal(store_step_encode(&step, &bytes), 0);
    err = kit_op(k, &(struct store_op){.kind = STORE_OP_KV, .bytes = {bytes.data, bytes.len}});
    buf_fini(&bytes);
    return err;
}

static void the_work_of_a_command_is_bounded(void **state)
{
    const struct store_step range = {.kind = STORE_STEP_RANGE, .range = {B("/"), B("0")}};
    const struct store_step compare = {.kind = STORE_STEP_COMPARE,
                                       .target = STORE_TARGET_VALUE,
                                       .compare = STORE_NE,
                                       .range.key = B("/a/b/large")};
    static char large[1 << 20];
    struct kit *k = *state;
    const struct store_user user = {ALICE};
    struct store_kv_view view = {.rows_left = 200};
    bool holds;

    assert_int_equal(repeat(k, range, STORE_KV_RANGES_MAX), 0);
    assert_int_equal(repeat(k, range, STORE_KV_RANGES_MAX + 1), QE_2BIG);
    assert_int_equal(raise_to(k, 6), 0);
    assert_int_equal(repeat(k, range, STORE_KV_RANGES_MAX + 1), 0);
    assert_int_equal(run(k,
                         &(struct store_step){.kind = STORE_STEP_PUT,
                                              .range = compare.range,
                                              .value = {large, sizeof large}},
                         1),
                     0);
    give(k, "a", 0, 0, 0755);
    assert_int_equal(store_read_begin(k->r, &view.rev), 0);
    assert_int_equal(store_kv_holds(k->r, &view, &compare, &holds), QE_2BIG); /* by its bytes */
    view = (struct store_kv_view){.rev = view.rev, .user = &user, .rows_left = 2};
    assert_int_equal(store_kv_holds(k->r, &view, &compare, &holds),
                     QE_2BIG); /* by its directories */
    store_read_end(k->r);
}

static void put_many(struct kit *k, int n)
{
    for (int i = 0; i < n; i++) {
        char key[24];

        snprintf(key, sizeof key, "/d/%d", i);
        assert_int_equal(put(k, key), 0);
    }
}

/* Long keys count by their bytes, so few of them reach the limit. */
static void a_command_counts_the_past_that_it_reads(void **state)
{
    static char key[STORE_KV_KEY_MAX] = "/d/";
    struct kit *k = *state;
    struct store_step range = {.kind = STORE_STEP_RANGE, .range = {B("/d/"), B("/d0")}};

    assert_int_equal(kit_mkdir(k, ROOT, "d"), 0);
    give(k, "d", ALICE, ALICE, 0700);
    range.number = k->res.rev;
    memset(key + 3, 'x', sizeof key - 3);
    for (int i = 0; i < 50; i++) {
        key[sizeof key - 1] = (char)('A' + i);
        assert_int_equal(put_key(k, (struct store_bytes){key, sizeof key}, 0), 0);
    }
    assert_int_equal(on_range(k, STORE_STEP_DELETE, "/d/", "/d0"), 0);
    be(k, ALICE);
    assert_int_equal(repeat(k, range, 10), 0);
    assert_int_equal(repeat(k, range, 4000), QE_2BIG);
}

static int note_key(void *data, const struct store_kv *kv)
{
    *(struct store_kv *)data = *kv;
    return 0;
}

/* The rows that root's read of a range counts. `last` gets the numbers of the last key. */
static int64_t rows_read(struct kit *k, struct store_range range, int64_t rev,
                         struct store_kv *last)
{
    struct store_kv_view view = {.rev = rev, .rows_left = INT64_MAX};

    *last = (struct store_kv){0};
    assert_int_equal(store_read_begin(k->r, NULL), 0);
    assert_int_equal(store_kv_range(k->r, &view, &range, B(""), note_key, last), 0);
    store_read_end(k->r);
    return INT64_MAX - view.rows_left;
}

static void deleted_keys_cost_nothing_from_level_6_on(void **state)
{
    const struct store_range all = {B("/d/"), B("/d0")};
    struct kit *k = *state;
    struct store_kv last;
    int64_t full;

    put_many(k, 100);
    full = k->res.rev;
    assert_int_equal(on_range(k, STORE_STEP_DELETE, "/d/", "/d0"), 0);
    assert_int_equal(rows_read(k, all, k->res.rev, &last), 100);
    assert_int_equal(raise_to(k, 6), 0);
    assert_int_equal(rows_read(k, all, k->res.rev, &last), 0);
    assert_int_equal(count(k, 0, "/d/", "/d0", full), 100);
}

/* The key lives for 1 to 40 versions at a time. Half of its history is from before level 6. */
static void each_old_version_is_found_in_few_steps(void **state)
{
    enum { REVISIONS = 400 };
    static int64_t versions[REVISIONS];
    struct kit *k = *state;
    const int64_t first = k->res.rev + 1;
    int64_t version = 0, life = 1;

    for (int i = 0; i < REVISIONS; i++) {
        if (i == REVISIONS / 2) {
            assert_int_equal(raise_to(k, 6), 0);
        } else if (version == life) {
            assert_int_equal(on_range(k, STORE_STEP_DELETE, "/hot", ""), 0);
            version = 0;
            life = life * 7 % 41;
        } else {
            assert_int_equal(put(k, "/hot"), 0);
            version++;
        }
        versions[i] = version;
    }
    for (int i = 0; i < REVISIONS; i++) {
        struct store_kv kv;

        assert_in_range(rows_read(k, (struct store_range){.key = B("/hot")}, first + i, &kv), 0,
                        18);
        assert_int_equal(kv.version, versions[i]);
    }
}

static void a_client_compacts_the_tree_only_below_level_6(void **state)
{
    struct kit *k = *state;
    struct store_op op = {.kind = STORE_OP_COMPACT, .flags = STORE_COMPACT_FOR_CLIENTS};
    int64_t compacted;

    put_many(k, 3);
    op.rev = compacted = k->res.rev - 1;
    assert_int_equal(kit_op(k, &op), 0);
    assert_int_equal(kit_glance(k).compacted, compacted);
    assert_int_equal(raise_to(k, 6), 0);
    put_many(k, 3);
    op.rev = k->res.rev;
    assert_int_equal(kit_op(k, &op), 0);
    kit_reopen(k);
    assert_int_equal(kit_glance(k).compacted, compacted);
    assert_int_equal(span_of(k).floor, op.rev);
}

static void the_newest_revision_can_be_compacted_from_level_7_on(void **state)
{
    struct kit *k = *state;
    struct store_op op = {.kind = STORE_OP_COMPACT, .flags = STORE_COMPACT_NEWEST};

    for (int level = 6; level <= 7; level++) {
        assert_int_equal(raise_to(k, level), 0);
        put_many(k, 3);
        op.rev = k->res.rev;
        assert_int_equal(kit_op(k, &op), 0);
        kit_reopen(k);
        assert_int_equal(kit_glance(k).rev, op.rev + (level == 7));
        assert_int_equal(kit_glance(k).compacted, kit_glance(k).rev - 1);
    }
    assert_int_equal(kit_glance(k).hist_bytes, 0);
    assert_int_equal(kit_op(k, &op), QE_STALE);
}

static void malformed_steps_change_nothing(void **state)
{
    struct kit *k = *state;
    const int64_t rev = kit_glance(k).rev;
    const struct store_step cut_short = {.kind = STORE_STEP_TXN, .n_then = 1};

    assert_int_equal(run(k, &cut_short, 1), QE_INVAL);
    assert_int_equal(put(k, ""), QE_INVAL);
    assert_int_equal(on_range(k, STORE_STEP_PUT, "/a", "/b"), QE_INVAL);
    assert_int_equal(on_range(k, STORE_STEP_COMPARE, "/a", ""), QE_INVAL);
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_KV, .bytes = B("short")}),
                     QE_INVAL);
    assert_int_equal(kit_glance(k).rev, rev);
}

static void a_key_has_16_KiB(void **state)
{
    static char key[STORE_KV_KEY_MAX + 1];
    struct kit *k = *state;

    memset(key, '~', sizeof key);
    assert_int_equal(put_key(k, (struct store_bytes){key, sizeof key}, 0), QE_2BIG);
    assert_int_equal(put_key(k, (struct store_bytes){key, sizeof key - 1}, 0), 0);
    assert_int_equal(count(k, 0, "~", "\xff", 0), 1);
    assert_int_equal(kit_mkdir(k, ROOT, "longer"), 0);
    assert_int_equal(kit_rename(k, ROOT, "@", k->res.ino, "x", 0), 0);
    assert_int_equal(count(k, 0, "\1", "\xff", 0), 0);
}

static void the_quota_counts_the_keys(void **state)
{
    static char value[(1 << 20) - 200];
    struct kit *k = *state;
    int64_t bytes;

    assert_int_equal(kit_set(k, "quota", "1M"), 0);
    assert_int_equal(kit_put_bytes(k, ROOT, "f", value, sizeof value), 0);
    bytes = kit_glance(k).live_bytes;
    assert_int_equal(put(k, "/g"), QE_NOSPC); /* its file alone would fit */
    assert_int_equal(kit_glance(k).live_bytes, bytes);
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_KEYS}), 0);
    assert_int_equal(kit_put(k, ROOT, "g", "v"), 0);
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_KEYS, .flags = 1}), QE_NOSPC);
    assert_int_equal(span_of(k).floor, 0);
}

/* Few files are enough for the limit on the bytes of keys, if their paths are long. */
static void a_rename_of_too_many_keys_is_refused(void **state)
{
    enum { FILES = STORE_KV_BYTES_MAX / 2 / 16000 + 100 };
    struct kit *k = *state;
    uint64_t dir = ROOT;
    char name[251] = "";
    static struct store_op ops[FILES];
    static char names[FILES][8];

    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_KEYS}), 0);
    memset(name, 'd', sizeof name - 1);
    for (int i = 0; i < 64; i++, dir = k->res.ino)
        assert_int_equal(kit_mkdir(k, dir, name), 0);
    for (int i = 0; i < FILES; i++) {
        snprintf(names[i], sizeof names[i], "%d", i);
        ops[i] = (struct store_op){.kind = STORE_OP_CREATE,
                                   .parent = dir,
                                   .name = kit_str(names[i]),
                                   .new_ino = kit_ino(k, STORE_FILE)};
    }
    assert_int_equal(kit_ops(k, ops, FILES), 0);
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_KEYS, .flags = 1}), 0);
    assert_int_equal(kit_rename(k, ROOT, name, ROOT, name + 1, 0), QE_XDEV);
    assert_int_equal(count(k, 0, "/d", "/e", 0), FILES);
    assert_true(kit_lookup(k, STORE_HEAD, ROOT, name));
}

/* ---- Old revisions ---- */

static void what_is_kept_outlives_a_compaction(void **state)
{
    struct kit *k = *state;
    int64_t kept;

    assert_int_equal(put(k, "/a"), 0);
    store_keep(k->s, kept = k->res.rev);
    assert_int_equal(on_range(k, STORE_STEP_DELETE, "/a", ""), 0);
    assert_int_equal(put(k, "/b"), 0);
    assert_int_equal(kit_compact(k, k->res.rev), 0);
    kit_compact_all(k);
    assert_true(span_of(k).floor == kept + 2 && span_of(k).kept == kept);
    assert_int_equal(count(k, 0, "/a", "", kept), 1);
    store_keep(k->s, INT64_MAX);
    kit_compact_all(k);
    assert_int_equal(span_of(k).kept, kept + 1);
}

static int restore(struct kit *n, const char *path)
{
    const struct store_member self = {.id = 1, .address = "", .role = STORE_MEMBER_VOTER};
    struct store_initial initial = {.members = &self, .n_members = 1, .from = path, .bump = 1000};

    *n = (struct kit){0};
    kit_make_dir(n);
    memcpy(initial.cluster_id, kit_cluster_id, sizeof initial.cluster_id);
    return store_create(n->dir, &initial, NULL);
}

static void a_restore_keeps_the_keys_and_raises_the_floor(void **state)
{
    struct kit *k = *state, n;
    char path[80];

    assert_int_equal(grant(k, "0000000000000001", STORE_LEASE_GRANT_NUMBERED), 0);
    assert_int_equal(put_key(k, B("/leased"), 1), 0);
    assert_int_equal(put(k, "/stays"), 0);
    kit_copy_out(k, path);
    assert_int_equal(restore(&n, path), 0);
    assert_int_equal(kit_open(&n), 0);
    assert_int_equal(span_of(&n).floor, k->res.rev + 1000);
    assert_int_equal(count(&n, 0, "/", "0", 0), 1);
    kit_check(&n);
    kit_fini(&n);
}

static void damage_to_the_keys_is_found(void **state)
{
    static const char *const damages[] = {"DELETE FROM kv_gone",
                                          "INSERT INTO kv_gone SELECT key, 1 FROM kv",
                                          "UPDATE kv SET version = 7 WHERE seq <> 0",
                                          "DELETE FROM kv_log WHERE was_seq <> 0",
                                          "UPDATE kv_log SET was_version = 7",
                                          "UPDATE kv_log SET was_seq = 5 WHERE was_seq <> 0",
                                          "UPDATE meta SET kv_from = 0"};
    struct kit *k = *state, n;
    char path[80];

    assert_int_equal(put(k, "/a") || put(k, "/a") || put(k, "/b"), 0);
    assert_int_equal(on_range(k, STORE_STEP_DELETE, "/b", ""), 0);
    for (size_t i = 0; i < sizeof damages / sizeof *damages; i++) {
        kit_copy_out(k, path);
        kit_sql(path, damages[i]);
        if (restore(&n, path) != QE_CORRUPT)
            fail_msg("not found: %s", damages[i]);
        kit_fini(&n);
    }
}

/* ---- Read leases ---- */

static bool touches(const struct store_range *range, uint64_t *keys, size_t *n)
{
    struct buf steps = {0}, command = {0}, entry = {0};
    struct store_op op = {.kind = STORE_OP_KV};
    bool known;

    assert_int_equal(
        store_step_encode(&(struct store_step){.kind = STORE_STEP_TXN, .n_then = 1}, &steps), 0);
    assert_int_equal(
        store_step_encode(&(struct store_step){.kind = STORE_STEP_DELETE, .range = *range}, &steps),
        0);
    op.bytes = (struct store_bytes){steps.data, steps.len};
    assert_int_equal(
        store_command_encode(&(struct store_command){.ops = &op, .n_ops = 1}, &command), 0);
    assert_int_equal(store_entry_build(kit_cluster_id, 1, 1,
                                       &(struct store_bytes){command.data, command.len}, 1, &entry),
                     0);
    known = store_entry_touches(entry.data, entry.len, keys, 8, n);
    buf_fini(&steps);
    buf_fini(&command);
    buf_fini(&entry);
    return known;
}

static void a_transaction_touches_the_first_name_of_its_paths(void **state)
{
    uint64_t keys[8];
    size_t n;

    (void)state;
    assert_true(touches(&(struct store_range){B("/app/x/"), B("/app/x0")}, keys, &n));
    assert_true(n == 3 && keys[0] == STORE_TOUCHES_BELOW && keys[1] == ROOT);
    assert_int_equal(keys[2], store_name_hash(ROOT, "app", 3));
    assert_true(touches(&(struct store_range){B("bare"), B("barf")}, keys, &n));
    assert_int_equal(keys[2], store_name_hash(ROOT, "@", 1));
    assert_false(touches(&(struct store_range){B("/app"), B("/apq")}, keys, &n));
}

struct watcher {
    struct store_reader *reader;
    struct store_user user;
    struct store_range range;
};

static int judge_regrant(void *data, const struct store_kv_regrant *regrant)
{
    const struct watcher *w = data;

    return store_kv_regrant_for(w->reader, &w->user, &w->range, regrant);
}

/* Whether the newest revision makes a watcher of the range list its keys anew. */
static bool lists_anew(struct kit *k, uint32_t uid, const char *key, const char *end)
{
    struct watcher w = {k->r, {uid, uid}, {kit_str(key), kit_str(end)}};
    int64_t rev, position, rows_left = INT64_MAX;
    int err;

    assert_int_equal(store_read_begin(k->r, &rev), 0);
    position = store_kv_position(rev);
    err = store_kv_regrants(k->r, &position, rev, &rows_left, judge_regrant, &w);
    store_read_end(k->r);
    assert_true(!err || err == QE_PERM);
    return err;
}

static void add_100_directories(struct kit *k, uint64_t parent, int batch)
{
    struct store_op ops[100];
    char names[100][24];

    for (int i = 0; i < 100; i++) {
        snprintf(names[i], sizeof names[i], "%d-%d", batch, i);
        ops[i] = (struct store_op){.kind = STORE_OP_MKDIR,
                                   .parent = parent,
                                   .name = kit_str(names[i]),
                                   .new_ino = kit_ino(k, STORE_DIR)};
    }
    assert_int_equal(kit_ops(k, ops, 100), 0);
}

static void a_chmod_too_large_for_events_ends_the_watches_whose_rights_it_changes(void **state)
{
    struct kit *k = *state;

    assert_int_equal(put(k, "/d/f"), 0);
    give(k, "d", BOB, STAFF, 0700);
    assert_false(lists_anew(k, ALICE, "/d/f", ""));
    for (int batch = 0; batch < 100; batch++)
        add_100_directories(k, attr_of(k, "d").ino, batch);
    give(k, "d", BOB, STAFF, 0711);
    assert_true(lists_anew(k, ALICE, "/d/f", ""));
    assert_false(lists_anew(k, ALICE, "/e", ""));
    assert_false(lists_anew(k, BOB, "/d/f", ""));
    assert_false(lists_anew(k, 0, "/d/f", ""));
    give(k, "d", BOB, STAFF, 0755);
    assert_true(lists_anew(k, ALICE, "/a", "/z"));
    give(k, "", 0, 0, 0700);
    assert_true(lists_anew(k, BOB, "/d/f", ""));
    give(k, "d", BOB, STAFF, 0700);
    assert_false(lists_anew(k, ALICE, "/d/f", ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KEYS_TEST(each_key_has_its_path),
        KEYS_TEST(what_no_key_leads_to_is_none),
        KEYS_TEST(a_file_steps_aside_with_its_inode),
        KEYS_TEST(stepping_aside_gives_no_right_to_remove),
        KEYS_TEST(leases_have_numbers),
        KIT_TEST_AT_1(level_3_knows_none_of_it),
        KEYS_TEST(what_a_put_makes_is_like_its_directory),
        KEYS_TEST(writing_needs_what_it_needs_on_the_mount),
        KEYS_TEST_AT_5(a_command_shows_nothing_that_may_not_be_read),
        KEYS_TEST_AT_5(a_range_is_whole_or_denied),
        KEYS_TEST_AT_5(no_answer_depends_on_a_hidden_name),
        KEYS_TEST(a_chmod_too_large_for_events_ends_the_watches_whose_rights_it_changes),
        KEYS_TEST_AT_5(a_watcher_of_deletions_sees_no_secret_that_was_put_just_before),
        KEYS_TEST(a_watcher_of_deletions_sees_no_secret_that_was_put_just_before),
        KEYS_TEST_AT_5(the_work_of_a_command_is_bounded),
        KEYS_TEST(a_command_counts_the_past_that_it_reads),
        KEYS_TEST_AT_5(deleted_keys_cost_nothing_from_level_6_on),
        KEYS_TEST_AT_5(each_old_version_is_found_in_few_steps),
        KEYS_TEST_AT_5(a_client_compacts_the_tree_only_below_level_6),
        KEYS_TEST_AT_5(the_newest_revision_can_be_compacted_from_level_7_on),
        KEYS_TEST(malformed_steps_change_nothing),
        KEYS_TEST(a_key_has_16_KiB),
        KEYS_TEST(the_quota_counts_the_keys),
        KEYS_TEST(a_rename_of_too_many_keys_is_refused),
        KEYS_TEST(what_is_kept_outlives_a_compaction),
        KEYS_TEST(a_restore_keeps_the_keys_and_raises_the_floor),
        KEYS_TEST(damage_to_the_keys_is_found),
        cmocka_unit_test(a_transaction_touches_the_first_name_of_its_paths),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
