/* Changes of the membership, with real disks and sockets: handing over, and how a removed member ends. What the leader decides is in
 * tests/sim/scenes_change.c. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "store/base/err.h"
#include "tests/unit/replica/cluster_fixture.h"

#define TEST(name) cmocka_unit_test_teardown(name, teardown)

/* ---- Fixture ------------------------------------------------------------------------------------------------------------- */

static struct cluster c;

static int teardown(void **state)
{
    (void)state;
    cluster_remove(&c);
    return 0;
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------- */

static int change(uint32_t at, enum replica_change_kind kind, uint32_t id, enum store_member_role role)
{
    return cluster_change(&c, at, kind, id, role);
}

/* A change is refused while a member lacks the newest entries, as one may beside a writer or behind an election. */
static void change_when_able(uint32_t at, enum replica_change_kind kind, uint32_t id, enum store_member_role role)
{
    int err;

    wait_until((err = change(at, kind, id, role)) != QE_BUSY);
    assert_int_equal(err, 0);
}

static const char *role_of(uint32_t at, uint32_t id)
{
    struct replica_member *all;
    const char *role = "none";
    size_t n;

    assert_int_equal(replica_members(c.m[at].r, &all, &n), 0);
    for (size_t i = 0; i < n; i++)
        if (all[i].id == id)
            role = all[i].role;
    free(all);
    return role;
}

static bool all_ok(uint32_t at, size_t count)
{
    struct replica_member *all;
    size_t n, ok = 0;

    assert_int_equal(replica_members(c.m[at].r, &all, &n), 0);
    for (size_t i = 0; i < n; i++)
        ok += !strcmp(all[i].state, "ok") && strcmp(all[i].role, "joining") != 0;
    free(all);
    return n == count && ok == count;
}

static void up(unsigned n)
{
    cluster_make(&c, n);
    cluster_up(&c);
    cluster_leader(&c);
    for (uint32_t id = 1; id <= n; id++)
        wait_until(all_ok(id, n));
}

/* Of three: who leads, and the others. Found out at once, since another one may lead in the next moment. */
struct parts {
    uint32_t leader, at, id;
};

static struct parts parts(void)
{
    uint32_t leader = cluster_leader(&c), at = leader == 1 ? 2 : 1;

    return (struct parts){.leader = leader, .at = at, .id = 6 - leader - at};
}

/* Somebody who writes all the time; each write must succeed. */
static struct writer {
    pthread_t thread;
    uint32_t at;
    _Atomic bool stop;
    _Atomic int written, failed;
} writer;

static void *writer_main(void *arg)
{
    (void)arg;
    while (!atomic_load(&writer.stop)) {
        int err = member_put(&c.m[writer.at], "w", "x");

        atomic_fetch_add(&writer.written, 1);
        if (err)
            print_error("a write failed: %s\n", qfs_strerror(err));
        atomic_fetch_add(&writer.failed, err != 0);
    }
    return NULL;
}

static void write_at(uint32_t at)
{
    writer = (struct writer){.at = at};
    assert_int_equal(pthread_create(&writer.thread, NULL, writer_main, NULL), 0);
    wait_until(atomic_load(&writer.written) > 5);
}

static void writes_went_well(void)
{
    atomic_store(&writer.stop, true);
    pthread_join(writer.thread, NULL);
    assert_int_equal(atomic_load(&writer.failed), 0);
}

/* ---- Success ------------------------------------------------------------------------------------------------------------- */

static void leadership_is_handed_over(void **state)
{
    struct parts p;

    (void)state;
    up(3);
    p = parts();
    assert_int_equal(change(p.at, REPLICA_CHANGE_LEADER, p.id, 0), 0);
    wait_until(cluster_status(&c, p.id).leader == p.id);
    change_when_able(p.at, REPLICA_CHANGE_LEADER, p.at, 0);
    wait_until(cluster_status(&c, p.at).leader == p.at);
    assert_int_equal(change(p.at, REPLICA_CHANGE_LEADER, p.at, 0), 0);
}

static void a_removed_member_is_told_and_stops(void **state)
{
    struct parts p;

    (void)state;
    up(3);
    p = parts();
    write_at(p.at);
    assert_int_equal(change(p.at, REPLICA_CHANGE_REMOVE, p.id, 0), 0);
    wait_until(!strcmp(role_of(p.at, p.id), "none"));
    wait_until(c.m[p.id].fatals == 1);
    if (c.m[p.id].fatal_err != QE_STALE || !strstr(c.m[p.id].fatal, "removed"))
        fail_msg("%s", c.m[p.id].fatal);
    writes_went_well();
    assert_int_equal(change(p.at, REPLICA_CHANGE_REMOVE, p.id, 0), 0); /* asked for again: it is out */
}

/* It comes back later and is told, although it never heard of it. */
static void a_member_that_was_removed_while_it_was_away_does_not_serve(void **state)
{
    struct buf why = {0};
    struct parts p;

    (void)state;
    up(3);
    p = parts();
    member_down(&c.m[p.id]);
    assert_int_equal(change(p.at, REPLICA_CHANGE_REMOVE, p.id, 0), 0);
    if (!member_start(&c.m[p.id], &why))
        wait_until(c.m[p.id].fatals == 1);
    if (c.m[p.id].fatal_err != QE_STALE || !strstr(c.m[p.id].fatal, "removed"))
        fail_msg("%s", c.m[p.id].fatal);
    buf_fini(&why);
}

static void a_leader_that_is_removed_hands_over_first(void **state)
{
    struct parts p;

    (void)state;
    up(3);
    p = parts();
    write_at(p.at);
    change_when_able(p.at, REPLICA_CHANGE_REMOVE, p.leader, 0);
    wait_until(c.m[p.leader].fatals == 1);
    writes_went_well();
}

static void three_become_one(void **state)
{
    uint32_t last;

    (void)state;
    up(3);
    last = parts().at;
    write_at(last);
    for (uint32_t id = 1; id <= 3; id++)
        if (id != last) {
            change_when_able(last, REPLICA_CHANGE_REMOVE, id, 0);
            wait_until(c.m[id].fatals == 1);
        }
    writes_went_well();
    wait_until(cluster_status(&c, last).n_voters == 1 && !replica_barrier_needed(c.m[last].r));
    assert_int_equal(change(last, REPLICA_CHANGE_REMOVE, last, 0), QE_BUSY);
}

/* Its store thread stands still in a callback. */
struct standing_still {
    struct replica_request req;
    _Atomic bool stands, go;
};

static void stand_still(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct standing_still *s = req->data;

    (void)rev;
    (void)ino;
    assert_int_equal(err, 0);
    atomic_store(&s->stands, true);
    while (!atomic_load(&s->go))
        usleep(1000);
    atomic_store(&s->stands, false);
}

/* A standby answers from its own store, which may be ahead of that of the only voter. */
static void what_a_standby_was_told_can_only_be_read_behind_a_barrier(void **state)
{
    struct store_op op = {.kind = STORE_OP_COMMIT, .parent = STORE_ROOT_INO, .name = {"held", 4}, .mode = 0644};
    struct store_command cmd = {.comm = "test", .ops = &op, .n_ops = 1};
    struct standing_still held = {.req.data = &held, .req.cb = stand_still};

    (void)state;
    up(2);
    assert_int_equal(change(1, REPLICA_CHANGE_ROLE, 2, STORE_MEMBER_STANDBY), 0);
    wait_until(cluster_leader(&c) == 1 && cluster_status(&c, 1).n_voters == 1);
    op.new_ino = replica_new_ino(c.m[1].r, STORE_FILE);
    replica_submit(c.m[1].r, &held.req, &cmd);
    wait_until(atomic_load(&held.stands));
    assert_int_equal(member_put(&c.m[2], "a", "1"), 0);
    assert_false(cluster_has(&c, 1, "a", "1"));
    assert_true(replica_barrier_needed(c.m[1].r));
    atomic_store(&held.go, true);
    wait_until(cluster_has(&c, 1, "a", "1") && !atomic_load(&held.stands));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(leadership_is_handed_over),
        TEST(a_removed_member_is_told_and_stops),
        TEST(a_member_that_was_removed_while_it_was_away_does_not_serve),
        TEST(a_leader_that_is_removed_hands_over_first),
        TEST(three_become_one),
        TEST(what_a_standby_was_told_can_only_be_read_behind_a_barrier),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests_name("change", tests, NULL, NULL);
}
