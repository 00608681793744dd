/* A reader's newest entries in their two files: what is kept, and what a start finds of it. */
#include "replica/fleet/recent.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replica/dir/dir.h"
#include "tests/unit/replica/member_fixture.h"

enum { START = 10, STEP = 2, SMALL = 100, BIG = 1 << 20 }; /* each second index has no commands */

static struct {
    struct member place; /* only its directory */
    struct recent_entries recent;
    struct buf entries[64]; /* by index */
    uint64_t last;
    uint8_t cluster[STORE_CLUSTER_ID_SIZE];
} t;

static const char *path_of(int file)
{
    static char path[300];

    snprintf(path, sizeof path, "%s/" DIR_RECENT "%d", t.place.parent, file);
    return path;
}

static off_t size_of(int file)
{
    struct stat st;

    assert_int_equal(stat(path_of(file), &st), 0);
    return st.st_size;
}

static struct store_position position(uint64_t index)
{
    struct store_position p = {.applied = index};

    memcpy(p.cluster_id, t.cluster, sizeof p.cluster_id);
    (void)store_entry_check(t.entries[index].data, t.entries[index].len, NULL, &p.crc);
    return p;
}

static void restart_at(struct store_position p)
{
    recent_close(&t.recent);
    assert_int_equal(recent_open(&t.recent, t.place.parent, &p), 0);
    t.last = p.applied;
}

static void restart(uint64_t applied)
{
    restart_at(position(applied));
}

static int try_to_add(size_t bytes)
{
    static int64_t made;
    const uint64_t index = t.last + STEP;
    struct buf *b = &t.entries[index], command = {0};
    int err;

    buf_clear(b);
    assert_int_equal(buf_resize(&command, bytes), 0);
    memset(command.data, (int)index, bytes);
    assert_int_equal(store_entry_build(t.cluster, index + 1, ++made,
                                       &(struct store_bytes){command.data, bytes}, 1, b),
                     0);
    buf_fini(&command);
    err = recent_add(&t.recent, &(struct relay_entry){index, index + 1, {b->data, b->len}});
    t.last = err ? t.last : index;
    return err;
}

static void add(int count, size_t bytes)
{
    while (count-- > 0)
        assert_int_equal(try_to_add(bytes), 0);
}

/* Exactly the entries after `first` can be had. */
static void assert_has_after(uint64_t first)
{
    struct relay_entry e;
    struct buf got = {0};

    assert_int_equal(recent_first(&t.recent), first);
    assert_int_equal(recent_next(&t.recent, first - 1, &e, &got), QE_STALE);
    for (uint64_t after = first; after < t.last; after++) {
        const uint64_t index = after + STEP - after % STEP;

        buf_clear(&got);
        assert_int_equal(recent_next(&t.recent, after, &e, &got), 0);
        assert_int_equal(e.index, index);
        assert_int_equal(e.term, index + 1);
        assert_int_equal(got.len, t.entries[index].len);
        assert_true(memcmp(got.data, t.entries[index].data, got.len) == 0);
    }
    assert_int_equal(recent_next(&t.recent, t.last, &e, &got), QE_NOENT);
    buf_fini(&got);
}

/* What is added now is found by the next start, too. */
static void assert_goes_on_after(uint64_t first)
{
    assert_has_after(first);
    add(1, SMALL);
    assert_has_after(first);
    restart(t.last);
    assert_has_after(first);
}

static int set_up(void **state)
{
    (void)state;
    memset(&t, 0, sizeof t);
    member_make(&t.place);
    recent_init(&t.recent);
    restart(START);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    recent_close(&t.recent);
    for (size_t i = 0; i < sizeof t.entries / sizeof *t.entries; i++)
        buf_fini(&t.entries[i]);
    member_remove(&t.place);
    return 0;
}

static void entries_outlast_a_restart(void **state)
{
    (void)state;
    assert_has_after(START);
    add(5, SMALL);
    restart(t.last);
    assert_goes_on_after(START);
}

static void what_the_store_has_lost_is_left_out(void **state)
{
    (void)state;
    add(6, BIG);
    restart(t.last - STEP);
    assert_has_after(START);
    restart(START + 2 * STEP); /* in the older file */
    assert_goes_on_after(START);
}

static void files_that_do_not_end_with_the_stores_entry_are_emptied(void **state)
{
    struct store_position other;

    (void)state;
    add(3, SMALL);
    restart(t.last + STEP);
    assert_goes_on_after(t.last);
    other = position(t.last);
    other.crc++;
    restart_at(other);
    assert_goes_on_after(t.last);
    t.cluster[0]++;
    restart(t.last);
    assert_goes_on_after(t.last);
}

static void the_files_take_turns(void **state)
{
    (void)state;
    for (uint64_t n = 1; n <= 13; n++) {
        const uint64_t first = START + (n <= 8 ? 0 : (n - 5) / 4 * 4 * STEP);

        add(1, BIG);
        assert_has_after(first);
        restart(t.last);
        assert_has_after(first);
        assert_true(size_of(0) + size_of(1) < 2 * RECENT_BYTES + BIG);
    }
}

static void an_entry_may_be_larger_than_a_file(void **state)
{
    (void)state;
    add(1, SMALL);
    add(1, 16 * BIG);
    restart(t.last);
    assert_goes_on_after(START);
}

/* Nothing wrong is ever served, wherever a file ends or has a flipped bit. */
static void a_torn_or_damaged_file_is_not_believed(void **state)
{
    (void)state;
    for (off_t at = 0, size = 1; at < size; at += 3) {
        for (int flips = 0; flips < 2; flips++) {
            int file;

            recent_reset(&t.recent, t.last = START);
            add(2, 10);
            file = size_of(1) > 0;
            size = size_of(file);
            if (flips)
                flip_byte(path_of(file), at);
            else
                assert_int_equal(truncate(path_of(file), at), 0);
            restart(t.last);
            assert_goes_on_after(t.last);
        }
    }
}

static void a_torn_end_that_the_store_lacks_too_costs_nothing(void **state)
{
    (void)state;
    add(3, SMALL);
    assert_int_equal(truncate(path_of(1), size_of(1) - 1), 0);
    restart(t.last - STEP);
    assert_goes_on_after(START);
}

static void zero_a_page(int file, off_t at)
{
    static const uint8_t zeros[4096];
    const int fd = open(path_of(file), O_WRONLY | O_CLOEXEC);

    assert_int_equal(pwrite(fd, zeros, sizeof zeros, at), sizeof zeros);
    close(fd);
}

static void zeroed_pages_cost_only_what_lies_before_them(void **state)
{
    (void)state;
    add(6, BIG);
    zero_a_page(1, 2 * BIG + BIG / 2);
    restart(t.last);
    assert_goes_on_after(START + 4 * STEP);
    zero_a_page(0, 0);
    restart(t.last);
    assert_goes_on_after(t.last);
}

static void an_entry_that_finds_no_room_leaves_no_trace(void **state)
{
    struct rlimit before, small;

    (void)state;
    add(2, SMALL);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    small = (struct rlimit){.rlim_cur = (rlim_t)size_of(1) + SMALL, .rlim_max = before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    const int err = try_to_add(10 * SMALL);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(err, QE_DISKFULL);
    assert_goes_on_after(START);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(entries_outlast_a_restart),
        TEST(what_the_store_has_lost_is_left_out),
        TEST(files_that_do_not_end_with_the_stores_entry_are_emptied),
        TEST(the_files_take_turns),
        TEST(an_entry_may_be_larger_than_a_file),
        TEST(a_torn_or_damaged_file_is_not_believed),
        TEST(a_torn_end_that_the_store_lacks_too_costs_nothing),
        TEST(zeroed_pages_cost_only_what_lies_before_them),
        TEST(an_entry_that_finds_no_room_leaves_no_trace),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
