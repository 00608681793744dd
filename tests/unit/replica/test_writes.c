/* Writing and reading on several members: each acknowledged command takes effect once, on all of them, whoever leads; and a read behind
 * a barrier sees all that was acknowledged anywhere before it began. What needs no threads and sockets is in tests/sim/scenes_writes.c. */
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "store/base/clock.h"
#include "store/base/err.h"
#include "tests/unit/replica/cluster_fixture.h"

enum { WRITERS = 8, WRITES = 100000 };

/* ---- Fixture ------------------------------------------------------------------------------------------------------------- */

static struct cluster c;

static int setup(void **state)
{
    (void)state;
    cluster_make(&c, 3);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_remove(&c);
    return 0;
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------- */

struct answer {
    pthread_mutex_t lock;
    pthread_cond_t come;
    bool done; /* under lock */
    int err;
};
#define ANSWER {.lock = PTHREAD_MUTEX_INITIALIZER, .come = PTHREAD_COND_INITIALIZER}

static void answer_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct answer *a = req->data;

    (void)rev;
    (void)ino;
    pthread_mutex_lock(&a->lock);
    a->err = err;
    a->done = true;
    pthread_cond_signal(&a->come);
    pthread_mutex_unlock(&a->lock);
}

static int answer_wait(struct answer *a)
{
    pthread_mutex_lock(&a->lock);
    while (!a->done)
        pthread_cond_wait(&a->come, &a->lock);
    pthread_mutex_unlock(&a->lock);
    return a->err;
}

static int barrier(struct replica *r)
{
    struct answer a = ANSWER;
    struct replica_request req = {.data = &a, .cb = answer_cb};

    replica_barrier(r, &req);
    return answer_wait(&a);
}

/* What a member's own store has, without asking anybody. */
static void assert_local(uint32_t id, const char *name, const char *content)
{
    struct buf got = {0};

    assert_int_equal(member_get(&c.m[id], name, &got), 0);
    assert_string_equal(buf_cstr(&got), content);
    buf_fini(&got);
}

static void assert_reads(uint32_t id, const char *name, const char *content)
{
    assert_int_equal(barrier(c.m[id].r), 0);
    assert_local(id, name, content);
}

static uint32_t follower(uint32_t leader)
{
    return leader == 1 ? 2 : 1;
}

/* ---- Writers ------------------------------------------------------------------------------------------------------------- */

/* A member may be stopped while writers use it: they look before each submission. */
static pthread_rwlock_t gate = PTHREAD_RWLOCK_INITIALIZER;
static bool shut[CLUSTER_MAX + 1]; /* under gate */

struct writer {
    pthread_t thread;
    uint32_t member;
    int id;
    int n, wrong;     /* wrong: an answer that should not have come */
    _Atomic bool has_file;
    uint8_t *answers; /* of n writes; 0: it is there for certain; 1: nobody knows; 2: it is not there */
};

static int append(struct writer *w, int n)
{
    char name[16], line[16];
    struct store_edit edit = {.kind = STORE_EDIT_APPEND};
    struct store_op op = {.kind = STORE_OP_COMMIT, .parent = STORE_ROOT_INO, .mode = 0644, .edits = &edit, .n_edits = 1};
    struct store_command cmd = {.comm = "test", .ops = &op, .n_ops = 1};
    struct answer a = ANSWER;
    struct replica_request req = {.data = &a, .cb = answer_cb};

    op.name = (struct store_bytes){name, (size_t)snprintf(name, sizeof name, "w%d", w->id)};
    edit.bytes = (struct store_bytes){line, (size_t)snprintf(line, sizeof line, "%d\n", n)};
    pthread_rwlock_rdlock(&gate);
    if (shut[w->member]) {
        pthread_rwlock_unlock(&gate);
        return QE_SHUTDOWN;
    }
    op.new_ino = replica_new_ino(c.m[w->member].r, STORE_FILE);
    if (op.new_ino)
        replica_submit(c.m[w->member].r, &req, &cmd);
    pthread_rwlock_unlock(&gate);
    return op.new_ino ? answer_wait(&a) : QE_AGAIN;
}

static _Atomic bool enough;

static void *writer_main(void *arg)
{
    struct writer *w = arg;

    while (w->n < WRITES && !atomic_load(&enough)) {
        int err = append(w, w->n);

        if (err && err != QE_TIMEDOUT && err != QE_AGAIN && err != QE_SHUTDOWN)
            w->wrong = err;
        w->answers[w->n++] = err == 0 ? 0 : err == QE_TIMEDOUT ? 1 : 2;
        if (err)
            usleep(1000);
        else
            atomic_store(&w->has_file, true);
    }
    return NULL;
}

static struct writer writers[WRITERS];

static void start_writers(void)
{
    memset(shut, 0, sizeof shut);
    atomic_store(&enough, false);
    for (int i = 0; i < WRITERS; i++) {
        writers[i] = (struct writer){.id = i, .member = 1 + (uint32_t)i % 3, .answers = calloc(WRITES, 1)};
        assert_non_null(writers[i].answers);
        assert_int_equal(pthread_create(&writers[i].thread, NULL, writer_main, &writers[i]), 0);
    }
    for (int i = 0; i < WRITERS; i++)
        wait_until(atomic_load(&writers[i].has_file));
}

static void stop_member(uint32_t id)
{
    pthread_rwlock_wrlock(&gate);
    shut[id] = true;
    pthread_rwlock_unlock(&gate);
    member_down(&c.m[id]);
}

/* Lines ascend, so none is there twice; what was acknowledged is there, what was refused is not. */
static void check_file(const struct writer *w, const char *text)
{
    const char *at = text;

    for (int n = 0; n < w->n; n++) {
        bool there = *at && atoi(at) == n;

        if (w->answers[n] != 1 && there != (w->answers[n] == 0))
            fail_msg("writer %d: %d, answered with %s, is %sthere", w->id, n, w->answers[n] ? "a refusal" : "success", there ? "" : "not ");
        if (there)
            at = strchr(at, '\n') + 1;
    }
    if (*at)
        fail_msg("writer %d: %d is there twice, or late", w->id, atoi(at));
}

static void check_writers(void)
{
    int acked = 0, all = 0;

    atomic_store(&enough, true);
    for (int i = 0; i < WRITERS; i++) {
        pthread_join(writers[i].thread, NULL);
        if (writers[i].wrong)
            fail_msg("writer %d was answered: %s", i, qfs_strerror(writers[i].wrong));
    }
    for (uint32_t id = 1; id <= 3; id++) {
        if (!c.m[id].r)
            continue;
        wait_until(barrier(c.m[id].r) == 0);
        for (int i = 0; i < WRITERS; i++) {
            struct buf got = {0};
            char name[16];

            snprintf(name, sizeof name, "w%d", i);
            assert_int_equal(member_get(&c.m[id], name, &got), 0);
            check_file(&writers[i], buf_cstr(&got));
            buf_fini(&got);
        }
    }
    for (int i = 0; i < WRITERS; i++) {
        for (int n = 0; n < writers[i].n; n++)
            acked += writers[i].answers[n] == 0;
        all += writers[i].n;
        free(writers[i].answers);
    }
    print_message("%d of %d writes were acknowledged\n", acked, all);
}

static void wait_for_progress(uint64_t more)
{
    uint32_t leader = cluster_leader(&c);
    uint64_t start = cluster_status(&c, leader).commit;

    wait_until(cluster_status(&c, leader).commit > start + more);
}

/* ---- Success ------------------------------------------------------------------------------------------------------------- */

static void every_member_writes_and_all_read_it(void **state)
{
    (void)state;
    cluster_up(&c);
    for (uint32_t id = 1; id <= 3; id++) {
        char name[8], text[8];

        snprintf(name, sizeof name, "f%u", id);
        snprintf(text, sizeof text, "%u", id);
        assert_int_equal(replica_writable(c.m[id].r), 0);
        assert_int_equal(member_put(&c.m[id], name, text), 0);
        assert_local(id, name, text); /* its own writes without a barrier */
        for (uint32_t other = 1; other <= 3; other++)
            assert_reads(other, name, text);
        assert_true(replica_barrier_needed(c.m[id].r));
    }
}

static void large_commands_of_a_follower_arrive(void **state)
{
    char *text = malloc(900001);
    uint32_t id;

    (void)state;
    memset(text, 'x', 900000);
    text[900000] = 0;
    cluster_up(&c);
    id = follower(cluster_leader(&c));
    for (int i = 0; i < 8; i++)
        assert_int_equal(member_put(&c.m[id], i % 2 ? "a" : "b", text), 0);
    assert_reads(cluster_leader(&c), "a", text);
    free(text);
}

/* A write that was acknowledged on one member is seen on another: with a barrier always, without one not. */
static void a_barrier_sees_what_another_member_wrote(void **state)
{
    int stale = 0;

    (void)state;
    cluster_up(&c);
    for (int i = 0; i < 300; i++) {
        uint32_t from = 1 + (uint32_t)i % 3, to = 1 + (uint32_t)(i + 1 + i / 3 % 2) % 3;
        struct buf got = {0};
        char text[16];

        snprintf(text, sizeof text, "%d", i);
        assert_int_equal(member_put(&c.m[from], "f", text), 0);
        stale += member_get(&c.m[to], "f", &got) != 0 || strcmp(buf_cstr(&got), text) != 0;
        buf_fini(&got);
        assert_reads(to, "f", text);
    }
    print_message("%d of 300 reads without a barrier were stale\n", stale);
}

static void the_leader_is_stopped_while_all_write(void **state)
{
    uint32_t leader;

    (void)state;
    cluster_up(&c);
    start_writers();
    wait_for_progress(30);
    leader = cluster_leader(&c);
    stop_member(leader);
    wait_for_progress(20);
    check_writers();
    member_up(&c.m[leader]);
    assert_int_equal(member_put(&c.m[leader], "again", "x"), 0); /* a new session, which is not the old one's */
    assert_reads(follower(leader), "again", "x");
}

static void a_stopping_leader_hands_over(void **state)
{
    uint32_t leader;
    int64_t start;

    (void)state;
    cluster_keep_leader(&c);
    cluster_up(&c);
    leader = cluster_leader(&c);
    assert_int_equal(member_put(&c.m[leader], "f", "x"), 0);
    wait_until(barrier(c.m[follower(leader)].r) == 0);
    member_down(&c.m[leader]);
    start = clock_boottime_ns();
    assert_int_equal(member_put(&c.m[follower(leader)], "f", "y"), 0);
    assert_true(clock_boottime_ns() - start < 4900 * INT64_C(1000000)); /* no election timeout passed */
}

/* ---- Failure ------------------------------------------------------------------------------------------------------------- */

static void without_a_leader_requests_fail_at_once(void **state)
{
    uint32_t left;
    int64_t start;

    (void)state;
    cluster_up(&c);
    left = follower(cluster_leader(&c));
    assert_int_equal(member_put(&c.m[left], "f", "x"), 0);
    for (uint32_t id = 1; id <= 3; id++)
        if (id != left)
            member_down(&c.m[id]);
    wait_until(replica_writable(c.m[left].r) == QE_TIMEDOUT);
    start = clock_boottime_ns();
    assert_int_equal(member_put(&c.m[left], "f", "y"), QE_TIMEDOUT);
    assert_int_equal(barrier(c.m[left].r), QE_TIMEDOUT);
    assert_true(clock_boottime_ns() - start < 4900 * INT64_C(1000000)); /* not even the first one waited for its own timeout */
    assert_local(left, "f", "x");
    assert_int_equal(cluster_status(&c, left).n_waiting, 0);
}

/* What waits when the leader goes is answered within an election timeout or so, long before its own timeout. */
static void what_waits_when_the_leader_goes_is_answered(void **state)
{
    struct answer a = ANSWER;
    struct replica_request req = {.data = &a, .cb = answer_cb};
    uint32_t left;
    int64_t start;

    (void)state;
    for (uint32_t id = 1; id <= 3; id++)
        c.m[id].timeout_ms = 60000;
    cluster_up(&c);
    left = follower(cluster_leader(&c));
    for (uint32_t id = 1; id <= 3; id++)
        if (id != left)
            member_down(&c.m[id]);
    start = clock_boottime_ns();
    replica_barrier(c.m[left].r, &req);
    assert_int_equal(member_put(&c.m[left], "f", "y"), QE_TIMEDOUT);
    assert_int_equal(answer_wait(&a), QE_TIMEDOUT);
    assert_true(clock_boottime_ns() - start < INT64_C(30000000000));
}

static void a_member_starts_without_a_quorum(void **state)
{
    int64_t start;

    (void)state;
    cluster_up(&c);
    assert_int_equal(member_put(&c.m[1], "f", "x"), 0);
    for (uint32_t id = 3; id >= 1; id--)
        member_down(&c.m[id]);
    c.m[1].timeout_ms = 500;
    start = clock_boottime_ns();
    member_up(&c.m[1]);
    assert_true(clock_boottime_ns() - start < INT64_C(30000000000));
    assert_local(1, "f", "x");
    assert_int_equal(replica_writable(c.m[1].r), QE_TIMEDOUT);
    c.m[1].timeout_ms = 5000;
    member_up(&c.m[2]);
    wait_until(replica_writable(c.m[1].r) == 0);
    wait_until(member_put(&c.m[1], "f", "y") == 0); /* session and inode numbers came by themselves */
    assert_reads(2, "f", "y");
}

/* ---- A slow follower ----------------------------------------------------------------------------------------------------- */

static void slow_cb(void *data, const struct store_change *changes, size_t n)
{
    (void)data;
    (void)changes;
    (void)n;
    poll(NULL, 0, 100); /* a machine that takes its time for each transaction */
}

/* Raises *most to the number of entries that it has not applied yet. Returns how far it has come. */
static uint64_t note_unapplied(uint32_t id, uint64_t *most)
{
    const struct replica_status s = cluster_status(&c, id);

    if (s.last_index > s.applied + *most)
        *most = s.last_index - s.applied;
    return s.applied;
}

/* The leader goes on with the others; who is slow to apply has no more in memory than it may, and gets the rest when it has come so far. */
static void a_follower_that_is_slow_takes_no_more_than_it_can_hold(void **state)
{
    struct replica_options slow = {.timeout_ms = 10000, .changed = slow_cb};
    static char content[64 << 10];
    uint32_t at, id;
    uint64_t most = 0;
    struct replica *started;
    struct buf why = {0};

    (void)state;
    memset(content, 'x', sizeof content - 1);
    cluster_up(&c);
    at = cluster_leader(&c);
    id = at % 3 + 1;
    member_down(&c.m[id]);
    slow.dir = c.m[id].dir;
    slow.listen = c.m[id].listen;
    setenv("QUORUMFS_TEST_BEHIND_BYTES", "500000", 1);
    assert_int_equal(replica_start(&slow, 1000, &started, &why), 0);
    c.m[id].r = started;
    unsetenv("QUORUMFS_TEST_BEHIND_BYTES");
    for (int i = 0; i < 100; i++) {
        assert_int_equal(member_put(&c.m[at], "big", content), 0);
        note_unapplied(id, &most);
    }
    wait_until(note_unapplied(id, &most) >= cluster_status(&c, at).applied);
    assert_in_range(most, 1, 40); /* 0.5 MiB, and a message of 1 MiB */
    assert_int_equal(member_put(&c.m[id], "small", "1"), 0);
    assert_reads(at, "small", "1");
    buf_fini(&why);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        TEST(every_member_writes_and_all_read_it),
        TEST(large_commands_of_a_follower_arrive),
        TEST(a_barrier_sees_what_another_member_wrote),
        TEST(a_follower_that_is_slow_takes_no_more_than_it_can_hold),
        TEST(the_leader_is_stopped_while_all_write),
        TEST(a_stopping_leader_hands_over),
        TEST(without_a_leader_requests_fail_at_once),
        TEST(what_waits_when_the_leader_goes_is_answered),
        TEST(a_member_starts_without_a_quorum),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests_name("writes", tests, NULL, NULL);
}
