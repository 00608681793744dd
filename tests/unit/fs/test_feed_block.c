/* Which events of a real store a user's stream shows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fs/service/log/feed_block.h"
#include "tests/unit/store/kit.h"

static void assert_shown_puts(struct kit *k, int64_t after, const char *wanted)
{
    char root[] = "";
    const struct feed_filter stranger = {.path = root, .who = {.uid = 4321, .gid = 4321}};
    struct feed_cache cache = {0};
    struct feed_block *b;
    struct buf paths = {0};

    assert_int_equal(feed_block_read(k->r, after, &cache, &b), 0);
    for (size_t i = 0; i < b->n_events; i++)
        if (b->events[i].op == STORE_EV_PUT && feed_sees(&stranger, b, i, NULL))
            assert_int_equal(feed_append_path(b, &b->events[i].now, &paths), 0);
    assert_string_equal(buf_cstr(&paths), wanted);
    buf_fini(&paths);
    feed_block_free(b);
    feed_cache_clear(&cache);
}

static void a_chmod_counts_for_all_directories_below_from_the_next_event_on(void **state)
{
    struct kit *k = *state;
    const int64_t before = kit_glance(k).rev;
    uint64_t upper, lower;

    assert_int_equal(kit_mkdir(k, STORE_ROOT_INO, "a"), 0);
    upper = k->res.ino;
    assert_int_equal(kit_mkdir(k, upper, "b"), 0);
    lower = k->res.ino;
    assert_int_equal(kit_put(k, lower, "first", "x"), 0);
    assert_int_equal(kit_chmod(k, upper, 0700), 0);
    assert_int_equal(kit_put(k, lower, "secret", "x"), 0);
    assert_int_equal(kit_chmod(k, upper, 0755), 0);
    assert_int_equal(kit_put(k, lower, "last", "x"), 0);
    assert_shown_puts(k, before, "\ta/b/first\ta/b/last");
}

static void names_need_the_rights_to_list_and_to_search_where_they_are_now(void **state)
{
    struct kit *k = *state;
    const int64_t before = kit_glance(k).rev;
    uint64_t closed, moved;

    assert_int_equal(kit_mkdir(k, STORE_ROOT_INO, "closed"), 0);
    closed = k->res.ino;
    assert_int_equal(kit_chmod(k, closed, 0711), 0);
    assert_int_equal(kit_put(k, closed, "unlisted", "x"), 0);
    assert_int_equal(kit_chmod(k, closed, 0744), 0);
    assert_int_equal(kit_mkdir(k, STORE_ROOT_INO, "a"), 0);
    assert_int_equal(kit_mkdir(k, k->res.ino, "b"), 0);
    moved = k->res.ino;
    assert_int_equal(kit_put(k, moved, "first", "x"), 0);
    assert_int_equal(kit_rename(k, STORE_ROOT_INO, "a", closed, "a", 0), 0);
    assert_int_equal(kit_put(k, moved, "secret", "x"), 0);
    assert_shown_puts(k, before, "\ta/b/first");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KIT_TEST(a_chmod_counts_for_all_directories_below_from_the_next_event_on),
        KIT_TEST(names_need_the_rights_to_list_and_to_search_where_they_are_now),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
