/* Readers: how they come and go, and what their commands may do. tests/model/check_fleet.c mixes
 * these rules at random. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "store/base/le.h"
#include "tests/unit/store/kit.h"

#define HOUR (INT64_C(3600) * 1000000000)
enum { READER = STORE_INVITE_READER, FIRST = KIT_MEMBER + 1 /* the id of the first reader */ };

static const uint8_t member_key[STORE_KEY_SIZE] = {200};
static const struct store_member member = {
    .id = KIT_MEMBER, .address = "h:1", .role = STORE_MEMBER_VOTER, .key = member_key};
static const struct store_op reserve = {.kind = STORE_OP_RESERVE};
static const struct store_op lock = {.kind = STORE_OP_LOCK,
                                     .flags = STORE_LOCK_NAMED | STORE_LOCK_EXCLUSIVE,
                                     .name = {"l", 1},
                                     .owner = 1,
                                     .request = 1};

static int setup_at(void **state, int level)
{
    static struct kit kit;

    kit = (struct kit){.members = &member, .n_members = 1, .level = level};
    kit_init(&kit);
    kit.uid = 0;
    *state = &kit;
    return 0;
}

static int setup(void **state)
{
    return setup_at(state, 0);
}

static int setup_at_4(void **state)
{
    return setup_at(state, 4);
}

static int invite(struct kit *k, uint8_t id, unsigned kind, uint32_t uses)
{
    const uint8_t bytes[STORE_KEY_SIZE] = {id};

    return kit_op(k, &(struct store_op){.kind = STORE_OP_INVITE,
                                        .bytes = {bytes, sizeof bytes},
                                        .flags = kind,
                                        .mode = uses,
                                        .rev = HOUR});
}

static struct store_op adding(uint8_t bytes[2 * STORE_KEY_SIZE], uint32_t key, uint8_t invitation)
{
    memset(bytes, 0, (size_t)2 * STORE_KEY_SIZE);
    le32_put(bytes, key);
    bytes[STORE_KEY_SIZE] = invitation;
    return (struct store_op){.kind = STORE_OP_FLEET,
                             .flags = STORE_FLEET_ADD,
                             .bytes = {bytes, (size_t)2 * STORE_KEY_SIZE},
                             .name = B("web1")};
}

static int add(struct kit *k, uint32_t key, uint8_t invitation)
{
    uint8_t bytes[2 * STORE_KEY_SIZE];
    const struct store_op op = adding(bytes, key, invitation);

    return kit_op(k, &op);
}

static int add_member(struct kit *k, uint8_t invitation)
{
    uint8_t bytes[2 * STORE_KEY_SIZE];
    const struct store_bytes keys = adding(bytes, 99, invitation).bytes;

    return kit_op(k, &(struct store_op){.kind = STORE_OP_MEMBER,
                                        .flags = STORE_MEMBER_ADD,
                                        .mode = STORE_MEMBER_VOTER,
                                        .name = B("h:2"),
                                        .new_ino = 5,
                                        .bytes = keys});
}

static struct store_op removing(uint64_t id)
{
    return (struct store_op){.kind = STORE_OP_FLEET, .flags = STORE_FLEET_REMOVE, .ino = id};
}

static int remove_reader(struct kit *k, uint64_t id)
{
    const struct store_op op = removing(id);

    return kit_op(k, &op);
}

/* A command of any machine in any session. Its number is above all before. */
static int say(struct kit *k, uint32_t id, uint64_t session, const struct store_op *op)
{
    const struct store_command cmd = {
        .session = session, .seq = 1000 + k->index, .member = id, .ops = op, .n_ops = 1};

    assert_int_equal(kit_apply(k, &cmd, 1), 0);
    assert_int_equal(k->res.member, id);
    return k->res.err;
}

static int begin_session(struct kit *k, uint32_t id)
{
    return say(k, id, 0, &(struct store_op){.kind = STORE_OP_SESSION});
}

/* Adds reader FIRST. Returns its session. */
static uint64_t first_reader(struct kit *k)
{
    assert_int_equal(invite(k, 1, READER, 10), 0);
    assert_int_equal(add(k, 1, 1), 0);
    assert_int_equal(begin_session(k, FIRST), 0);
    return k->res.ino;
}

static uint64_t state_hash(struct kit *k)
{
    uint64_t hash;
    int64_t rev;

    store_state(k->s, &rev, &hash);
    return hash;
}

/* ---- Coming and going ------------------------------------------------------------------------ */

static void below_level_5_there_are_no_readers(void **state)
{
    struct kit *k = *state;
    struct store_fleet_row row;
    uint8_t ids[4];

    assert_int_equal(invite(k, 1, READER, STORE_MEMBERS_MAX + 1), QE_INVAL);
    assert_int_equal(invite(k, 1, STORE_INVITE_LEAF, 1), 0);
    assert_int_equal(invite(k, 1, READER, 1), 0);
    assert_int_equal(add(k, 1, 1), QE_INVAL);
    assert_int_equal(remove_reader(k, 1), QE_INVAL);
    assert_int_equal(store_fleet_get(k->r, FIRST, &row), QE_NOENT);
    le32_put(ids, KIT_MEMBER);
    assert_int_equal(
        kit_op(k, &(struct store_op){.kind = STORE_OP_LEVEL, .rev = 5, .bytes = {ids, 4}}), 0);
    kit_check(k);
    assert_int_equal(add(k, 1, 1), QE_PERM); /* that invitation was for members */
    assert_int_equal(add_member(k, 1), 0);
}

static void a_reader_comes_with_an_invitation_for_readers(void **state)
{
    struct kit *k = *state;
    const int64_t rev = kit_glance(k).rev;
    struct store_fleet_row row;

    assert_int_equal(add(k, 7, 1), QE_PERM);
    assert_int_equal(invite(k, 1, READER | STORE_INVITE_LEAF, 1), 0);
    assert_int_equal(invite(k, 2, 0, 1), 0);
    assert_int_equal(add(k, 7, 2), QE_PERM);
    assert_int_equal(add_member(k, 1), QE_PERM);
    assert_int_equal(add(k, 7, 1), 0);
    assert_true(k->res.ino == FIRST && k->res.rev == rev);
    assert_int_equal(add(k, 8, 1), QE_STALE);
    assert_int_equal(add(k, 7, 1), 0); /* a repetition */
    assert_int_equal(k->res.ino, FIRST);
    assert_int_equal(add_member(k, 2), 0);
    assert_int_equal(k->res.ino, FIRST + 1);
    assert_int_equal(store_fleet_get(k->r, FIRST, &row), 0);
    assert_true(row.kind == (READER | STORE_INVITE_LEAF) && row.key[0] == 7);
    assert_string_equal(row.name, "web1");
    assert_int_equal(invite(k, 3, READER, 1), 0);
    k->time_ns += HOUR;
    assert_int_equal(add(k, 8, 3), QE_STALE);
}

static void malformed_requests_are_refused(void **state)
{
    static const char *const names[] = {"a b", "a\n", "\x7f", "\xc3\xa4"};
    struct kit *k = *state;
    uint8_t bytes[2 * STORE_KEY_SIZE];
    struct store_op op = adding(bytes, 1, 1);
    char name[STORE_FLEET_NAME_MAX + 1];

    assert_int_equal(invite(k, 1, STORE_INVITE_LEAF, 1), QE_INVAL);
    assert_int_equal(invite(k, 1, STORE_INVITE_READ_ONLY, 1), QE_INVAL);
    assert_int_equal(invite(k, 1, READER | 8, 1), QE_INVAL);
    assert_int_equal(invite(k, 1, 0, STORE_MEMBERS_MAX + 1), QE_INVAL);
    assert_int_equal(invite(k, 1, READER, STORE_FLEET_MAX + 1), QE_INVAL);
    assert_int_equal(invite(k, 1, READER, STORE_FLEET_MAX), 0);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        op.name = kit_str(names[i]);
        assert_int_equal(kit_op(k, &op), QE_INVAL);
    }
    op.name = (struct store_bytes){memset(name, 'n', sizeof name), sizeof name};
    assert_int_equal(kit_op(k, &op), QE_INVAL);
    op.name.len--;
    assert_int_equal(kit_op(k, &op), 0);
    op.bytes.len--;
    assert_int_equal(kit_op(k, &op), QE_INVAL);
    assert_int_equal(
        kit_op(k, &(struct store_op){.kind = STORE_OP_FLEET, .flags = 3, .ino = FIRST}), QE_INVAL);
}

static void root_removes_a_reader(void **state)
{
    struct kit *k = *state;
    const uint64_t session = first_reader(k);

    k->uid = 1000;
    assert_int_equal(remove_reader(k, FIRST), QE_PERM);
    k->uid = 0;
    assert_int_equal(remove_reader(k, KIT_MEMBER), QE_NOENT);
    assert_int_equal(remove_reader(k, (UINT64_C(1) << 32) + FIRST), QE_NOENT);
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_MEMBER,
                                                  .flags = STORE_MEMBER_REMOVE,
                                                  .ino = FIRST}),
                     QE_NOENT);
    assert_int_equal(remove_reader(k, FIRST), 0);
    assert_non_null(strstr(buf_cstr(&k->lives), "session gone"));
    assert_int_equal(say(k, FIRST, session, &reserve), QE_STALE);
    assert_int_equal(begin_session(k, FIRST), QE_STALE);
    assert_int_equal(add(k, 1, 1), 0);
    assert_int_equal(k->res.ino, FIRST + 1);
}

static void the_locks_of_a_removed_reader_stay_until_it_lapses(void **state)
{
    struct kit *k = *state;
    const uint64_t session = first_reader(k);

    assert_int_equal(say(k, FIRST, session, &lock), 0);
    assert_int_equal(remove_reader(k, FIRST), 0);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(say(k, FIRST, session, &reserve), QE_STALE);
        assert_int_equal(say(k, KIT_MEMBER, session, &reserve), QE_STALE);
        assert_int_equal(say(k, FIRST, k->session, &reserve), QE_PERM);
        kit_reopen(k);
    }
    assert_int_equal(kit_glance(k).n_locks, 1);
    assert_int_equal(
        kit_op(k, &(struct store_op){.kind = STORE_OP_LAPSE, .ino = session, .rev = 1}), 0);
    assert_int_equal(kit_glance(k).n_locks, 0);
}

static void a_new_session_waits_until_the_locks_of_the_older_one_are_over(void **state)
{
    struct kit *k = *state;
    const uint64_t session = first_reader(k);

    assert_int_equal(say(k, FIRST, session, &lock), 0);
    assert_int_equal(begin_session(k, FIRST), QE_BUSY);
    assert_int_equal(kit_glance(k).n_locks, 1);
    assert_int_equal(say(k, FIRST, session, &reserve), 0);
    assert_int_equal(
        kit_op(k, &(struct store_op){.kind = STORE_OP_LAPSE, .ino = session, .rev = 1}), 0);
    assert_int_equal(begin_session(k, FIRST), 0);
    assert_int_equal(say(k, FIRST, session, &reserve), QE_STALE);
}

static void note_members(void *data)
{
    buf_printf(data, "members; ");
}

static void note_reader(void *data, uint32_t id)
{
    buf_printf(data, "reader %u; ", id);
}

static void note_result(void *data, const struct store_result *r)
{
    buf_printf(data, "%d; ", r->err);
}

static void the_sink_hears_of_each_id_once(void **state)
{
    struct kit *k = *state;
    uint8_t bytes[2][2 * STORE_KEY_SIZE];
    const struct store_op ops[] = {adding(bytes[0], 1, 1), adding(bytes[1], 2, 1),
                                   removing(FIRST + 1), removing(FIRST)};
    struct buf told = {0}, entry = {0}, cmds[4] = {{0}};
    const struct store_sink sink = {
        .data = &told, .result = note_result, .members = note_members, .fleet = note_reader};
    struct store_bytes list[4];

    first_reader(k);
    for (int i = 0; i < 4; i++) {
        const struct store_command cmd = kit_command(k, &ops[i], 1);

        assert_int_equal(store_command_encode(&cmd, &cmds[i]), 0);
        list[i] = (struct store_bytes){cmds[i].data, cmds[i].len};
    }
    assert_int_equal(store_entry_build(kit_cluster_id, 1, k->time_ns, list, 4, &entry), 0);
    assert_int_equal(
        store_apply(k->s, &(struct store_entry){++k->index, 1, {entry.data, entry.len}}, 1, &sink),
        0);
    assert_string_equal(buf_cstr(&told), "members; reader 5; reader 4; 0; 0; 0; 0; ");
    for (int i = 0; i < 4; i++)
        buf_fini(&cmds[i]);
    buf_fini(&entry);
    buf_fini(&told);
}

/* ---- Rights ---------------------------------------------------------------------------------- */

static void a_reader_that_only_reads_gets_no_session(void **state)
{
    struct kit *k = *state;

    assert_int_equal(invite(k, 1, READER | STORE_INVITE_READ_ONLY, 1), 0);
    assert_int_equal(add(k, 1, 1), 0);
    assert_int_equal(begin_session(k, FIRST), QE_PERM);
    assert_int_equal(say(k, FIRST, k->session, &reserve), QE_PERM);
}

/* An operation without arguments is PERM only if its kind is. */
static void each_kind_of_operation_is_decided(void **state)
{
    struct kit *k = *state;
    const uint64_t session = first_reader(k);

    for (enum store_op_kind kind = STORE_OP_COMMIT; kind < STORE_OP_N; kind++) {
        const bool refused =
            kind == STORE_OP_SETTING || kind == STORE_OP_SESSION_END || kind == STORE_OP_MEMBER ||
            kind == STORE_OP_LEASE || kind == STORE_OP_LEVEL || kind == STORE_OP_INVITE ||
            kind == STORE_OP_KEYS || (kind >= STORE_OP_FLEET && kind != STORE_OP_BACKUP);

        if ((say(k, FIRST, session, &(struct store_op){.kind = kind}) == QE_PERM) != refused)
            fail_msg("operation %d: %s", (int)kind, qfs_strerror(k->res.err));
        kit_reopen(k);
    }
    for (uint32_t flags = STORE_LEASE_GRANT; flags <= STORE_LEASE_GRANT_NUMBERED + 1; flags++)
        assert_int_equal(say(k, FIRST, session,
                             &(struct store_op){.kind = STORE_OP_LEASE, .flags = flags}) == QE_PERM,
                         flags == STORE_LEASE_EXPIRE || flags == STORE_LEASE_CHECKPOINT ||
                             flags > STORE_LEASE_GRANT_NUMBERED);
    assert_int_equal(
        say(k, FIRST, session, &(struct store_op){.kind = STORE_OP_LAPSE, .ino = k->session}),
        QE_PERM);
    assert_int_equal(say(k, FIRST, session,
                         &(struct store_op){.kind = STORE_OP_LAPSE, .ino = session, .rev = 1}),
                     QE_PERM);
    assert_int_equal(say(k, FIRST, session, &(struct store_op){.kind = STORE_OP_KEYS, .flags = 1}),
                     0);
    assert_int_equal(
        say(k, FIRST, session, &(struct store_op){.kind = STORE_OP_SESSION_END, .ino = session}),
        0);
}

static int run_staged(struct kit *k, uint64_t session, const struct store_op *op)
{
    struct buf part = {0};

    assert_int_equal(store_command_encode(&(struct store_command){.ops = op, .n_ops = 1}, &part),
                     0);
    assert_int_equal(
        say(k, FIRST, session,
            &(struct store_op){.kind = STORE_OP_STAGE, .ino = 1, .bytes = {part.data, part.len}}),
        0);
    buf_fini(&part);
    return say(k, FIRST, session, &(struct store_op){.kind = STORE_OP_STAGED, .ino = 1, .rev = 1});
}

static void staged_parts_give_no_more_rights(void **state)
{
    struct kit *k = *state;
    const uint64_t session = first_reader(k);

    assert_int_equal(run_staged(k, session,
                                &(struct store_op){.kind = STORE_OP_MKDIR,
                                                   .parent = STORE_ROOT_INO,
                                                   .name = B("d"),
                                                   .new_ino = kit_ino(k, STORE_DIR)}),
                     0);
    assert_int_equal(
        run_staged(
            k, session,
            &(struct store_op){.kind = STORE_OP_SETTING, .name = B("quota"), .bytes = B("1G")}),
        QE_INVAL);
    assert_int_equal(run_staged(k, session, &(struct store_op){.kind = STORE_OP_N}),
                     QE_INVAL); /* the member goes on */
}

static void a_foreign_session_is_not_touched(void **state)
{
    struct kit *k = *state;
    const uint64_t session = first_reader(k);
    struct store_command cmd;
    uint64_t hash;

    assert_int_equal(add(k, 2, 1), 0);
    cmd = kit_command(k, &reserve, 1);
    assert_int_equal(kit_apply(k, &cmd, 1), 0);
    hash = state_hash(k);
    cmd.member = FIRST; /* it does not get the kept result either */
    assert_int_equal(kit_apply(k, &cmd, 1), 0);
    assert_true(k->res.err == QE_PERM && k->res.session == 0 && k->res.seq == 0);
    assert_int_equal(say(k, FIRST, k->session, &reserve), QE_PERM);
    assert_int_equal(say(k, FIRST, k->session, &(struct store_op){.kind = STORE_OP_SESSION}),
                     QE_PERM);
    assert_int_equal(say(k, FIRST + 1, session, &reserve), QE_PERM);
    assert_int_equal(say(k, KIT_MEMBER, session, &reserve), QE_PERM);
    assert_true(state_hash(k) == hash);
    assert_int_equal(kit_op(k, &reserve), 0);
}

static void an_id_that_is_not_given_out_has_a_members_rights_until_it_is(void **state)
{
    struct kit *k = *state;
    const struct store_op setting = {
        .kind = STORE_OP_SETTING, .name = B("quota"), .bytes = B("1G")};
    uint64_t session;

    assert_int_equal(begin_session(k, FIRST), 0);
    session = k->res.ino;
    assert_int_equal(say(k, FIRST, session, &setting), 0);
    assert_int_equal(say(k, FIRST + 1, session, &reserve), 0);
    assert_int_equal(invite(k, 1, READER, 1), 0);
    assert_int_equal(add(k, 1, 1), 0);
    assert_int_equal(say(k, FIRST, session, &setting), QE_STALE);
}

static void a_session_is_added_to_an_encoded_command(void **state)
{
    const struct store_command cmd = {.seq = 9, .member = FIRST, .ops = &reserve, .n_ops = 1};
    struct store_command_head head;
    struct buf bytes = {0};
    size_t len;

    (void)state;
    assert_int_equal(store_command_encode(&cmd, &bytes), 0);
    len = bytes.len;
    assert_int_equal(store_command_number(&bytes, UINT64_MAX, 0, 0), 0);
    assert_int_equal(bytes.len, len + STORE_NUMBERS_BYTES / 3);
    assert_int_equal(store_command_look(bytes.data, bytes.len, &head), 0);
    assert_true(head.session == UINT64_MAX && head.seq == 9 && head.kind == STORE_OP_RESERVE);
    buf_fini(&bytes);
}

/* ---- The tables ------------------------------------------------------------------------------ */

static void sql(struct kit *k, const char *text)
{
    char path[100];

    snprintf(path, sizeof path, "%s/state-1.db", k->dir);
    kit_sql(path, text);
}

static void note_line(void *data, const char *line)
{
    buf_printf(data, "%s\n", line);
}

static void damage_is_found(void **state)
{
    static const char *const cases[][3] = {
        {"UPDATE fleet SET name = 'web2'", "hashes", "UPDATE fleet SET name = 'web1'"},
        {"UPDATE fleet SET kind = 3", "hashes", "UPDATE fleet SET kind = 1"},
        {"UPDATE fleet SET kind = 2", "row of a", "UPDATE fleet SET kind = 1"},
        {"UPDATE fleet SET id = 3", "is a member, too", "UPDATE fleet SET id = 4"},
        {"UPDATE fleet SET id = 5", "the next id is 5", "UPDATE fleet SET id = 4"},
        {"UPDATE invitation SET kind = 0", "hashes", "UPDATE invitation SET kind = 1"},
        {"UPDATE invitation SET kind = 4", "unknown kind", "UPDATE invitation SET kind = 1"},
    };
    struct kit *k = *state;

    first_reader(k);
    kit_close(k);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buf said = {0};

        sql(k, cases[i][0]);
        assert_int_equal(store_check(k->dir, note_line, &said, NULL), QE_CORRUPT);
        assert_non_null(strstr(buf_cstr(&said), cases[i][1]));
        assert_int_equal(kit_open(k), QE_CORRUPT);
        sql(k, cases[i][2]);
        buf_fini(&said);
    }
    assert_int_equal(kit_open(k), 0);
}

static void a_cluster_from_a_copy_has_no_readers(void **state)
{
    struct kit *k = *state, other = {0};
    char path[80];
    const struct store_initial initial = {.members = &member, .n_members = 1, .from = path};

    first_reader(k);
    kit_copy_out(k, path);
    kit_make_dir(&other);
    assert_int_equal(store_create(other.dir, &initial, NULL), 0);
    assert_int_equal(kit_open(&other), 0);
    assert_int_equal(kit_glance(&other).n_readers, 0);
    kit_check(&other);
    kit_fini(&other);
}

static void there_is_a_limit(void **state)
{
    enum { BATCH = 500 };
    static uint8_t bytes[BATCH][2 * STORE_KEY_SIZE];
    static struct store_op ops[BATCH];
    static struct store_command cmds[BATCH];
    struct kit *k = *state;

    assert_int_equal(invite(k, 1, READER, STORE_FLEET_MAX), 0);
    for (uint32_t key = 0; key < STORE_FLEET_MAX; key += BATCH) {
        k->acked = k->seq;
        for (uint32_t i = 0; i < BATCH; i++) {
            ops[i] = adding(bytes[i], key + i, 1);
            cmds[i] = kit_command(k, &ops[i], 1);
        }
        assert_int_equal(kit_apply(k, cmds, BATCH), 0);
        assert_int_equal(k->res.err, 0);
    }
    assert_int_equal(invite(k, 1, READER, 1), 0);
    assert_int_equal(add(k, STORE_FLEET_MAX, 1), QE_NOSPC);
    assert_int_equal(add(k, 0, 1), 0);
    assert_int_equal(remove_reader(k, FIRST), 0);
    assert_int_equal(add(k, STORE_FLEET_MAX, 1), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, kit_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(below_level_5_there_are_no_readers, setup_at_4,
                                        kit_teardown),
        TEST(a_reader_comes_with_an_invitation_for_readers),
        TEST(malformed_requests_are_refused),
        TEST(root_removes_a_reader),
        TEST(the_locks_of_a_removed_reader_stay_until_it_lapses),
        TEST(a_new_session_waits_until_the_locks_of_the_older_one_are_over),
        TEST(the_sink_hears_of_each_id_once),
        TEST(a_reader_that_only_reads_gets_no_session),
        TEST(each_kind_of_operation_is_decided),
        TEST(staged_parts_give_no_more_rights),
        TEST(a_foreign_session_is_not_touched),
        TEST(an_id_that_is_not_given_out_has_a_members_rights_until_it_is),
        cmocka_unit_test(a_session_is_added_to_an_encoded_command),
        TEST(damage_is_found),
        TEST(a_cluster_from_a_copy_has_no_readers),
        TEST(there_is_a_limit),
    };

    return cmocka_run_group_tests_name("fleet", tests, NULL, NULL);
}
