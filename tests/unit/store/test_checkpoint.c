/* A round of a checkpoint is held while commits, a copy, a wipe or an install come.
 *
 * The linker sends the failpoints here. The round stops twice: before it begins, and when it has
 * read the header of the WAL. The test lets it go on at the worst moments. If the store's thread
 * waits for the round, as it should, the round goes on at once. So no step depends on time. */
#include <errno.h>
#include <pthread.h>
#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "store/base/err.h"
#include "tests/unit/store/kit.h"

enum { SQLITE_WITHOUT_THE_FAULT = 3051003, VALUE_BYTES = 20000 };
enum stage { IDLE, ARMED, BEFORE, MAY_BEGIN, HAS_HEADER, MAY_COPY, COPIED };

static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    enum stage stage;
    bool is_awaited, is_unguarded, flush_fails;
} held = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};
static thread_local bool is_round;
static int n_files;
static int early_flushes, late_flushes; /* of the round, before and after it has copied */

/* Goes to a stage, and waits for a later one. */
static void step(enum stage to, enum stage until)
{
    pthread_mutex_lock(&held.lock);
    held.stage = to > held.stage ? to : held.stage;
    pthread_cond_broadcast(&held.changed);
    while (held.stage < until && !held.is_awaited)
        pthread_cond_wait(&held.changed, &held.lock);
    pthread_mutex_unlock(&held.lock);
}

static enum stage stage_now(void)
{
    enum stage stage;

    pthread_mutex_lock(&held.lock);
    stage = held.stage;
    pthread_mutex_unlock(&held.lock);
    return stage;
}

static bool note_wait(void)
{
    pthread_mutex_lock(&held.lock);
    held.is_awaited = !held.is_unguarded;
    pthread_cond_broadcast(&held.changed);
    pthread_mutex_unlock(&held.lock);
    return held.is_unguarded;
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses the
 * name */
bool __wrap_failpoint_hit(const char *name);
bool __wrap_failpoint_hit(const char *name)
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
{
    if (!strcmp(name, "store.round.unguarded"))
        return note_wait();
    if (!strcmp(name, "store.round") && (is_round = stage_now() == ARMED))
        step(BEFORE, MAY_BEGIN);
    else if (is_round && !strcmp(name, "store.header"))
        step(HAS_HEADER, MAY_COPY);
    else if (is_round && !strcmp(name, "store.round.flush"))
        step(COPIED, COPIED);
    return false;
}

/* SQLite calls these in the place of the C library's. */
int fsync(int fd)
{
    if (is_round && stage_now() == COPIED && held.flush_fails) {
        errno = EIO;
        return -1;
    }
    if (is_round && stage_now() == COPIED)
        late_flushes++;
    else if (is_round)
        early_flushes++;
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    return fsync(fildes);
}

static const char *name_of(int n)
{
    static char name[16];

    snprintf(name, sizeof name, "f%d", n);
    return name;
}

static const char *value_of(int n)
{
    static char value[VALUE_BYTES];

    memset(value, 'a' + n % 26, sizeof value - 1);
    return value;
}

static void commit(struct kit *k, int times)
{
    for (; times > 0; times--, n_files++)
        assert_int_equal(kit_put(k, STORE_ROOT_INO, name_of(n_files), value_of(n_files)), 0);
}

static int maintain(struct kit *k, bool idle)
{
    return store_maintain(k->s, 0, idle, &(bool){false});
}

static void hold_a_round(struct kit *k)
{
    held.stage = ARMED;
    held.is_awaited = false;
    n_files = 0;
    commit(k, 400);
    assert_int_equal(maintain(k, false), 0);
    step(ARMED, BEFORE);
    commit(k, 3);
}

/* ---- What makes a checkpoint ---- */

static void rest(struct kit *k)
{
    assert_int_equal(maintain(k, true), 0);
}

static void copy(struct kit *k)
{
    char path[80];

    kit_copy_out(k, path);
    assert_int_equal(unlink(path), 0);
}

static void wipe(struct kit *k)
{
    assert_int_equal(store_want_wipe(k->s), 0);
    assert_int_equal(store_wipe(k->s, store_wipe_wanted(k->s), INT64_MAX), 0);
}

/* An install ends with this switch. Here it leads to the same file, so that no commit is dropped.
 */
static void install(struct kit *k)
{
    assert_int_equal(store_switch(k->s, NULL), 0);
}

static void only_commit(struct kit *k)
{
    commit(k, 1);
}

static void race(struct kit *k, void (*event)(struct kit *k))
{
    hold_a_round(k);
    event(k);
    step(MAY_BEGIN, HAS_HEADER);
    commit(k, 1);
    step(MAY_COPY, COPIED);
    held.is_unguarded = false;
    commit(k, 1);
}

static int count_lost(struct kit *k)
{
    struct buf content = {0};
    int lost = 0;

    for (int n = 0; n < n_files; n++) {
        struct store_attr file;

        buf_clear(&content);
        lost +=
            store_lookup(k->r, STORE_HEAD, STORE_ROOT_INO, name_of(n), strlen(name_of(n)), &file) ||
            store_content(k->r, STORE_HEAD, file.ino, &content, NULL) ||
            strcmp(buf_cstr(&content), value_of(n)) != 0;
    }
    buf_fini(&content);
    return lost;
}

static void go_through(struct kit *k, void (*event)(struct kit *k))
{
    race(k, event);
    kit_reopen(k);
    assert_int_equal(count_lost(k), 0);
}

static void commits_alone_lose_nothing(void **state)
{
    go_through(*state, only_commit);
}

static void a_checkpoint_at_rest_loses_nothing(void **state)
{
    go_through(*state, rest);
}

static void a_copy_loses_nothing(void **state)
{
    go_through(*state, copy);
}

static void a_wipe_loses_nothing(void **state)
{
    go_through(*state, wipe);
}

static void an_install_loses_nothing(void **state)
{
    go_through(*state, install);
}

static void a_round_flushes_before_and_after_it_copies(void **state)
{
    early_flushes = late_flushes = 0;
    hold_a_round(*state);
    rest(*state);
    assert_true(early_flushes > 0);
    assert_true(late_flushes > 0);
}

static void a_failed_flush_stops_all_checkpoints(void **state)
{
    struct kit *k = *state;

    held.flush_fails = true;
    hold_a_round(k);
    assert_int_equal(maintain(k, true), QE_IO);
    assert_int_equal(maintain(k, true), QE_IO);
    held.flush_fails = false;
    kit_reopen(k);
    assert_int_equal(count_lost(k), 0);
}

/* The database may be too damaged to open. */
static void without_the_guard_a_copy_loses_commits(void **state)
{
    struct kit k = {0};

    (void)state;
    if (sqlite3_libversion_number() >= SQLITE_WITHOUT_THE_FAULT)
        skip();
    kit_init(&k);
    held.is_unguarded = true;
    race(&k, copy);
    kit_close(&k);
    assert_true(kit_open(&k) || count_lost(&k) > 0);
    kit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KIT_TEST(commits_alone_lose_nothing),
        KIT_TEST(a_checkpoint_at_rest_loses_nothing),
        KIT_TEST(a_copy_loses_nothing),
        KIT_TEST(a_wipe_loses_nothing),
        KIT_TEST(an_install_loses_nothing),
        KIT_TEST(a_round_flushes_before_and_after_it_copies),
        KIT_TEST(a_failed_flush_stops_all_checkpoints),
        cmocka_unit_test(without_the_guard_a_copy_loses_commits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
