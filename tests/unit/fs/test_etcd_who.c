/* Who a client of etcd's API is, for how long, and which leases it may use. The store is real. The
 * clock and the member are fakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/etcd/who/permit.h"
#include "fs/etcd/who/who_parts.h"
#include "store/base/units.h"
#include "tests/unit/store/kit.h"

#define HASH "$6$salt$0123456789012345678901234567890123456789012"
#define ANN "ann:7:8,9:" HASH

static struct kit kit;
static struct api_server server;
static struct caller connection;
static struct buf token;
static int64_t now_ns;
static bool is_signer_trusted;
static uint64_t unapplied_key; /* of a change that this member lacks */
static int n_reviews;

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"
int64_t __wrap_api_loop_now(const struct api_loop *loop)
{
    return now_ns;
}

int64_t __wrap_replica_time_ns(struct replica *r)
{
    return now_ns;
}

void __wrap_replica_glance(struct replica *r, struct store_glance *out)
{
    *out = kit_glance(&kit);
}

int __wrap_replica_sign(struct replica *r, struct store_bytes text, uint8_t *out)
{
    memset(out, 1, REPLICA_SIGNATURE_SIZE);
    return 0;
}

bool __wrap_replica_trusts(struct replica *r, struct store_reader *reader, struct store_bytes text,
                           const uint8_t *signature)
{
    return is_signer_trusted;
}

bool __wrap_replica_barrier_needed(struct replica *r)
{
    return true;
}

bool __wrap_replica_is_reader(struct replica *r)
{
    return false;
}

uint64_t __wrap_replica_reached(struct replica *r)
{
    return kit.index;
}

int __wrap_replica_writable(struct replica *r)
{
    return 0;
}

bool __wrap_replica_fresh_for(struct replica *r, uint64_t reached, const uint64_t *keys, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (keys[i] == unapplied_key)
            return false;
    return true;
}

static void count_review(struct api_wire *wire)
{
    n_reviews++;
}
#pragma GCC diagnostic pop

static void tell_server(int err)
{
    assert_int_equal(err, 0);
    who_changed(server.who, kit.changes, kit.n_changes, kit_glance(&kit).rev);
    who_look(&server);
}

static uint64_t ino_of(enum rules_name file)
{
    return kit_lookup(&kit, STORE_HEAD, STORE_ROOT_INO, rules_names[file]);
}

static void set_rights(uint64_t ino, uint32_t uid, uint32_t mode)
{
    const struct store_op op = {.kind = STORE_OP_SETATTR,
                                .ino = ino,
                                .valid = STORE_ATTR_UID | STORE_ATTR_MODE,
                                .uid = uid,
                                .mode = mode};

    tell_server(kit_op(&kit, &op));
}

static void write_rules(enum rules_name file, const char *text)
{
    assert_int_equal(kit_put(&kit, STORE_ROOT_INO, "next", text), 0);
    set_rights(kit.res.ino, 0, 0600);
    tell_server(kit_rename(&kit, STORE_ROOT_INO, "next", STORE_ROOT_INO, rules_names[file], 0));
}

static struct user *ann(void)
{
    return users_find(&server.who->rules.users, "ann");
}

static void log_in(void)
{
    buf_clear(&token);
    assert_int_equal(token_make(&server, ann(), &token), 0);
}

static int call_with(const char *text)
{
    struct identity *client = NULL;
    const int err = who_calls(&server, &connection, text, &client);

    identity_unref(client);
    return err;
}

static int call(void)
{
    return call_with(buf_cstr(&token));
}

static int setup(void **state)
{
    (void)state;
    kit = (struct kit){0};
    kit_init(&kit);
    kit.uid = 0;
    server = (struct api_server){
        .reader = kit.r, .review_calls = count_review, .who = calloc(1, sizeof(struct who))};
    connection = (struct caller){.lacks = "it has no socket"};
    now_ns = kit.time_ns;
    is_signer_trusted = true;
    unapplied_key = 0;
    set_rights(STORE_ROOT_INO, 0, 0755);
    write_rules(RULES_USERS, ANN);
    log_in();
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    who_leaves(&connection);
    who_close(server.who);
    buf_fini(&token);
    kit_fini(&kit);
    return 0;
}

static void a_token_ends_an_hour_after_its_login_or_its_last_use(void **state)
{
    (void)state;
    now_ns += 3600 * SECOND;
    assert_int_equal(call(), AUTH_BAD_TOKEN);
    log_in();
    now_ns += 3599 * SECOND;
    for (int hour = 0; hour < 3; hour++) {
        assert_int_equal(call(), 0);
        now_ns += 3600 * SECOND;
    }
    now_ns += SECOND;
    assert_int_equal(call(), AUTH_BAD_TOKEN);
}

static void a_token_needs_its_cluster_and_a_trusted_signer(void **state)
{
    (void)state;
    is_signer_trusted = false;
    assert_int_equal(call(), AUTH_BAD_TOKEN);
    is_signer_trusted = true;
    server.cluster++;
    assert_int_equal(call(), AUTH_BAD_TOKEN);
    server.cluster--;
    assert_int_equal(call(), 0);
    assert_int_equal(call_with("another"), AUTH_BAD_TOKEN);
    assert_false(who_knows(&server, &connection, "another"));
    write_rules(RULES_USERS, "ann:7:8:*");
    log_in();
    assert_int_equal(call(), AUTH_BAD_TOKEN);
}

static void each_change_of_a_user_ends_its_token_on_an_open_connection(void **state)
{
    static const char *const lines[] = {
        ("ann:6:8,9:" HASH),
        ("ann:7:8,10:" HASH),
        ("ann:7:8:" HASH),
        (ANN "x"),
        "ann:7:8,9:*",
        (ANN "\n" ANN),
        "",
    };

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        write_rules(RULES_USERS, ANN);
        assert_int_equal(call(), 0);
        n_reviews = 0;
        write_rules(RULES_USERS, lines[i]);
        assert_int_equal(n_reviews, 1);
        assert_int_equal(who_still_counts(&server, connection.by_token), AUTH_BAD_TOKEN);
        assert_int_equal(call(), AUTH_BAD_TOKEN);
    }
}

static void so_does_enabling_authentication_or_a_change_from_a_uid_to_roles(void **state)
{
    (void)state;
    assert_int_equal(call(), 0);
    write_rules(RULES_SWITCH, "");
    assert_int_equal(call(), AUTH_BAD_TOKEN);
    write_rules(RULES_USERS, "ann:0:0:" HASH);
    log_in();
    assert_int_equal(call(), 0);
    write_rules(RULES_USERS, "ann::app:" HASH);
    assert_int_equal(call(), AUTH_BAD_TOKEN);
}

static void users_count_only_while_no_other_user_can_read_or_change_them(void **state)
{
    const struct {
        uint32_t mode, root_uid, root_mode;
        bool counts;
    } rows[] = {
        {0640, 0, 0755},
        {0620, 0, 0755},
        {0604, 0, 0755},
        {0602, 0, 0755},
        {0600, 0, 0775},
        {0600, 0, 0757},
        {0600, 0, 01777, true},
        {0600, geteuid() + 1, 01777},
        {0600, geteuid(), 0755, true},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (server.who->rules.files[RULES_USERS].attr.mode != (S_IFREG | rows[i].mode))
            set_rights(ino_of(RULES_USERS), 0, rows[i].mode);
        set_rights(STORE_ROOT_INO, rows[i].root_uid, rows[i].root_mode);
        assert_int_equal(call(), rows[i].counts ? 0 : AUTH_BAD_TOKEN);
    }
}

static void a_rename_and_a_fetched_database_change_the_users_too(void **state)
{
    const char *name = rules_names[RULES_USERS];

    (void)state;
    tell_server(kit_rename(&kit, STORE_ROOT_INO, name, STORE_ROOT_INO, "away", 0));
    assert_int_equal(call(), AUTH_NO_NAME);
    assert_int_equal(kit_rename(&kit, STORE_ROOT_INO, "away", STORE_ROOT_INO, name, 0), 0);
    who_changed(server.who, NULL, 0, kit_glance(&kit).rev);
    assert_int_equal(call(), 0);
}

static void a_call_waits_for_changes_of_the_rules_that_its_member_lacks(void **state)
{
    (void)state;
    assert_false(who_needs_barrier(&server, &connection, "token"));
    unapplied_key = ino_of(RULES_USERS);
    assert_true(who_needs_barrier(&server, &connection, "token"));
    assert_false(who_needs_barrier(&server, &connection, ""));
    write_rules(RULES_SWITCH, "");
    for (size_t i = 0; i < RULES_N; i++) {
        unapplied_key = store_name_hash(STORE_ROOT_INO, rules_names[i], strlen(rules_names[i]));
        assert_true(who_needs_barrier(&server, &connection, ""));
    }
}

static void so_does_that_of_a_local_client_whose_uid_has_a_user(void **state)
{
    struct caller local = {.by_socket = identity_new(server.who, 77, 77, NULL, 0)};

    (void)state;
    local.by_socket->is_local = true;
    unapplied_key = store_name_hash(STORE_ROOT_INO, ".etcd-roles", strlen(".etcd-roles"));
    write_rules(RULES_USERS, "uid=78::app:*");
    assert_false(who_needs_barrier(&server, &local, ""));
    write_rules(RULES_USERS, "uid=77:::*");
    assert_true(who_needs_barrier(&server, &local, ""));
    assert_false(who_knows(&server, &local, ""));
    write_rules(RULES_USERS, "uid=77::app:*");
    assert_true(who_needs_barrier(&server, &local, ""));
    assert_true(who_knows(&server, &local, "")); /* so its keepalives do not wait */
    who_leaves(&local);
}

static struct identity *client_with_role(void)
{
    write_rules(RULES_USERS, "ann::app:" HASH);
    write_rules(RULES_ROLES, "app read a");
    write_rules(RULES_SWITCH, "");
    log_in();
    assert_int_equal(call(), 0);
    return connection.by_token;
}

static void a_client_loses_its_rights_with_its_roles(void **state)
{
    const struct store_range own = {.key = B("a")}, other = {.key = B("b")};
    struct identity *client = client_with_role();

    (void)state;
    write_rules(RULES_USERS, "ann::app,root:" HASH);
    assert_true(permit_read(&server, client, &other));
    write_rules(RULES_USERS, "ann::app,rooted:" HASH);
    assert_false(permit_read(&server, client, &other));
    assert_true(permit_read(&server, client, &own));
    tell_server(kit_unlink(&kit, STORE_ROOT_INO, rules_names[RULES_SWITCH]));
    assert_int_equal(who_still_counts(&server, client), AUTH_SWITCHED);
    write_rules(RULES_USERS, "");
    assert_false(permit_read(&server, client, &own));
}

/* Whether the keys of the request's lease have to be checked. They then count as allowed. */
static bool checks_lease(struct identity *client, const ProtobufCMessage *request)
{
    struct permit permit;
    bool checks;

    assert_int_equal(permit_request(&server, client, request, &permit), 0);
    checks = permit_has_leases(&permit);
    permit_remember(&server, client, &permit);
    permit_fini(&permit);
    return checks;
}

static void a_check_of_a_lease_lasts_a_minute_or_until_the_roles_change(void **state)
{
    Etcdserverpb__LeaseKeepAliveRequest renewal = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveRequest listing = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    struct identity *client = client_with_role();
    struct permit outdated;

    (void)state;
    renewal.id = listing.id = 1;
    listing.keys = true;
    assert_true(checks_lease(client, &listing.base));
    assert_true(checks_lease(client, &renewal.base));
    now_ns += 60 * SECOND - 1;
    assert_false(checks_lease(client, &renewal.base));
    now_ns++;
    assert_true(checks_lease(client, &renewal.base));
    renewal.id += 1 << 20; /* it has the same place in the cache */
    assert_int_equal(permit_request(&server, client, &renewal.base, &outdated), 0);
    assert_true(checks_lease(client, &renewal.base));
    write_rules(RULES_ROLES, "app read b");
    permit_remember(&server, client, &outdated);
    permit_fini(&outdated);
    assert_true(checks_lease(client, &renewal.base));
}

static void a_mistyped_id_is_not_taken_for_that_of_root(void **state)
{
    static const char *const ids[] = {"4294967296:8", "0x7:8", "-0:8", "7:4294967296",
                                      "7:staff",      "7:0x8", "7:",   "7:8,"};

    (void)state;
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
        struct identity *client = NULL;
        char line[40];

        snprintf(line, sizeof line, "ann:%s:*", ids[i]);
        write_rules(RULES_USERS, line);
        if (ann() || identity_of_setting(server.who, ids[i], &client) != QE_NOENT)
            fail_msg("\"%s\" is accepted", ids[i]);
    }
}

static void the_ranges_of_roles_add_up_and_a_bad_line_grants_nothing(void **state)
{
    static const struct {
        const char *roles, *key, *end;
        bool allows;
    } rows[] = {
        {"app read m z\nweb read a m", "a", "z", true},
        {"app read a z\nweb read b c", "y", "", true},
        {"app read a %00\nweb read b c", "y", "", true},
        {"app read a c\nweb read b %00", "a", "z", true},
        {"app read a c\nweb read d z", "a", "z"},
        {"app read a m\nweb write m z", "a", "z"},
        {"app read a c", "c", ""},
        {"app read b c", "a", "c"},
        {"app\napps read a z", "b", ""},
        {"app read a z more", "b", ""},
        {"app reads a z", "b", ""},
        {"app read a z%", "a", ""},
    };
    struct identity *client = client_with_role();

    (void)state;
    write_rules(RULES_USERS, "ann::app,web:" HASH);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct store_range range = {kit_str(rows[i].key), kit_str(rows[i].end)};

        write_rules(RULES_ROLES, rows[i].roles);
        if (permit_read(&server, client, &range) != rows[i].allows)
            fail_msg("wrong answer with \"%s\"", rows[i].roles);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_token_ends_an_hour_after_its_login_or_its_last_use),
        TEST(a_token_needs_its_cluster_and_a_trusted_signer),
        TEST(each_change_of_a_user_ends_its_token_on_an_open_connection),
        TEST(so_does_enabling_authentication_or_a_change_from_a_uid_to_roles),
        TEST(users_count_only_while_no_other_user_can_read_or_change_them),
        TEST(a_rename_and_a_fetched_database_change_the_users_too),
        TEST(a_call_waits_for_changes_of_the_rules_that_its_member_lacks),
        TEST(so_does_that_of_a_local_client_whose_uid_has_a_user),
        TEST(a_client_loses_its_rights_with_its_roles),
        TEST(a_check_of_a_lease_lasts_a_minute_or_until_the_roles_change),
        TEST(a_mistyped_id_is_not_taken_for_that_of_root),
        TEST(the_ranges_of_roles_add_up_and_a_bad_line_grants_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
