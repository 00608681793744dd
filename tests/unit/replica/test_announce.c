/* The limits and races of an announcement with an access token. The store is real. The clock, the
 * member and the connection are fakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "replica/tokens/server.h"
#include "store/base/clock.h"
#include "store/base/units.h"
#include "tests/unit/store/kit.h"

static struct kit kit;
static struct token_server server;
static struct active_token token;
static struct connection connection;
static struct token_server_request *answered;
static Qfp__Put wish;
static uint8_t id[STORE_KEY_SIZE], value[TOKEN_VALUE_MAX + 1];
static char reply[200];
static int64_t now_ns;
static uint64_t top, tokens;
static size_t n_uncounted, n_renewals;
static void (*before_commit)(void);
/* What the listings pretend to find, since so many are slow to make. */
static size_t n_leases, n_directories, name_len;

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"
static void answer(struct replica_request *req, int err)
{
    answered = req->data;
    answered->err = err;
}

void __wrap_replica_barrier(struct replica *r, struct replica_request *req)
{
    answer(req, 0);
}

void __wrap_replica_lease_renew(struct replica *r, struct replica_request *req, uint64_t lease)
{
    n_renewals++;
    answer(req, 0);
}

int __wrap_replica_accepts(struct replica *r, const struct store_op *op)
{
    return 0;
}

bool __wrap_replica_tokens_may_add(struct replica *r, int64_t bytes)
{
    return true;
}

uint64_t __wrap_replica_new_ino(struct replica *r, enum store_kind kind)
{
    return kit_ino(&kit, kind);
}

void __wrap_replica_submit(struct replica *r, struct replica_request *req,
                           const struct store_command *cmd)
{
    struct store_command stamped;

    if (before_commit && cmd->ops->kind != STORE_OP_LEASE) {
        before_commit();
        before_commit = NULL;
    }
    stamped = kit_command(&kit, cmd->ops, cmd->n_ops);
    stamped.conditions = cmd->conditions;
    stamped.n_conditions = cmd->n_conditions;
    assert_int_equal(kit_apply(&kit, &stamped, 1), 0);
    answer(req, kit.res.err);
}

size_t *__wrap_tell_directories(struct token_server *ts, const char *name)
{
    return &n_uncounted;
}

int __real_store_leases(struct store_reader *r, const char *after, store_lease_cb cb, void *data);
int __wrap_store_leases(struct store_reader *r, const char *after, store_lease_cb cb, void *data)
{
    struct store_lease lease = {0};

    snprintf(lease.name, sizeof lease.name, "%s", after);
    for (size_t i = 0; i < n_leases; i++)
        if (!cb(data, &lease))
            return 0;
    return __real_store_leases(r, after, cb, data);
}

/* `top` has a file, and one directory that has all the others. */
int __wrap_store_list(struct store_reader *r, int64_t at, uint64_t dir, const void *after,
                      size_t after_len, store_dirent_cb cb, void *data)
{
    const uint64_t middle = 400000 + STORE_DIR, leaf = middle + 4;

    if (dir == top && cb(data, "f", 1, 400000 + STORE_FILE))
        cb(data, "m", 1, middle);
    for (size_t i = 1; dir == middle && i < n_directories; i++)
        if (!cb(data, value, name_len, leaf))
            break;
    return 0;
}

void __wrap_connection_send(struct token_server *ts, struct connection *conn, const Qfp__Answer *a)
{
    snprintf(reply, sizeof reply, "done");
}

void __wrap_connection_refuse(struct token_server *ts, struct connection *conn,
                              Qfp__Refusal__Cause cause, const char *text)
{
    snprintf(reply, sizeof reply, "%s", text);
}

static int64_t read_clock(void *data)
{
    return now_ns;
}
#pragma GCC diagnostic pop

static const char *announce_after(int64_t ns)
{
    Qfp__Call call = QFP__CALL__INIT;
    uint8_t packed[2 * TOKEN_VALUE_MAX];

    call.kind_case = QFP__CALL__KIND_PUT;
    call.put = &wish;
    now_ns += ns;
    *reply = 0;
    put_begin(&server, &connection,
              qfp__call__unpack(NULL, qfp__call__pack(&call, packed), packed));
    for (int steps = 0; answered; steps++) {
        struct token_server_request *req = answered;

        assert_true(steps < 100);
        answered = NULL;
        req->done(req);
    }
    return reply;
}

static const char *announce(void)
{
    return announce_after(SECOND);
}

static uint64_t file(void)
{
    return kit_lookup(&kit, STORE_HEAD, top, "f");
}

static void change_token(void)
{
    assert_int_equal(kit_put(&kit, tokens, "ci", "changed"), 0);
}

static void move_top(void)
{
    assert_int_equal(kit_rename(&kit, STORE_ROOT_INO, "s", STORE_ROOT_INO, "outside", 0), 0);
}

static int setup(void **state)
{
    static const struct clock_source fake = {read_clock, read_clock, NULL};
    static struct token_rule rule = {TOKEN_WRITE, "s"};

    (void)state;
    kit = (struct kit){0};
    kit_init(&kit);
    kit.uid = 0;
    assert_int_equal(kit_mkdir(&kit, STORE_ROOT_INO, "s"), 0);
    top = kit.res.ino;
    assert_int_equal(kit_mkdir(&kit, STORE_ROOT_INO, STORE_PARTS), 0);
    tokens = kit.res.ino;
    assert_int_equal(kit_put(&kit, tokens, "ci", ""), 0);
    token = (struct active_token){
        .name = "ci", .mod_rev = kit.res.rev, .rules = {.n = 1, .list = &rule}};
    connection = (struct connection){.token = &token};
    server.views.reader = kit.r;
    qfp__put__init(&wish);
    wish.path = "s/f";
    wish.ttl_ms = TOKEN_TTL_MIN_MS;
    wish.id = (ProtobufCBinaryData){sizeof id, id};
    wish.value = (ProtobufCBinaryData){1, value};
    *value = 'a';
    n_uncounted = n_renewals = n_leases = n_directories = 0;
    clock_set(&fake);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    clock_set(NULL);
    kit_fini(&kit);
    return 0;
}

static void each_limit_of_a_request_is_exact(void **state)
{
    static const struct {
        int64_t pause_ms, ttl_ms;
        size_t depth, size, id_size;
        int err;
    } rows[] = {
        {900, 3000, 32, 4096, sizeof id, 0},
        {899, 3000, 32, 4096, sizeof id, QE_BUSY},
        {900, 2999, 32, 4096, sizeof id, QE_INVAL},
        {900, 3000, 33, 4096, sizeof id, QE_NAMETOOLONG},
        {900, 3000, 32, 4097, sizeof id, QE_FBIG},
        {900, 3000, 32, 4096, sizeof id - 1, QE_INVAL},
        {900, 86400000, 32, 0, sizeof id, 0},
        {900, 86400001, 32, 0, sizeof id, QE_INVAL},
        {0, 0, 32, 0, sizeof id, 0},
    };
    static char path[80];

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        for (size_t at = 0; at < sizeof path; at++)
            path[at] = at % 2 ? '/' : 's';
        path[2 * rows[i].depth - 1] = 0;
        wish.path = path;
        wish.ttl_ms = rows[i].ttl_ms;
        wish.value.len = rows[i].size;
        wish.id.len = rows[i].id_size;
        assert_string_equal(announce_after(rows[i].pause_ms * MS),
                            rows[i].err ? qfs_strerror(rows[i].err) : "done");
    }
}

static void a_token_has_two_thousand_announcements_and_still_renews_them(void **state)
{
    const struct store_op other = {.kind = STORE_OP_LEASE,
                                   .flags = STORE_LEASE_GRANT,
                                   .name = B("line-z"),
                                   .rev = STORE_LEASE_TTL_MIN};

    (void)state;
    assert_int_equal(kit_op(&kit, &other), 0);
    n_leases = 1999;
    assert_string_equal(announce(), "done");
    assert_string_equal(announce(), "done");
    assert_int_equal(n_renewals, 2);
    id[0]++;
    assert_non_null(strstr(announce(), "2,000 announcements"));
}

static void directories_are_limited_by_their_number_and_their_paths(void **state)
{
    (void)state;
    wish.path = "s/d/f";
    n_uncounted = 63;
    n_directories = 10001;
    name_len = 1;
    assert_non_null(strstr(announce(), "10,000 directories"));
    n_directories = 10000;
    name_len = 206;
    assert_non_null(strstr(announce(), "10,000 directories"));
    name_len = 205;
    assert_string_equal(announce(), "done");
    assert_int_equal(n_uncounted, 0);
}

static void a_token_that_changes_meanwhile_writes_nothing(void **state)
{
    (void)state;
    before_commit = change_token;
    assert_string_equal(announce(), qfs_strerror(QE_AGAIN));
    assert_int_equal(file(), 0);
}

static void a_rename_meanwhile_leads_no_file_outside(void **state)
{
    (void)state;
    before_commit = move_top;
    assert_string_equal(announce(), "done");
    assert_int_equal(file(), 0);
}

static void only_a_first_request_replaces_the_file_of_another_announcer(void **state)
{
    (void)state;
    assert_string_equal(announce(), "done");
    *value = 'b';
    assert_string_equal(announce(), "done");
    id[0]++;
    *value = 'c';
    assert_string_equal(announce(), "done");
    kit_assert_content(&kit, STORE_HEAD, file(), "b");
    wish.is_first = true;
    assert_string_equal(announce(), "done");
    kit_assert_content(&kit, STORE_HEAD, file(), "c");
}

static void no_lease_is_granted_in_vain_and_none_of_a_user_is_used(void **state)
{
    int64_t before;

    (void)state;
    assert_int_equal(kit_put(&kit, top, "plain", ""), 0);
    before = kit.res.rev;
    wish.path = "s";
    assert_string_equal(announce(), qfs_strerror(QE_EXIST));
    wish.path = "s/plain/f";
    assert_string_equal(announce(), qfs_strerror(QE_NOTDIR));
    assert_int_equal(kit_glance(&kit).rev, before);
    wish.path = "s/f";
    kit.uid = 7; /* so the lease is this user's */
    assert_string_equal(announce(), qfs_strerror(QE_PERM));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(each_limit_of_a_request_is_exact),
        TEST(a_token_has_two_thousand_announcements_and_still_renews_them),
        TEST(directories_are_limited_by_their_number_and_their_paths),
        TEST(a_token_that_changes_meanwhile_writes_nothing),
        TEST(a_rename_meanwhile_leads_no_file_outside),
        TEST(only_a_first_request_replaces_the_file_of_another_announcer),
        TEST(no_lease_is_granted_in_vain_and_none_of_a_user_is_used),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
