/* Which mode and owner a file has while its new content waits for the commit, and afterwards. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sys/stat.h>

#include "fs/mount/file/rights.h"

enum { ANN = 1000, BOB = 1001, STAFF = 50, GUESTS = 51 };
enum { MODE = STORE_ATTR_MODE, UID = STORE_ATTR_UID, GID = STORE_ATTR_GID };

static struct store_attr file_with(struct rights_values v)
{
    return (struct store_attr){.mode = S_IFREG | v.mode, .uid = v.uid, .gid = v.gid};
}

/* It names only what differs. */
static struct store_op change_between(struct rights_values from, struct rights_values to)
{
    struct store_op op = {.mode = to.mode, .uid = to.uid, .gid = to.gid};

    op.valid |= from.mode != to.mode ? MODE : 0;
    op.valid |= from.uid != to.uid ? UID : 0;
    op.valid |= from.gid != to.gid ? GID : 0;
    return op;
}

static void assert_rights(size_t row, const struct store_attr *file, struct rights_values v)
{
    if (file->mode != (S_IFREG | v.mode) || file->uid != v.uid || file->gid != v.gid)
        fail_msg("row %zu has %o %u:%u", row, file->mode & 07777, file->uid, file->gid);
}

static void commit(const struct rights *rights, struct store_attr *file)
{
    struct store_op op = {0};

    rights_commit(rights, file, &op);
    rights_set(&op, file);
}

static void until_the_commit_a_file_allows_only_what_old_and_new_rights_do(void **state)
{
    static const struct {
        struct rights_values old, wanted, meanwhile;
        bool widens;
    } rows[] = {
        {{0640, ANN, STAFF}, {0604, ANN, STAFF}, {0600, ANN, STAFF}, true},
        {{0640, ANN, STAFF}, {0600, ANN, STAFF}, {0600, ANN, STAFF}, false},
        {{0640, ANN, STAFF}, {0640, ANN, GUESTS}, {0600, ANN, STAFF}, true},
        {{0600, ANN, STAFF}, {0600, ANN, GUESTS}, {0600, ANN, STAFF}, false},
        {{0600, ANN, STAFF}, {0600, 0, STAFF}, {0600, 0, STAFF}, false},
        {{04755, ANN, STAFF}, {04755, BOB, STAFF}, {0755, 0, STAFF}, true},
        {{02755, ANN, STAFF}, {02755, ANN, GUESTS}, {0755, ANN, STAFF}, true},
        {{02644, ANN, STAFF}, {02644, BOB, STAFF}, {02644, 0, STAFF}, true},
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct store_op set = change_between(rows[i].old, rows[i].wanted), at_once;
        struct store_attr file = file_with(rows[i].old);

        assert_int_equal(rights_widen(&file, &set), rows[i].widens);
        if (rights_narrow(&file, &file, &set, &at_once))
            rights_set(&at_once, &file);
        assert_rights(i, &file, rows[i].meanwhile);
        rights_set(&set, &file);
        assert_rights(i, &file, rows[i].wanted);
    }
}

static void a_later_change_on_another_machine_stays_unless_it_came_with_a_content(void **state)
{
    static const struct rights_values old = {0700, 0, 0}, wanted = {06755, ANN, STAFF};
    static const struct {
        struct rights_values later, result;
        bool has_new_content;
    } rows[] = {
        {{0700, 0, 0}, {06755, ANN, STAFF}},
        {{04500, 0, 0}, {0500, ANN, STAFF}},
        {{0700, BOB, 0}, {0755, BOB, STAFF}},
        {{0700, 0, GUESTS}, {0755, ANN, GUESTS}},
        {{0777, BOB, GUESTS}, {0755, ANN, STAFF}, true},
    };
    const struct store_op set = change_between(old, wanted);

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct store_attr file = file_with(old);
        struct rights rights = {0};

        file.version = 1;
        rights_add(&rights, &set, &file);
        file = file_with(rows[i].later);
        file.version = 1 + rows[i].has_new_content;
        commit(&rights, &file);
        assert_rights(i, &file, rows[i].result);
    }
}

static const struct collision {
    uint32_t maker, was_set;
    struct rights_values own, other, result;
    int err;
    bool other_has_content;
} collisions[] = {
    {ANN, 0, {0600, ANN, STAFF}, {0666, ANN, STAFF}, {0600, ANN, STAFF}},
    {ANN, 0, {0644, ANN, STAFF}, {0600, ANN, STAFF}, {0600, ANN, STAFF}},
    {ANN, 0, {0640, ANN, STAFF}, {0640, ANN, GUESTS}, {0600, ANN, GUESTS}},
    {ANN, 0, {0640, ANN, STAFF}, {0660, BOB, STAFF}, {0660, BOB, STAFF}},
    {ANN, 0, {0640, ANN, STAFF}, {0622, BOB, GUESTS}, .err = QE_ACCES},
    {ANN, 0, {0600, ANN, STAFF}, {0622, BOB, STAFF}, .err = QE_ACCES},
    {ANN, 0, {0600, ANN, STAFF}, {0622, 0, 0}, {0622, 0, 0}},
    {ANN, 0, {0600, ANN, STAFF}, {0666, 0, 0}, .err = QE_ACCES},
    {ANN, MODE, {0644, ANN, STAFF}, {0666, BOB, STAFF}, .err = QE_PERM},
    {ANN, MODE, {0644, ANN, STAFF}, {0600, ANN, STAFF}, {0644, ANN, STAFF}},
    {ANN, MODE, {0644, ANN, STAFF}, {0600, ANN, STAFF}, {0600, ANN, STAFF}, 0, true},
    {0, MODE, {04755, 0, 0}, {0644, BOB, 0}, {0755, BOB, 0}},
    {0, MODE, {02755, 0, 0}, {0644, 0, STAFF}, {0755, 0, STAFF}},
    {0, UID, {0600, ANN, 0}, {0600, ANN, 0}, {0600, ANN, 0}},
    {0, UID | GID, {0640, ANN, STAFF}, {0640, 0, 0}, {0640, ANN, STAFF}},
    {0, UID | GID, {0640, ANN, STAFF}, {0640, 0, 0}, {0600, 0, 0}, 0, true},
};

static void of_two_new_files_with_one_name_neither_content_gets_more_readers(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof collisions / sizeof *collisions; i++) {
        const struct collision *row = &collisions[i];
        const struct creation own = {.mode = row->own.mode,
                                     .uid = row->own.uid,
                                     .gid = row->own.gid,
                                     .was_set = row->was_set,
                                     .who.uid = row->maker};
        struct store_attr other = file_with(row->other);
        struct rights rights;

        other.size = row->other_has_content;
        if (rights_of_maker(&own, &other, &rights) != row->err)
            fail_msg("row %zu has a wrong answer", i);
        commit(&rights, &other);
        if (!row->err)
            assert_rights(i, &other, row->result);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(until_the_commit_a_file_allows_only_what_old_and_new_rights_do),
        cmocka_unit_test(a_later_change_on_another_machine_stays_unless_it_came_with_a_content),
        cmocka_unit_test(of_two_new_files_with_one_name_neither_content_gets_more_readers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
