/* Until when a member accepts an access token and its earlier secrets. The store is real. The clock
 * and the connection are fakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>
#include <unistd.h>

#include "replica/member.h"
#include "replica/tokens/server.h"
#include "store/base/clock.h"
#include "store/base/hex.h"
#include "store/base/units.h"
#include "tests/unit/store/kit.h"

static const int64_t GRACE_END_S = 2208988800; /* 2040-01-01 */
static const int64_t EXPIRY_S = 2209075200;    /* a day later */

enum secret { CURRENT, PREVIOUS, UNKNOWN, SECRETS };

static struct kit kit;
static struct replica member;
static struct token_server server;
static uint64_t directory;
static EVP_PKEY *keys[SECRETS], *shown_key;
static int64_t now_ns;
static int64_t told_expiry_s;
static bool is_fresh;

static int64_t read_clock(void *data)
{
    (void)data;
    return now_ns;
}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"

EVP_PKEY *__wrap_tls_peer_key(const struct tls *t)
{
    return shown_key;
}

void __real_store_glance(struct store *s, struct store_glance *out);
void __wrap_store_glance(struct store *s, struct store_glance *out)
{
    __real_store_glance(s, out);
    out->closed = true; /* access tokens need TLS */
}

int __wrap_replica_members_line(struct replica *r, struct buf *out)
{
    return buf_printf(out, "members");
}

void __wrap_tell_used(struct token_server *ts, const char *name)
{
}

void __wrap_connection_send(struct token_server *ts, struct connection *conn,
                            const Qfp__Answer *answer)
{
    if (answer->kind_case == QFP__ANSWER__KIND_WELCOME)
        told_expiry_s = answer->welcome->until_s;
}

void __wrap_connection_end(struct token_server *ts, struct connection *conn)
{
    conn->stage = CONNECTION_GONE;
    active_token_leave(ts, conn);
}

bool __wrap_replica_fresh(struct replica *r)
{
    return is_fresh;
}

void __wrap_replica_barrier(struct replica *r, struct replica_request *req)
{
}

void __wrap_connection_refuse(struct token_server *ts, struct connection *conn,
                              Qfp__Refusal__Cause cause, const char *text)
{
    conn->is_refused = true;
}

#pragma GCC diagnostic pop

static void hash_of(enum secret secret, char out[HEX_SIZE(STORE_KEY_SIZE)])
{
    uint8_t print[STORE_KEY_SIZE], hash[STORE_KEY_SIZE];

    assert_int_equal(keys_print(keys[secret], print), 0);
    assert_int_equal(token_key_of("ci", print, hash), 0);
    hex_put(hash, sizeof hash, out);
}

static void write_token(const char *expiry)
{
    char current[HEX_SIZE(STORE_KEY_SIZE)], previous[sizeof current], text[400];

    hash_of(CURRENT, current);
    hash_of(PREVIOUS, previous);
    snprintf(text, sizeof text, "key %s\n#!previous 2040-01-01 %s\nread app\n%s\n", current,
             previous, expiry);
    assert_int_equal(kit_put(&kit, directory, "ci", text), 0);
    server.rev = kit_glance(&kit).rev;
}

static int setup(void **state)
{
    static const struct clock_source fake = {read_clock, read_clock, NULL};

    (void)state;
    for (int i = 0; i < SECRETS; i++)
        keys[i] = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    kit_init(&kit);
    kit.uid = 0;
    assert_int_equal(kit_mkdir(&kit, STORE_ROOT_INO, STORE_PARTS), 0);
    directory = kit.res.ino;
    member.store = kit.s;
    server = (struct token_server){
        .r = &member, .lock = PTHREAD_MUTEX_INITIALIZER, .views.reader = kit.r};
    write_token("until 2040-01-02");
    now_ns = GRACE_END_S * SECOND - 1;
    is_fresh = true;
    clock_set(&fake);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    clock_set(NULL);
    kit_fini(&kit);
    for (int i = 0; i < SECRETS; i++)
        EVP_PKEY_free(keys[i]);
    return 0;
}

static void say_hello(enum secret secret, struct connection *out)
{
    Qfp__Hello hello = QFP__HELLO__INIT;
    Qfp__Call call = QFP__CALL__INIT;
    uint8_t packed[100];

    hello.name = "ci";
    call.kind_case = QFP__CALL__KIND_HELLO;
    call.hello = &hello;
    *out = (struct connection){.stage = CONNECTION_WAITS};
    out->hello = qfp__call__unpack(NULL, qfp__call__pack(&call, packed), packed);
    shown_key = keys[secret];
    server.n_strangers++;
}

static void connect_with(enum secret secret, struct connection *out)
{
    say_hello(secret, out);
    active_token_welcome(&server, out);
    assert_int_equal(out->is_refused, out->stage != CONNECTION_SERVED);
}

static bool accepts(enum secret secret)
{
    struct connection connection;

    connect_with(secret, &connection);
    active_token_leave(&server, &connection);
    return !connection.is_refused;
}

static bool may_stay(const struct connection *connection)
{
    assert_int_equal(active_tokens_check(&server, kit_glance(&kit).rev), 0);
    return connection->token && !connection->token->is_void;
}

static void a_token_is_refused_from_its_expiry_on(void **state)
{
    (void)state;
    now_ns = EXPIRY_S * SECOND - 1;
    assert_true(accepts(CURRENT));
    now_ns++;
    assert_false(accepts(CURRENT));
    write_token("");
    assert_true(accepts(CURRENT));
}

static void an_earlier_secret_is_refused_after_its_grace_period(void **state)
{
    (void)state;
    assert_true(accepts(PREVIOUS));
    assert_false(accepts(UNKNOWN));
    now_ns++;
    assert_false(accepts(PREVIOUS));
    assert_true(accepts(CURRENT));
}

static void no_grace_period_outlasts_the_token(void **state)
{
    (void)state;
    write_token("until 2039-12-31T23:59:59Z");
    assert_false(accepts(PREVIOUS));
}

static void an_open_connection_ends_at_the_expiry(void **state)
{
    struct connection connection;

    (void)state;
    connect_with(CURRENT, &connection);
    now_ns = EXPIRY_S * SECOND - 1;
    assert_true(may_stay(&connection));
    now_ns++;
    assert_false(may_stay(&connection));
    active_token_leave(&server, &connection);
}

static void an_open_connection_ends_when_its_token_changes(void **state)
{
    struct connection connection;

    (void)state;
    connect_with(CURRENT, &connection);
    active_tokens_doubt(&server, NULL);
    assert_true(may_stay(&connection));
    write_token("until 2039-01-01");
    active_tokens_doubt(&server, NULL);
    assert_false(may_stay(&connection));
    active_token_leave(&server, &connection);
}

static void the_earliest_expiry_counts_and_is_told(void **state)
{
    (void)state;
    write_token("until 2041-01-01\nuntil 2040-01-02\nuntil 2042-01-01");
    assert_true(accepts(CURRENT));
    assert_int_equal(told_expiry_s, EXPIRY_S);
    assert_true(accepts(PREVIOUS));
    assert_int_equal(told_expiry_s, GRACE_END_S);
}

static void a_token_with_a_bad_line_grants_nothing(void **state)
{
    static const char *const lines[] = {
        "until",
        "until 2041-01-01x",
        "until 2041-01-01T00:00:00Zx",
        "until 1970-01-01",
        "untl 2041-01-01",
        "since",
        "since 1x",
        "read /",
        "read a/../b",
        "read .etcd-users",
        "backup app",
        "#!proof 1",
        "#!previous 2041-01-01",
    };

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        write_token(lines[i]);
        if (accepts(CURRENT))
            fail_msg("\"%s\" is accepted", lines[i]);
    }
}

static struct connection follower;

static bool outlasts_round(void)
{
    server.connections = &follower;
    server.n_connections = 1;
    token_server_round(&server);
    return follower.stage == CONNECTION_SERVED;
}

static void start_follower(enum secret secret)
{
    server.rev = kit_glance(&kit).rev;
    connect_with(secret, &follower);
    follower.heard_ns = now_ns;
    assert_true(outlasts_round());
}

static void a_connection_ends_with_its_grace_period_or_after_a_silent_hour(void **state)
{
    (void)state;
    start_follower(PREVIOUS);
    now_ns++;
    assert_false(outlasts_round());
    start_follower(CURRENT);
    now_ns += 3600 * SECOND;
    assert_true(outlasts_round());
    now_ns++;
    assert_false(outlasts_round());
}

static void a_connection_ends_if_its_member_cannot_learn_of_revocations(void **state)
{
    (void)state;
    start_follower(CURRENT);
    is_fresh = false;
    now_ns += 2 * SECOND;
    assert_true(outlasts_round());
    server.barrier.err = QE_TIMEDOUT;
    server.barrier.done(&server.barrier);
    assert_int_equal(follower.stage, CONNECTION_GONE);
}

static void set_rights(uint64_t ino, uint32_t uid, uint32_t mode)
{
    const struct store_op op = {.kind = STORE_OP_SETATTR,
                                .ino = ino,
                                .valid = STORE_ATTR_UID | STORE_ATTR_MODE,
                                .uid = uid,
                                .mode = mode};

    assert_int_equal(kit_op(&kit, &op), 0);
}

static void a_token_ends_when_another_user_could_change_it(void **state)
{
    const uint64_t inodes[] = {directory, kit_lookup(&kit, STORE_HEAD, directory, "ci")};
    const struct {
        uint32_t uid, mode;
    } rows[] = {{0, 0720}, {0, 0702}, {geteuid() + 1, 0700}};

    (void)state;
    for (size_t i = 0; i < sizeof inodes / sizeof *inodes; i++) {
        for (size_t j = 0; j < sizeof rows / sizeof *rows; j++) {
            start_follower(CURRENT);
            set_rights(inodes[i], rows[j].uid, rows[j].mode);
            assert_false(outlasts_round());
            assert_false(accepts(CURRENT));
            set_rights(inodes[i], 0, 0700);
        }
    }
}

static void assert_rename_revokes(uint64_t parent, const char *name)
{
    start_follower(CURRENT);
    assert_int_equal(kit_rename(&kit, parent, name, STORE_ROOT_INO, "away", 0), 0);
    assert_false(outlasts_round());
    assert_int_equal(kit_rename(&kit, STORE_ROOT_INO, "away", parent, name, 0), 0);
}

static void a_token_ends_by_a_rename_and_by_a_compacted_removal(void **state)
{
    (void)state;
    assert_rename_revokes(directory, "ci");
    assert_rename_revokes(STORE_ROOT_INO, STORE_PARTS);
    start_follower(CURRENT);
    assert_int_equal(kit_unlink(&kit, directory, "ci"), 0);
    assert_int_equal(kit_mkdir(&kit, STORE_ROOT_INO, "later"), 0);
    assert_int_equal(kit_compact(&kit, kit_glance(&kit).rev), 0);
    assert_false(outlasts_round());
}

static void a_member_that_lags_admits_nobody_until_it_has_caught_up(void **state)
{
    (void)state;
    is_fresh = false;
    say_hello(CURRENT, &follower);
    follower.heard_ns = now_ns;
    follower.barrier = 1;
    assert_false(outlasts_round());
    assert_int_equal(follower.stage, CONNECTION_WAITS);
    server.barrier.done(&server.barrier);
    assert_true(outlasts_round());
    active_token_leave(&server, &follower);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(a_token_is_refused_from_its_expiry_on),
        TEST(an_earlier_secret_is_refused_after_its_grace_period),
        TEST(no_grace_period_outlasts_the_token),
        TEST(an_open_connection_ends_at_the_expiry),
        TEST(an_open_connection_ends_when_its_token_changes),
        TEST(the_earliest_expiry_counts_and_is_told),
        TEST(a_token_with_a_bad_line_grants_nothing),
        TEST(a_connection_ends_with_its_grace_period_or_after_a_silent_hour),
        TEST(a_connection_ends_if_its_member_cannot_learn_of_revocations),
        TEST(a_token_ends_when_another_user_could_change_it),
        TEST(a_token_ends_by_a_rename_and_by_a_compacted_removal),
        TEST(a_member_that_lags_admits_nobody_until_it_has_caught_up),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
