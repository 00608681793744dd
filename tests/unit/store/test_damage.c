/* Damage on the disk: it is never read as data, and the scrub finds it. */
#include <fcntl.h>
#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/store/kit.h"

enum { PAGE = 4096, FILES = 60, LONG_BYTES = 9000, PATH_SIZE = 100 };

/* ---- Helpers ---- */

static int teardown_damaged(void **state)
{
    kit_fini(*state);
    return 0;
}

static const char *database(const struct kit *k, int number, char path[PATH_SIZE])
{
    snprintf(path, PATH_SIZE, "%s/state-%d.db", k->dir, number);
    return path;
}

static size_t content_for(int i, char out[LONG_BYTES])
{
    const size_t len = i % 10 ? 100 : LONG_BYTES;

    memset(out, 'A' + i % 26, len);
    return len;
}

static void fill(struct kit *k)
{
    char name[32], content[LONG_BYTES];

    for (int i = 0; i < FILES; i++) {
        snprintf(name, sizeof name, "name-of-file-%02d", i);
        assert_int_equal(kit_put_bytes(k, STORE_ROOT_INO, name, content, content_for(i, content)),
                         0);
    }
}

/* Each file is as `fill` has made it, or cannot be read. Returns how many cannot. */
static int count_unreadable(struct kit *k)
{
    char name[32], content[LONG_BYTES];
    int n = 0;

    for (int i = 0; i < FILES; i++) {
        const size_t len = content_for(i, content);
        struct store_attr attr;
        struct buf got = {0};
        int err;

        snprintf(name, sizeof name, "name-of-file-%02d", i);
        err = store_lookup(k->r, STORE_HEAD, STORE_ROOT_INO, name, strlen(name), &attr);
        if (!err)
            err = store_content(k->r, STORE_HEAD, attr.ino, &got, NULL);
        assert_true(err == QE_CORRUPT || (!err && attr.mode == (S_IFREG | 0644) && got.len == len &&
                                          !memcmp(got.data, content, len)));
        n += err != 0;
        buf_fini(&got);
    }
    return n;
}

static void flip(const char *path, off_t at, int bit)
{
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    uint8_t byte;

    assert_int_equal(pread(fd, &byte, 1, at), 1);
    byte ^= (uint8_t)(1 << bit);
    assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    close(fd);
}

static off_t size_of(const char *path)
{
    struct stat st;

    assert_int_equal(stat(path, &st), 0);
    return st.st_size;
}

/* Where the text stands in a file for the nth time, from 0; -1: it does not. */
static off_t find(const char *path, const char *text, int nth)
{
    const size_t size = (size_t)size_of(path);
    char *all = malloc(size + 1), *at = all - 1;
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    off_t found;

    assert_int_equal(read(fd, all, size), size);
    close(fd);
    for (int i = 0; at && i <= nth; i++)
        at = memmem(at + 1, size - (size_t)(at + 1 - all), text, strlen(text));
    found = at ? at - all : -1;
    free(all);
    return found;
}

static bool go_on(void *data, bool may_pause)
{
    (void)data, (void)may_pause;
    return true;
}

static int scrub(struct kit *k)
{
    return store_scrub(k->s, go_on, NULL);
}

static int open_quietly(struct kit *k)
{
    const int err = store_open(&(struct store_options){.dir = k->dir}, &k->s, NULL);

    return err ? err : store_reader_open(k->s, &k->r);
}

static void raise_to_7(struct kit *k)
{
    assert_int_equal(kit_op(k, &(struct store_op){.kind = STORE_OP_LEVEL, .rev = 7}), 0);
}

static int deleted_files_open(void)
{
    int n = 0;

    for (int fd = 0; fd < 1024; fd++) {
        struct stat st;

        n += !fstat(fd, &st) && S_ISREG(st.st_mode) && st.st_nlink == 0 &&
             st.st_size > 8 * (off_t)PAGE;
    }
    return n;
}

/* ---- With checksums ---- */

static void a_flipped_bit_in_any_page_is_found_and_never_read(void **state)
{
    struct kit *k = *state;
    char path[PATH_SIZE];
    int unreadable = 0;

    fill(k);
    assert_int_equal(scrub(k), 0);
    kit_close(k);
    for (off_t page = 0; page < size_of(database(k, 1, path)) / PAGE; page++) {
        const off_t at = page * PAGE + (page ? PAGE - 17 - page * 61 % 4000 : 20);
        const int bit = page ? (int)(page % 8) : 4; /* the first one says "no checksums" then */
        int err;

        flip(path, at, bit);
        err = open_quietly(k);
        assert_true(!err || err == QE_CORRUPT);
        unreadable += err ? 0 : count_unreadable(k);
        assert_true(err || (scrub(k) == QE_CORRUPT && store_damage(k->s) != STORE_SOUND));
        kit_close(k);
        flip(path, at, bit);
    }
    assert_true(unreadable >= FILES);
    assert_int_equal(kit_open(k), 0);
    assert_int_equal(count_unreadable(k), 0);
}

static void a_flipped_bit_in_the_wal_is_never_read(void **state)
{
    struct kit *k = *state;
    char path[PATH_SIZE], wal[PATH_SIZE + 4];
    off_t at;

    fill(k);
    snprintf(wal, sizeof wal, "%s-wal", database(k, 1, path));
    for (int nth = 0; (at = find(wal, "name-of-file-59", nth)) >= 0; nth++)
        flip(wal, at, 0);
    assert_true(count_unreadable(k) > 0);
    assert_int_equal(store_damage(k->s), STORE_DAMAGED);
}

/* As the command sqlite3 does, or an older release that then refuses the directory. */
static void another_program_recovers_the_wal_of_a_killed_member(void **state)
{
    struct kit *k = *state;
    char path[PATH_SIZE];
    sqlite3 *db;
    int status;

    kit_close(k);
    if (fork() == 0) {
        assert_int_equal(kit_open(k), 0);
        fill(k);
        _exit(0);
    }
    assert_true(wait(&status) > 0 && status == 0);
    assert_int_equal(sqlite3_open(database(k, 1, path), &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "SELECT 1 FROM node", NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(db);
    assert_true(find(path, "name-of-file-59", 0) >= 0);
    assert_int_equal(kit_open(k), 0);
    assert_int_equal(count_unreadable(k), 0);
    assert_int_equal(scrub(k), 0);
}

static void a_rewrite_leaves_damage_in_an_unused_page_behind(void **state)
{
    struct kit *k = *state;
    char path[PATH_SIZE], gone[5 * PAGE];
    off_t at;

    memset(gone, '~', sizeof gone);
    fill(k);
    assert_int_equal(kit_put_bytes(k, STORE_ROOT_INO, "gone", gone, sizeof gone), 0);
    assert_int_equal(kit_unlink(k, STORE_ROOT_INO, "gone"), 0);
    assert_int_equal(kit_compact(k, k->res.rev), 0);
    kit_compact_all(k);
    kit_close(k);
    at = size_of(database(k, 1, path)) - PAGE / 2;
    flip(path, at, 0);
    assert_int_equal(kit_open(k), 0);
    assert_int_equal(scrub(k), QE_CORRUPT);
    assert_int_equal(store_rewrite(k->s, INT64_MAX), 0);
    assert_int_equal(store_damage(k->s), STORE_SOUND);
    assert_int_equal(count_unreadable(k) + scrub(k), 0);
}

static void a_copy_is_not_made_of_a_damaged_page(void **state)
{
    struct kit *k = *state;
    char path[PATH_SIZE], what[STORE_DAMAGE_SIZE];

    fill(k);
    kit_close(k);
    flip(path, find(database(k, 1, path), "KKKKKKKK", 0), 0);
    assert_int_equal(kit_open(k), 0);
    assert_int_equal(store_rewrite(k->s, INT64_MAX), QE_CORRUPT);
    store_damage_text(k->s, what);
    assert_non_null(strstr(what, "has a wrong checksum"));
    assert_int_equal(access(database(k, 2, path), F_OK), -1);
}

/* ---- Without ---- */

static void the_scrub_finds_a_wrong_name_wherever_it_stands(void **state)
{
    struct kit *k = *state;
    char path[PATH_SIZE];
    int found = 0;
    off_t at;

    fill(k);
    assert_int_equal(store_rewrite(k->s, INT64_MAX), 0); /* it leaves no remains of rows */
    for (int nth = 0; (at = find(database(k, 2, path), "name-of-file-33", nth)) >= 0; nth++) {
        assert_int_equal(scrub(k), 0);
        flip(path, at + 3, 0);
        if (scrub(k) == QE_CORRUPT) {
            assert_int_equal(count_unreadable(k), FILES);
            found++;
        }
        flip(path, at + 3, 0);
        kit_reopen(k);
    }
    assert_int_equal(found, 3); /* the row, its index, and its version */
}

static void the_scrub_finds_a_wrong_content(void **state)
{
    struct kit *k = *state;
    char path[PATH_SIZE];

    fill(k);
    assert_int_equal(store_rewrite(k->s, INT64_MAX), 0);
    flip(path, find(database(k, 2, path), "AAAAAAAA", LONG_BYTES / 2), 0);
    assert_int_equal(scrub(k), QE_CORRUPT);
    assert_int_equal(count_unreadable(k), 1);
}

static void level_7_brings_checksums_and_keeps_the_history(void **state)
{
    struct kit *k = *state;
    const uint64_t ino = (kit_put(k, STORE_ROOT_INO, "f", "old"), k->res.ino);
    const int64_t rev = k->res.rev;
    char path[PATH_SIZE];

    assert_int_equal(kit_put(k, STORE_ROOT_INO, "f", "new"), 0);
    fill(k);
    assert_int_equal(store_rewrite(k->s, INT64_MAX), 0);
    assert_false(kit_glance(k).has_sums); /* an older release may have to open it */
    assert_int_equal(count_unreadable(k), 0);
    raise_to_7(k);
    assert_int_equal(store_rewrite(k->s, PAGE), QE_DISKFULL);
    assert_int_equal(store_rewrite(k->s, INT64_MAX), 0);
    assert_true(kit_glance(k).has_sums);
    assert_int_equal(access(database(k, 2, path), F_OK), -1);
    assert_int_equal(deleted_files_open(), 0);
    kit_assert_content(k, rev, ino, "old");
    assert_int_equal(count_unreadable(k) + scrub(k), 0);
}

static void old_damage_gets_no_checksum(void **state)
{
    struct kit *k = *state;
    char path[PATH_SIZE];

    fill(k);
    assert_int_equal(store_rewrite(k->s, INT64_MAX), 0);
    flip(path, find(database(k, 2, path), "AAAAAAAA", LONG_BYTES / 2), 0);
    raise_to_7(k);
    assert_int_equal(store_rewrite(k->s, INT64_MAX), QE_CORRUPT);
    assert_false(kit_glance(k).has_sums);
    assert_int_equal(store_damage(k->s), STORE_DAMAGED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KIT_TEST(a_flipped_bit_in_any_page_is_found_and_never_read),
        cmocka_unit_test_setup_teardown(a_flipped_bit_in_the_wal_is_never_read, kit_setup,
                                        teardown_damaged),
        KIT_TEST(another_program_recovers_the_wal_of_a_killed_member),
        KIT_TEST(a_rewrite_leaves_damage_in_an_unused_page_behind),
        cmocka_unit_test_setup_teardown(a_copy_is_not_made_of_a_damaged_page, kit_setup,
                                        teardown_damaged),
        cmocka_unit_test_setup_teardown(the_scrub_finds_a_wrong_name_wherever_it_stands,
                                        kit_setup_at_6, kit_teardown),
        cmocka_unit_test_setup_teardown(the_scrub_finds_a_wrong_content, kit_setup_at_6,
                                        teardown_damaged),
        cmocka_unit_test_setup_teardown(level_7_brings_checksums_and_keeps_the_history,
                                        kit_setup_at_6, kit_teardown),
        cmocka_unit_test_setup_teardown(old_damage_gets_no_checksum, kit_setup_at_6,
                                        teardown_damaged),
    };

    return cmocka_run_group_tests_name("damage", tests, NULL, NULL);
}
