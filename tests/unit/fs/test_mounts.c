/* Two mounts in one process: what one of them keeps of its control tree, the other neither sees nor changes. Each test does something in
 * `one` and looks at `other`. Requests of FUSE and the store are replaced: whatever is asked for is there. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "fs/mount/control/claim.h"
#include "fs/mount/control/state.h"
#include "fs/mount/control/tree.h"
#include "fs/mount/wait/work.h"

/* ---- Fixture ------------------------------------------------------------------------------------------------------------------- */

static struct fs one, other;
static struct fs_options opt;
static struct { /* the last reply */
    int err;
    struct fuse_entry_param entry;
} reply;

int __wrap_fuse_reply_attr(fuse_req_t req, const struct stat *attr, double timeout);
int __wrap_fuse_reply_entry(fuse_req_t req, const struct fuse_entry_param *e);
int __wrap_fuse_reply_err(fuse_req_t req, int err);
void *__wrap_fuse_req_userdata(fuse_req_t req);
const struct fuse_ctx *__wrap_fuse_req_ctx(fuse_req_t req);
bool __wrap_replica_barrier_needed(struct replica *r);
void __wrap_replica_glance(struct replica *r, struct store_glance *out);
int __wrap_replica_writable(struct replica *r);
int __wrap_store_bookmark(struct store_reader *r, const char *name, struct store_bookmark *out);
int __wrap_store_getattr(struct store_reader *r, int64_t at, uint64_t ino, struct store_attr *out);
int __wrap_store_lock(struct store_reader *r, const char *name, struct store_lock *out, struct buf *value, int64_t *n_waiting);
int __wrap_store_rev_exists(struct store_reader *r, int64_t rev);
void __wrap_work_start(struct fs *fs, work_run_cb run, const struct pending_call *call);

int __wrap_store_rev_exists(struct store_reader *r, int64_t rev)
{
    (void)r, (void)rev;
    return 0;
}

int __wrap_fuse_reply_attr(fuse_req_t req, const struct stat *attr, double timeout)
{
    (void)req, (void)attr, (void)timeout;
    reply.err = 0;
    return 0;
}

int __wrap_fuse_reply_entry(fuse_req_t req, const struct fuse_entry_param *e)
{
    (void)req;
    reply.err = 0;
    reply.entry = *e;
    return 0;
}

int __wrap_fuse_reply_err(fuse_req_t req, int err)
{
    (void)req;
    reply.err = err;
    return 0;
}

/* A request is nothing but the mount that it came through. */
static fuse_req_t through(struct fs *fs)
{
    return (fuse_req_t)(void *)fs;
}

void *__wrap_fuse_req_userdata(fuse_req_t req)
{
    return req;
}

const struct fuse_ctx *__wrap_fuse_req_ctx(fuse_req_t req)
{
    static const struct fuse_ctx ctx = {.uid = 1000, .gid = 1000};

    (void)req;
    return &ctx;
}

bool __wrap_replica_barrier_needed(struct replica *r)
{
    (void)r;
    return false;
}

void __wrap_replica_glance(struct replica *r, struct store_glance *out)
{
    (void)r;
    *out = (struct store_glance){.rev = 9};
}

int __wrap_replica_writable(struct replica *r)
{
    (void)r;
    return 0;
}

int __wrap_store_bookmark(struct store_reader *r, const char *name, struct store_bookmark *out)
{
    (void)r, (void)name;
    *out = (struct store_bookmark){.rev = 3};
    return 0;
}

int __wrap_store_getattr(struct store_reader *r, int64_t at, uint64_t ino, struct store_attr *out)
{
    (void)r, (void)at;
    *out = (struct store_attr){.ino = ino, .mode = S_IFDIR | 0755};
    return 0;
}

int __wrap_store_lock(struct store_reader *r, const char *name, struct store_lock *out, struct buf *value, int64_t *n_waiting)
{
    (void)r, (void)name, (void)out, (void)value, (void)n_waiting;
    return QE_NOENT;
}

void __wrap_work_start(struct fs *fs, work_run_cb run, const struct pending_call *call)
{
    (void)fs, (void)run, (void)call;
    fail_msg("a worker is asked for something");
}

static int setup(void **state)
{
    (void)state;
    log_set_level(LOG_LEVEL_ERROR);
    one = other = (struct fs){.opt = &opt};
    return control_start(&one) || control_start(&other);
}

static int teardown(void **state)
{
    struct fs *const all[] = {&one, &other};

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        watch_close(all[i]);
        claim_close(all[i], false);
        txn_close(all[i]);
        leases_close(all[i]);
        control_end(all[i]);
    }
    return 0;
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------------- */

/* Looks a name up in the root of a view. */
static fuse_ino_t found(struct fs *fs, enum fs_view view, const char *name)
{
    control_lookup(through(fs), fs_node(view, VIEW_ROOT), name);
    assert_int_equal(reply.err, 0);
    return reply.entry.ino;
}

static bool knows(struct fs *fs, fuse_ino_t node)
{
    control_getattr(through(fs), node);
    return reply.err == 0;
}

/* ---- Success ------------------------------------------------------------------------------------------------------------------- */

/* A node that the kernel has of one mount means nothing to the other, and can be forgotten there without harm. */
static void test_nodes_are_of_one_mount(void **state)
{
    static const struct { enum fs_view view; const char *name; } names[] = {
        {FS_VIEW_WATCH, "app"}, {FS_VIEW_SINCE, "7"}, {FS_VIEW_AT, "7"}, {FS_VIEW_LOCKS, "db"}, {FS_VIEW_BOOKMARKS, "reader"}};

    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        fuse_ino_t node = found(&one, names[i].view, names[i].name);

        assert_true(knows(&one, node));
        assert_false(knows(&other, node));
        control_forget(&other, node, 1);
        assert_true(knows(&one, node));
        assert_true(found(&other, names[i].view, names[i].name) == node); /* both count from the same begin */
        control_forget(&one, node, 1);
        assert_false(knows(&one, node));
        assert_true(knows(&other, node));
    }
}

static void test_transactions_are_of_one_mount(void **state)
{
    const fuse_ino_t root = fs_node(FS_VIEW_TXN, VIEW_ROOT);

    (void)state;
    control_mkdir(through(&one), root, "t", 0700);
    assert_int_equal(reply.err, 0);
    assert_int_equal(txn_count(&one), 1);
    assert_int_equal(txn_count(&other), 0);
    control_lookup(through(&other), root, "t");
    assert_int_equal(reply.err, ENOENT);
    control_mkdir(through(&other), root, "t", 0700); /* the name is free */
    assert_int_equal(reply.err, 0);
    control_rmdir(through(&one), root, "t");
    assert_int_equal(txn_count(&one), 0);
    assert_int_equal(txn_count(&other), 1);
}

static void test_reasons_are_of_one_mount(void **state)
{
    struct buf why = {0};

    (void)state;
    control__refused(&one, 1000, "compact", "no number");
    assert_int_equal(control__read_why(&other, 1000, &why), 0);
    assert_int_equal(why.len, 0);
    assert_int_equal(control__read_why(&one, 1000, &why), 0);
    assert_string_equal(buf_cstr(&why), "compact: no number\n");
    buf_fini(&why);
}

/* What users have open is limited in each mount by itself. */
static void test_limits_are_of_one_mount(void **state)
{
    const size_t much = 400 << 20;
    struct lock_file *f = lock_file_new(&one, "db", 0, fuse_req_ctx(through(&one)));

    (void)state;
    assert_non_null(f);
    assert_int_equal(one.control->claims.n_files, 1);
    assert_int_equal(other.control->claims.n_files, 0);
    lock_file_close(f);
    assert_int_equal(control__snapshot_add(&one, 1000, much), 0);
    assert_int_equal(control__snapshot_add(&one, 1000, much), QE_NOMEM);
    assert_int_equal(control__snapshot_add(&other, 1000, much), 0);
    control__snapshot_drop(&one, 1000, much);
    assert_int_equal(other.control->open_bytes, much);
}

/* The end of one mount leaves the other as it is. */
static void test_one_mount_ends(void **state)
{
    fuse_ino_t node = found(&other, FS_VIEW_WATCH, "app");

    (void)state;
    found(&one, FS_VIEW_WATCH, "app");
    watch_close(&one);
    control_end(&one);
    assert_true(knows(&other, node));
    assert_int_equal(control_start(&one), 0);
    assert_false(knows(&one, node));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(test_##name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(nodes_are_of_one_mount), TEST(transactions_are_of_one_mount), TEST(reasons_are_of_one_mount), TEST(limits_are_of_one_mount),
        TEST(one_mount_ends),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
