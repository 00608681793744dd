/* Which revisions a stream of events gets. The store and the feed's thread are real. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

#include "fs/mount/stream/feed.h"
#include "fs/mount/wait/pending.h"
#include "tests/unit/store/kit.h"

enum { ROOT = STORE_ROOT_INO, STREAMS = 8 };

static struct kit kit;
static struct fs mounted;
static struct feed_stream *streams[STREAMS];
static sem_t posts;
static pending_settle_cb posted;

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"
int __wrap_replica_reader(struct replica *r, struct store_reader **out)
{
    return store_reader_open(kit.s, out);
}

void __wrap_replica_glance(struct replica *r, struct store_glance *out)
{
    store_glance(kit.s, out);
}

int __wrap_pending_post(struct fs *fs, pending_settle_cb settle, void *data)
{
    posted = settle;
    return sem_post(&posts);
}

static void on_ready(struct feed_stream *s)
{
}
#pragma GCC diagnostic pop

static int open_stream(size_t i, const char *path, int64_t after)
{
    streams[i] = calloc(1, sizeof *streams[i]);
    streams[i]->filter = (struct feed_filter){.path = strdup(path), .len = strlen(path)};
    streams[i]->ready = on_ready;
    return feed_open(&mounted, streams[i], after);
}

static void close_stream(size_t i)
{
    if (streams[i])
        feed_close(&mounted, streams[i]);
    streams[i] = NULL;
}

/* Waits for the next read. Returns its error, or the revision of its first line. */
static int64_t next(size_t i)
{
    struct buf lines = {0};
    int64_t result;

    while (!(result = feed_read(&mounted, streams[i], 4096, &lines)) && !lines.len)
        if (sem_wait(&posts) == 0)
            posted(&mounted, NULL, 0, 0, 0, mounted.feed);
    if (!result)
        result = strtoll(buf_cstr(&lines), NULL, 10);
    buf_fini(&lines);
    return result;
}

static int64_t put(const char *name)
{
    assert_int_equal(kit_put(&kit, ROOT, name, "v"), 0);
    return kit.res.rev;
}

static int setup(void **state)
{
    (void)state;
    kit = (struct kit){0};
    kit_init(&kit);
    return sem_init(&posts, 0, 0);
}

static int teardown(void **state)
{
    (void)state;
    feed_end(&mounted);
    while (sem_trywait(&posts) == 0)
        posted(&mounted, NULL, 0, 0, 0, mounted.feed);
    for (size_t i = 0; i < STREAMS; i++)
        close_stream(i);
    feed_free(&mounted);
    kit_fini(&kit);
    return sem_destroy(&posts);
}

static void a_stream_begins_right_after_its_revision_wherever_the_others_are(void **state)
{
    const int64_t first = put("a");

    (void)state;
    assert_int_equal(open_stream(0, "", -1), 0);
    put("b");
    put("c");
    assert_int_equal(open_stream(1, "", first + 1), 0);
    assert_int_equal(next(0), first + 1);
    assert_int_equal(next(1), first + 2);
    for (size_t i = 2; i < 5; i++) {
        const int64_t after = first + 3 - (int64_t)i;

        assert_int_equal(open_stream(i, "", after), 0);
        assert_int_equal(next(i), after + 1);
    }
}

static void a_compaction_fails_only_the_streams_that_have_missed_something(void **state)
{
    int64_t compacted;

    (void)state;
    assert_int_equal(open_stream(0, "", -1), 0);
    put("a");
    compacted = put("b");
    put("c");
    assert_int_equal(kit_compact(&kit, compacted), 0);
    assert_int_equal(open_stream(1, "", compacted), 0);
    assert_int_equal(next(0), QE_STALE);
    assert_int_equal(next(1), compacted + 1);
    assert_int_equal(open_stream(2, "", compacted - 1), QE_STALE);
    assert_int_equal(open_stream(3, "", kit_glance(&kit).rev + 1), QE_RANGE);
}

static void the_streams_of_a_path_outlast_each_other_and_see_it_renamed(void **state)
{
    (void)state;
    put("a");
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(open_stream(i, "a", -1), 0);
    close_stream(0);
    close_stream(3);
    close_stream(2);
    assert_int_equal(kit_rename(&kit, ROOT, "a", ROOT, "b", 0), 0);
    feed_changed(&mounted, kit.res.rev);
    assert_int_equal(next(1), kit.res.rev);
    assert_int_equal(next(4), kit.res.rev);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(a_stream_begins_right_after_its_revision_wherever_the_others_are),
        TEST(a_compaction_fails_only_the_streams_that_have_missed_something),
        TEST(the_streams_of_a_path_outlast_each_other_and_see_it_renamed),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
