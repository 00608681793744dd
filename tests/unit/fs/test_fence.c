/* When a walk may pass a directory in which the kernel may keep wrong names. Whoever passes too
 * early finds a file that another member has removed or replaced. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs/mount/file/inode.h"
#include "fs/mount/file/kept.h"
#include "fs/mount/fresh/fence.h"
#include "fs/mount/fresh/walk.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/inotify/replay.h"
#include "store/base/clock.h"

enum { CALLER = 7, OTHER = 8, DEAD = 9, INDEX = 30, HEARD = 40, REV = 20, NAMES_NS = 1000 };
enum { ROOT = STORE_ROOT_INO, SECOND_DIR = ROOT + 400 };

static struct world {
    int64_t now_ns;
    bool by_time, is_unapplied, is_replaying, is_unknown, is_untold, is_killed;
    pid_t changer;
    struct proc_seen seen;
    int later_revs;
    uint64_t heard, taken_names;
    int n_passed;
} world;
static struct fs fs;
static struct inode dirs[2];
static struct pending_call waiting;

#define WRAP(type, name, ...) \
    typeof(name) __wrap_##name; \
    type __wrap_##name(__VA_ARGS__)

WRAP(const struct fuse_ctx *, fuse_req_ctx, fuse_req_t req)
{
    static const struct fuse_ctx caller = {.pid = CALLER};

    (void)req;
    return &caller;
}

WRAP(void *, fuse_req_userdata, fuse_req_t req)
{
    (void)req;
    return &fs;
}

WRAP(struct inode *, inode_find, struct fs *f, uint64_t node)
{
    (void)f;
    return world.is_unknown ? NULL : &dirs[node == SECOND_DIR];
}

WRAP(bool, kept_is_fenced, struct fs *f, fuse_ino_t dir, struct kept_fence *out)
{
    (void)f, (void)dir;
    *out = (struct kept_fence){NAMES_NS, INDEX, HEARD, world.by_time};
    return true;
}

WRAP(void, kept_take_name, struct fs *f, uint64_t name)
{
    (void)f;
    world.taken_names += name;
}

WRAP(void, walk_fenced, fuse_req_t req, uint64_t heard)
{
    (void)req;
    world.heard = heard;
}

WRAP(bool, proc_exists, pid_t pid)
{
    return pid != DEAD;
}

WRAP(struct proc_seen, proc_see, pid_t tid)
{
    assert_int_equal(tid, CALLER);
    assert_false(world.is_killed);
    return world.seen;
}

WRAP(uint64_t, replica_reached, struct replica *r)
{
    (void)r;
    return world.is_unapplied ? INDEX - 1 : INDEX;
}

WRAP(void, replica_glance, struct replica *r, struct store_glance *out)
{
    (void)r;
    *out = (struct store_glance){.rev = REV + world.later_revs};
}

WRAP(bool, replay_has_told, struct fs *f, uint64_t dir, int64_t rev)
{
    (void)f;
    assert_int_equal(dir, ROOT);
    return rev <= (world.is_replaying ? REV : REV + 1);
}

WRAP(struct pending *, pending_wait, struct fs *f, const struct pending_call *call)
{
    (void)f;
    waiting = *call;
    return (struct pending *)&waiting;
}

WRAP(bool, pending_is_awaited, struct pending *p)
{
    assert_non_null(p);
    return !world.is_killed;
}

WRAP(void, pending_finish, struct pending *p, int err, int64_t rev, uint64_t ino)
{
    (void)p;
    waiting.settle(&fs, world.is_killed ? NULL : waiting.req, err, rev, ino, waiting.data);
}

static int64_t read_clock(void *data)
{
    (void)data;
    return world.now_ns;
}

static void on_passed(fuse_req_t req, fuse_ino_t node)
{
    (void)req;
    assert_int_equal(node, ROOT);
    world.n_passed++;
}

static void begin_walk(const struct world *in)
{
    world = *in;
    fs.fences = NULL;
    dirs[0] = (struct inode){.changer = in->changer, .untold = in->is_untold};
    fence_pass((fuse_req_t)&world, ROOT, on_passed);
    assert_int_equal(world.heard, HEARD);
}

static bool waits_at(int64_t now_ns)
{
    world.now_ns = now_ns;
    return fence_tick(&fs) >= 0;
}

static void a_walk_waits_until_the_names_are_right(void **state)
{
    static const struct {
        int64_t until_ns;
        struct world in;
    } rows[] = {
        {0, {0}},
        {0, {.changer = CALLER}},
        {0, {.changer = DEAD}},
        {NAMES_NS, {.changer = OTHER, .seen.kind = PROC_CALL_OTHER}},
        {NAMES_NS, {.by_time = true}},
        {NAMES_NS, {.is_unknown = true}},
        {NAMES_NS, {.is_untold = true}},
        {NAMES_NS, {.is_replaying = true, .is_killed = true}},
        {NAMES_NS, {.is_replaying = true, .seen.kind = PROC_CALL_RENAME}},
        {NAMES_NS, {.is_replaying = true, .seen = {.kind = PROC_CALL_OTHER, .creates = true}}},
        {NAMES_NS + KEPT_LATE_NS, {.is_replaying = true, .seen.kind = PROC_CALL_OTHER}},
        {NAMES_NS + KEPT_LATE_NS, {.is_replaying = true, .seen.kind = PROC_CALL_AWAKE}},
        {NAMES_NS + KEPT_LATE_NS,
         {.is_unapplied = true, .seen.kind = PROC_CALL_OTHER, .now_ns = NAMES_NS}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const int64_t until_ns = rows[i].until_ns;

        begin_walk(&rows[i].in);
        if (until_ns && !(waits_at(until_ns - 2) && waits_at(until_ns - 1)))
            fail_msg("row %zu passes too early", i);
        if (waits_at(until_ns))
            fail_msg("row %zu waits too long", i);
        assert_int_equal(world.n_passed, !world.is_killed);
    }
}

static void a_walk_does_not_wait_for_later_changes(void **state)
{
    (void)state;
    begin_walk(&(struct world){.is_replaying = true});
    world.later_revs = 5;
    assert_true(waits_at(1));
    world.is_replaying = false;
    assert_false(waits_at(2));
}

static void a_local_rename_counts_in_both_directories(void **state)
{
    const struct store_op op = {.kind = STORE_OP_RENAME,
                                .parent = ROOT,
                                .name = {"a", 1},
                                .parent2 = SECOND_DIR,
                                .name2 = {"b", 1}};

    (void)state;
    world = (struct world){0};
    fs.keeps = true;
    fence_local(&fs, &(struct store_command){.ops = &op, .n_ops = 1, .pid = OTHER});
    assert_int_equal(dirs[0].changer, OTHER);
    assert_int_equal(dirs[1].changer, OTHER);
    assert_int_equal(world.taken_names,
                     store_name_hash(ROOT, "a", 1) + store_name_hash(SECOND_DIR, "b", 1));
}

int main(void)
{
    static const struct clock_source source = {read_clock, read_clock, NULL};
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_walk_waits_until_the_names_are_right),
        cmocka_unit_test(a_walk_does_not_wait_for_later_changes),
        cmocka_unit_test(a_local_rename_counts_in_both_directories),
    };

    clock_set(&source);
    return cmocka_run_group_tests_name("fence", tests, NULL, NULL);
}
