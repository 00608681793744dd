/* History that outlives the compacted revision: single cases. tests/model/check_kept.c has the
 * rule. */
#include <fcntl.h>
#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "store/internal.h"
#include "tests/unit/store/kit.h"

#define ROOT STORE_ROOT_INO
#define OK(call) assert_int_equal(call, 0)
#define SECRET "the old password"

enum { BUDGET = 64 << 10, MANY = 400 /* changes, which exceed it */, USER = 4711 };

static const int64_t HOUR_NS = INT64_C(3600) * 1000000000;

/* ---- Helpers ---- */

static int64_t head(struct kit *k)
{
    return kit_glance(k).rev;
}

/* Compacts all, as the leader does when the history is full. */
static void keep_within(struct kit *k, int64_t bytes)
{
    OK(kit_op(k, &(struct store_op){.kind = STORE_OP_COMPACT,
                                    .flags = STORE_COMPACT_KEEPS,
                                    .rev = head(k),
                                    .last = bytes}));
}

static void settle(struct kit *k)
{
    keep_within(k, BUDGET);
    kit_compact_all(k);
    assert_true(kit_glance(k).kept_bytes <= BUDGET);
}

static uint64_t make_dir(struct kit *k, uint64_t parent, const char *name)
{
    OK(kit_mkdir(k, parent, name));
    return k->res.ino;
}

static uint64_t rewrite(struct kit *k, uint64_t dir, const char *name, int times)
{
    for (int i = 0; i < times; i++)
        OK(kit_put(k, dir, name, "traffic"));
    return k->res.ino;
}

/* Each name is new, and lasts for a few revisions. */
static void come_and_go(struct kit *k, uint64_t dir, int times)
{
    for (int i = 0; i < times; i++) {
        char name[32];
        uint64_t job;

        snprintf(name, sizeof name, "job%" PRId64, head(k));
        job = make_dir(k, dir, name);
        rewrite(k, job, "state", 1);
        OK(kit_unlink(k, job, "state"));
        OK(kit_rmdir(k, dir, name));
    }
}

/* The file `name` has SECRET at the revision that is returned, and another content behind it. */
static int64_t change_secret(struct kit *k, uint64_t dir, const char *name)
{
    OK(kit_put(k, dir, name, SECRET));
    OK(kit_put(k, dir, name, "new"));
    return head(k) - 1;
}

static void assert_secret(struct kit *k, int64_t at, uint64_t dir, const char *name)
{
    kit_assert_content(k, at, kit_lookup(k, at, dir, name), SECRET);
}

static int64_t floor_for(struct kit *k, uint32_t uid, const char *path, const char *cause)
{
    struct buf busy = {0};
    int64_t rev;

    OK(store_floor(k->r, &(struct store_today){.user = {uid, uid}}, kit_str(path), 0, &rev, &busy));
    assert_string_equal(buf_cstr(&busy), cause);
    buf_fini(&busy);
    return rev;
}

static int64_t number(struct kit *k, const char *sql)
{
    int64_t n;

    OK(conn_pragma(&k->s->conn, sql, &n));
    return n;
}

static bool has_secret(const char *path)
{
    static char bytes[4 << 20];
    const int fd = open(path, O_RDONLY);
    const ssize_t len = read(fd, bytes, sizeof bytes);

    assert_in_range(len, 1, sizeof bytes - 1);
    close(fd);
    return memmem(bytes, (size_t)len, SECRET, strlen(SECRET));
}

static bool copy_has_secret(struct kit *k)
{
    char path[80];

    kit_copy_out(k, path);
    return has_secret(path);
}

/* What the leader does at that time. False: nothing. */
static bool lead(struct kit *k, int64_t time_ns, bool lacks_room)
{
    struct store_op op = {.kind = STORE_OP_COMPACT};

    op.rev = store_compact_wanted(k->s, time_ns, NULL);
    if (!store_compact_terms(k->s, time_ns, lacks_room, &op))
        return false;
    OK(kit_op(k, &op));
    kit_compact_all(k);
    return true;
}

/* ---- Who loses ---- */

static void a_quiet_file_keeps_its_history_beside_a_busy_one(void **state)
{
    struct kit *k = *state;
    const uint64_t app = make_dir(k, ROOT, "app");
    const int64_t old = change_secret(k, app, "conf");
    const uint64_t busy = rewrite(k, app, "beat", MANY);
    struct store_attr attr;

    settle(k);
    assert_secret(k, old, app, "conf");
    assert_int_equal(floor_for(k, 0, "app/conf", ""), 0);
    assert_int_equal(store_getattr(k->r, old + 5, busy, &attr), QE_STALE);
    assert_in_range(floor_for(k, 0, "app", "app/beat"), old + 6, head(k) - 10);
}

/* The leader's command alone takes no version away, also none that exceeds the budget. */
static void a_busy_file_keeps_its_history_until_this_member_deletes_it(void **state)
{
    struct kit *k = *state;
    const int64_t old = change_secret(k, ROOT, "beat");
    const uint64_t busy = rewrite(k, ROOT, "beat", MANY);
    struct store_attr attr;

    keep_within(k, BUDGET);
    assert_true(kit_glance(k).compacted > old);
    assert_secret(k, old, ROOT, "beat");
    kit_compact_all(k);
    assert_int_equal(store_getattr(k->r, old, busy, &attr), QE_STALE);
}

static void the_cause_has_only_names_that_the_user_may_list(void **state)
{
    struct kit *k = *state;
    const uint64_t app = make_dir(k, ROOT, "app"), run = make_dir(k, app, "run");

    OK(kit_chmod(k, ROOT, 0755));
    rewrite(k, run, "beat", MANY);
    settle(k);
    floor_for(k, USER, "app", "app/run/beat");
    OK(kit_chmod(k, run, 0711));
    floor_for(k, USER, "app", "app/run/");
    OK(kit_chmod(k, run, 0700));
    assert_int_equal(floor_for(k, USER, "app", ""), 0);
    floor_for(k, 0, "app", "app/run/beat");
}

static void a_removed_directory_outlives_names_that_come_and_go_beside_it(void **state)
{
    struct kit *k = *state;
    const uint64_t conf = make_dir(k, ROOT, "conf");
    const int64_t born = head(k), old = change_secret(k, conf, "a");

    come_and_go(k, ROOT, 20);
    OK(kit_unlink(k, conf, "a"));
    OK(kit_rmdir(k, ROOT, "conf"));
    come_and_go(k, ROOT, MANY);
    settle(k);
    assert_int_equal(floor_for(k, 0, "conf", "./"), born - 1);
    assert_int_equal(kit_lookup(k, old, ROOT, "conf"), conf);
    assert_secret(k, old, conf, "a");
    kit_assert_list(k, old, conf, "a");
}

static void a_directory_that_is_moved_takes_its_weight_along(void **state)
{
    struct kit *k = *state;
    const uint64_t busy = make_dir(k, ROOT, "busy"), conf = make_dir(k, busy, "conf");

    rewrite(k, conf, "a", 60);
    settle(k);
    OK(kit_rename(k, busy, "conf", ROOT, "conf", 0));
    for (char name[] = "a"; *name <= 'h'; name[0]++)
        rewrite(k, busy, name, 60);
    settle(k);
    assert_int_equal(floor_for(k, 0, "busy/conf", ""), 0);
}

/* They have no parent, and count all the same. */
static void changes_of_the_root_are_within_the_budget(void **state)
{
    struct kit *k = *state;

    for (uint32_t i = 0; i < MANY; i++)
        OK(kit_chmod(k, ROOT, i % 2 ? 0755 : 0775));
    settle(k);
    assert_in_range(number(k, "SELECT count(*) FROM ver"), 2, MANY - 100);
    floor_for(k, 0, "conf", ".");
}

/* ---- What is shown ---- */

static void the_message_outlives_the_first_row_of_its_revision(void **state)
{
    struct kit *k = *state;
    const uint64_t busy = rewrite(k, ROOT, "busy", 1), quiet = rewrite(k, ROOT, "quiet", 1);
    const struct store_edit edit = {STORE_EDIT_APPEND, 0, B("x")};
    const struct store_op ops[] = {
        {.kind = STORE_OP_COMMIT, .ino = busy, .edits = &edit, .n_edits = 1},
        {.kind = STORE_OP_COMMIT, .ino = quiet, .edits = &edit, .n_edits = 1},
        {.kind = STORE_OP_COMMIT, .ino = busy, .edits = &edit, .n_edits = 1}};
    struct store_command cmd = kit_command(k, ops, 3);
    struct store_revision r;
    int64_t rev;

    cmd.author.name[STORE_AUTHOR_MESSAGE] = "why";
    OK(kit_apply(k, &cmd, 1));
    rev = head(k);
    rewrite(k, ROOT, "busy", MANY);
    settle(k);
    assert_true(floor_for(k, 0, "busy", "busy") > rev);
    OK(store_revision_after(k->r, rev - 1, &r));
    assert_int_equal(r.rev, rev);
    assert_string_equal(r.author.name[STORE_AUTHOR_MESSAGE], "why");
}

static bool take_first(void *data, const struct store_event *e)
{
    *(struct store_event *)data = *e;
    return false;
}

static void a_file_from_a_forgotten_directory_still_arrives(void **state)
{
    struct kit *k = *state;
    const uint64_t conf = make_dir(k, ROOT, "conf"), jobs = make_dir(k, ROOT, "jobs");
    const uint64_t stage = make_dir(k, jobs, "stage");
    struct store_dir_at dir;
    struct store_event e;
    int64_t rev;

    OK(kit_put(k, stage, "a", SECRET));
    OK(kit_rename(k, stage, "a", conf, "a", 0));
    rev = head(k);
    OK(kit_rmdir(k, jobs, "stage"));
    come_and_go(k, jobs, MANY);
    settle(k);
    assert_int_equal(floor_for(k, 0, "conf", ""), 0);
    OK(store_kept_events(k->r, rev - 1, take_first, &e));
    assert_true(e.rev == rev && e.op == STORE_EV_RENAME && e.parent == conf);
    assert_int_equal(store_dir_at(k->r, rev, e.sub, e.old_parent, &dir), QE_STALE);
    assert_secret(k, rev, conf, "a");
}

/* A deleted file is guarded by the next file of its name, which may be forgotten first. */
static void a_forgotten_heir_opens_no_file(void **state)
{
    struct kit *k = *state;
    struct store_today user = {.user = {USER, USER}};
    const uint64_t file = rewrite(k, ROOT, "f", 1);

    OK(kit_chmod(k, ROOT, 0755));
    rewrite(k, ROOT, "other", 100);
    OK(kit_unlink(k, ROOT, "f"));
    OK(kit_chmod(k, rewrite(k, ROOT, "f", 1), 0600));
    OK(kit_unlink(k, ROOT, "f"));
    assert_int_equal(store_today_allows(k->r, &user, file, 4), QE_ACCES);
    come_and_go(k, ROOT, MANY);
    settle(k);
    assert_int_equal(number(k, "SELECT count(*) FROM name_h WHERE name = x'66'"), 0);
    kit_assert_content(k, 10, file, "traffic");
    assert_int_equal(store_today_allows(k->r, &user, file, 4), QE_STALE);
}

/* The versions of the first life go as any others, and no write waits for that. */
static void a_number_that_is_used_again_releases_its_charges(void **state)
{
    struct kit *k = *state;
    const uint64_t ino = rewrite(k, ROOT, "f", 100);
    const struct store_op again = {
        .kind = STORE_OP_CREATE, .parent = ROOT, .name = B("g"), .new_ino = ino, .mode = 0644};
    const int64_t last = head(k);

    OK(kit_unlink(k, ROOT, "f"));
    settle(k);
    OK(kit_op(k, &again));
    assert_int_equal(number(k, "SELECT count(*) FROM kept"), 100);
    kit_check(k);
    kit_assert_content(k, last, kit_lookup(k, last, ROOT, "f"), "traffic");
    kit_assert_list(k, last + 1, ROOT, "");
    keep_within(k, 0);
    kit_compact_all(k);
    assert_int_equal(kit_glance(k).kept_bytes, 0);
    assert_int_equal(number(k, "SELECT count(*) FROM ver"), 2);
    kit_assert_content(k, STORE_HEAD, ino, "");
}

/* ---- Forgetting ---- */

static void below_level_8_nothing_is_kept(void **state)
{
    struct kit *k = *state;

    OK(kit_op(k, &(struct store_op){.kind = STORE_OP_LEVEL, .rev = STORE_KEPT_LEVEL - 1}));
    OK(kit_set(k, "retain", "revisions:100"));
    change_secret(k, ROOT, "conf");
    rewrite(k, ROOT, "busy", 200);
    assert_true(lead(k, k->time_ns, false));
    assert_int_equal(kit_glance(k).forgotten, kit_glance(k).compacted);
    assert_false(copy_has_secret(k));
    assert_int_equal(number(k, "SELECT format FROM meta"), 9);
}

static void compact_acts_below_the_compacted_revision_and_on_copies(void **state)
{
    struct kit *k = *state;
    const int64_t old = change_secret(k, ROOT, "conf");
    const uint64_t file = k->res.ino;
    struct store_attr attr;

    rewrite(k, ROOT, "busy", MANY);
    settle(k);
    OK(kit_compact(k, old));
    assert_true(copy_has_secret(k));
    kit_compact_all(k);
    OK(kit_compact(k, old + 1));
    assert_int_equal(store_getattr(k->r, old, file, &attr), QE_STALE);
    assert_false(copy_has_secret(k)); /* before this store has deleted a row */
    assert_int_equal(kit_compact(k, old + 1), QE_STALE);
    assert_int_equal(floor_for(k, 0, "conf", ""), old + 1);
}

static void a_wipe_waits_for_the_kept_changes(void **state)
{
    struct kit *k = *state;

    change_secret(k, ROOT, "conf");
    settle(k);
    OK(kit_compact(k, head(k))); /* so no pass is due */
    OK(store_want_wipe(k->s));
    assert_int_equal(store_wipe(k->s, store_wipe_wanted(k->s), INT64_MAX), QE_AGAIN);
    kit_compact_all(k);
    OK(store_wipe(k->s, store_wipe_wanted(k->s), INT64_MAX));
    assert_false(has_secret(k->s->path));
}

static void a_wipe_forgets_for_all_paths(void **state)
{
    struct kit *k = *state;

    change_secret(k, ROOT, "conf");
    settle(k);
    OK(kit_op(k, &(struct store_op){.kind = STORE_OP_COMPACT, .flags = STORE_COMPACT_WIPE}));
    assert_false(copy_has_secret(k));
    kit_compact_all(k);
    OK(store_wipe(k->s, store_wipe_wanted(k->s), INT64_MAX));
    assert_false(has_secret(k->s->path));
}

static void a_limit_of_time_forgets_without_traffic(void **state)
{
    struct kit *k = *state;
    int64_t young;

    OK(kit_set(k, "retain", "revisions:1000,time:24h"));
    change_secret(k, ROOT, "old");
    k->time_ns += 12 * HOUR_NS;
    OK(kit_put(k, ROOT, "young", "1"));
    young = head(k);
    OK(kit_put(k, ROOT, "young", "2"));
    k->time_ns += HOUR_NS;
    rewrite(k, ROOT, "busy", 1200);
    assert_true(lead(k, k->time_ns, false));
    assert_true(copy_has_secret(k));
    assert_false(lead(k, 0, false)); /* the clock is in doubt */
    assert_true(lead(k, k->time_ns + 13 * HOUR_NS, false));
    assert_false(lead(k, k->time_ns + 13 * HOUR_NS, false));
    assert_false(copy_has_secret(k));
    kit_assert_content(k, young, kit_lookup(k, young, ROOT, "young"), "1");
}

static void a_disk_that_fills_shrinks_the_budget(void **state)
{
    static char big[100000];
    struct kit *k = *state;
    const int64_t old = change_secret(k, ROOT, "conf");

    for (int i = 0; i < 40; i++)
        OK(kit_put_bytes(k, ROOT, "big", big, sizeof big));
    keep_within(k, 256 << 20);
    kit_compact_all(k);
    assert_true(lead(k, k->time_ns, true));
    assert_false(lead(k, k->time_ns, true));
    assert_true(kit_glance(k).kept_bytes <= STORE_COMPACT_HALF_MIN);
    assert_true(store_used_bytes(k->s) < 2 * STORE_COMPACT_HALF_MIN);
    assert_secret(k, old, ROOT, "conf");
}

/* Some names go before compaction passes their changes, and some behind it. */
static void names_that_come_and_go_leave_nothing_behind(void **state)
{
    static const char rows[] = "SELECT (SELECT count(*) FROM node) + (SELECT count(*) FROM ver) + "
                               "(SELECT count(*) FROM name_h) + (SELECT count(*) FROM kept)";
    struct kit *k = *state;
    const uint64_t conf = make_dir(k, ROOT, "conf");
    const int64_t old = change_secret(k, conf, "a");

    for (int round = 0; round < 150; round++) {
        const uint64_t dir = make_dir(k, ROOT, "long");

        rewrite(k, dir, "f", 2);
        OK(kit_unlink(k, dir, "f"));
        rewrite(k, dir, "f", 2);
        come_and_go(k, ROOT, 3);
        settle(k);
        OK(kit_unlink(k, dir, "f"));
        OK(kit_rmdir(k, ROOT, "long"));
        assert_true(number(k, rows) < BUDGET / 64);
    }
    assert_secret(k, old, conf, "a");
    keep_within(k, 0);
    kit_compact_all(k);
    assert_int_equal(number(k, rows), 6);
}

/* The victim is the end of a long chain of versions and of bindings, which all have to go first. */
static void each_step_of_forgetting_changes_few_rows(void **state)
{
    struct kit *k = *state;
    const uint64_t conf = make_dir(k, ROOT, "conf"), jobs = make_dir(k, ROOT, "jobs");
    bool more = true;

    for (int i = 0; i < 20; i++) {
        rewrite(k, jobs, "x", 1);
        OK(kit_unlink(k, jobs, "x"));
    }
    rewrite(k, jobs, "x", 1);
    rewrite(k, conf, "f", 20);
    settle(k);
    OK(kit_rename(k, conf, "f", jobs, "x", 0));
    OK(kit_unlink(k, jobs, "x"));
    rewrite(k, conf, "f", 1);
    come_and_go(k, jobs, MANY / 4);
    keep_within(k, BUDGET);
    while (more) {
        const int before = sqlite3_total_changes(k->s->conn.db);

        OK(store_maintain(k->s, 0, false, &more));
        assert_in_range(sqlite3_total_changes(k->s->conn.db) - before, 0, 10);
    }
    OK(kit_compact(k, head(k)));
    for (more = true; more;) {
        const int before = sqlite3_total_changes(k->s->conn.db);

        OK(store_maintain(k->s, 0, false, &more));
        assert_in_range(sqlite3_total_changes(k->s->conn.db) - before, 0, 10);
    }
    assert_int_equal(kit_glance(k).kept_bytes, 0);
}

/* ---- The check ---- */

static void note_damage(void *data, const char *line)
{
    buf_printf(data, "%s\n", line);
}

static void assert_found(const char *sql, const char *words)
{
    struct kit k = {0};
    struct buf said = {0};
    char path[100];
    uint64_t conf;

    kit_init(&k);
    conf = make_dir(&k, ROOT, "conf");
    rewrite(&k, conf, "a", 5);
    OK(kit_rename(&k, conf, "a", conf, "b", 0));
    settle(&k);
    kit_close(&k);
    snprintf(path, sizeof path, "%s/state-1.db", k.dir);
    kit_sql(path, sql);
    assert_int_not_equal(store_check(k.dir, note_damage, &said, NULL), 0);
    if (!strstr(buf_cstr(&said), words))
        fail_msg("%s: the check says\n%s", sql, buf_cstr(&said));
    buf_fini(&said);
    kit_fini(&k);
}

static void the_check_finds_damage_in_the_kept_history(void **state)
{
    (void)state;
    assert_found("UPDATE meta SET kept_bytes = kept_bytes + 1", "the kept history's size");
    assert_found("UPDATE kept SET bytes = 1 WHERE seq >> 20 = 5", "the kept history's size");
    assert_found("UPDATE kept SET place = 7 WHERE seq >> 20 = 5", "missing or invalid");
    assert_found("UPDATE meta SET kept_bytes = kept_bytes - (SELECT bytes FROM kept LIMIT 1);"
                 "DELETE FROM kept WHERE seq >> 20 = 4",
                 "5 compacted changes are kept, but 4 are recorded");
    assert_found("DELETE FROM ver WHERE seq >> 20 = 3", "missing or invalid");
    assert_found("DELETE FROM ver WHERE seq >> 20 = 5", "2 versions belong to no inode");
    assert_found("DELETE FROM name_h", "had until revision 8 is missing");
    assert_found("UPDATE name_h SET from_rev = 4", "had until revision 8 is missing");
    assert_found("UPDATE ver SET value = x'74726166666978' WHERE seq >> 20 = 4", "wrong checksum");
}

/* The log reads its events in one transaction, and their writers in the next. */
static void asking_for_the_writer_of_a_forgotten_change_finds_no_damage(void **state)
{
    struct kit *k = *state;
    const uint64_t ino = rewrite(k, ROOT, "busy", 2);
    const int64_t put = head(k);
    struct store_writer writer;

    OK(kit_chmod(k, ino, 0600));
    rewrite(k, ROOT, "busy", MANY);
    settle(k);
    assert_int_equal(store_actor(k->r, put, 0, STORE_EV_PUT, &writer), QE_STALE);
    assert_int_equal(store_actor(k->r, put + 1, 0, STORE_EV_ATTRIB, &writer), QE_STALE);
    assert_int_equal(store_damage(k->s), STORE_SOUND);
}

/* ---- Times ---- */

static int64_t revision_at(struct kit *k, int64_t time_ns)
{
    int64_t rev;

    OK(store_rev_at(k->r, time_ns, &rev));
    return rev;
}

static int64_t pause_for_an_hour(struct kit *k)
{
    k->time_ns += HOUR_NS;
    return k->time_ns - HOUR_NS / 2;
}

static void a_busy_file_does_not_seem_missing_at_a_time_when_it_was_there(void **state)
{
    struct kit *k = *state;
    const uint64_t dir = make_dir(k, ROOT, "app");
    struct store_attr attr;
    int64_t then;

    change_secret(k, dir, "conf");
    pause_for_an_hour(k);
    rewrite(k, dir, "state", 20);
    then = pause_for_an_hour(k);
    rewrite(k, dir, "state", MANY);
    settle(k);
    assert_int_equal(store_lookup(k->r, revision_at(k, then), dir, "state", 5, &attr), QE_STALE);
    kit_assert_content(k, revision_at(k, then), kit_lookup(k, STORE_HEAD, dir, "conf"), "new");
}

static void a_writer_with_a_wrong_clock_misdates_nothing(void **state)
{
    struct kit *k = *state;
    const struct store_op op = {.kind = STORE_OP_MKDIR,
                                .parent = ROOT,
                                .name = B("other"),
                                .new_ino = kit_ino(k, STORE_DIR)};
    struct store_command cmd;
    int64_t then;

    OK(kit_put(k, ROOT, "conf", SECRET));
    then = pause_for_an_hour(k);
    OK(kit_put(k, ROOT, "conf", "new"));
    cmd = kit_command(k, &op, 1);
    cmd.time_ns -= 10000 * HOUR_NS;
    OK(kit_apply(k, &cmd, 1));
    pause_for_an_hour(k);
    rewrite(k, ROOT, "busy", 1);
    settle(k);
    assert_secret(k, revision_at(k, then), ROOT, "conf");
}

static void the_time_in_the_log_names_its_revision(void **state)
{
    struct kit *k = *state;
    const int64_t rev = change_secret(k, ROOT, "conf"), logged = k->time_ns;

    pause_for_an_hour(k);
    rewrite(k, ROOT, "busy", 2);
    settle(k);
    assert_int_equal(revision_at(k, logged), rev + 1);
}

static void a_time_that_0_11_has_not_kept_is_refused_and_still_expires(void **state)
{
    struct kit *k = *state;
    const int64_t rev = change_secret(k, ROOT, "conf"), then = pause_for_an_hour(k);

    pause_for_an_hour(k);
    rewrite(k, ROOT, "busy", 1);
    settle(k);
    OK(conn_exec(&k->s->conn, "DELETE FROM time WHERE t < (SELECT max(t) FROM time)"));
    assert_int_equal(store_rev_at(k->r, then, &(int64_t){0}), QE_NODATA);
    assert_secret(k, rev, ROOT, "conf");
    OK(kit_set(k, "retain", "revisions:1000,time:1h"));
    assert_true(lead(k, k->time_ns, false));
    assert_int_equal(kit_glance(k).forgotten, rev + 1);
}

static void the_times_of_forgotten_changes_go_too(void **state)
{
    struct kit *k = *state;

    for (int i = 0; i < 10 * MANY; i++) {
        k->time_ns += STORE_TIME_STEP_NS;
        rewrite(k, ROOT, "busy", 1);
        if (i % 50 == 49)
            settle(k);
    }
    assert_in_range(number(k, "SELECT count(*) FROM time"), 100,
                    3 * number(k, "SELECT count(*) FROM ver"));
}

/* ---- Large trees ---- */

static void a_file_that_was_saved_once_outlasts_many_busy_neighbours(void **state)
{
    struct kit *k = *state;
    static const char large[4 << 10] = SECRET;
    int64_t rev;

    OK(kit_put_bytes(k, ROOT, "site.conf", large, sizeof large));
    rev = head(k);
    OK(kit_put(k, ROOT, "site.conf", "new"));
    for (int i = 0; i < 40; i++) {
        char name[16];

        snprintf(name, sizeof name, "beat%d", i);
        rewrite(k, ROOT, name, 20);
    }
    settle(k);
    assert_true(floor_for(k, 0, "site.conf", "") <= rev);
}

/* A revision replaces all files of the directory. */
static void deploy(struct kit *k, uint64_t dir, int n_files, bool replaces)
{
    enum { BATCH = 500 };
    static struct store_op ops[2 * BATCH];
    static char names[BATCH][16];

    for (int first = 0; first < n_files; first += BATCH) {
        size_t n = 0;

        for (int i = 0; i < BATCH; i++) {
            struct store_op op = {.kind = STORE_OP_UNLINK, .parent = dir};

            snprintf(names[i], sizeof *names, "%d", first + i);
            op.name = kit_str(names[i]);
            if (replaces)
                ops[n++] = op;
            op.kind = STORE_OP_CREATE;
            op.new_ino = kit_ino(k, STORE_FILE);
            ops[n++] = op;
        }
        OK(kit_ops(k, ops, n));
    }
}

static void a_search_that_gives_up_keeps_what_it_has_proven(void **state)
{
    struct kit *k = *state;
    const uint64_t dir = make_dir(k, ROOT, "conf");
    int64_t first = 0, last_but_one = 0;

#ifndef QFS_FAILPOINTS
    skip();
#endif
    for (int i = 0; i < 8; i++) {
        first = i == 1 ? head(k) : first;
        last_but_one = head(k);
        deploy(k, dir, 500, i > 0);
    }
    keep_within(k, INT64_C(1) << 30);
    kit_compact_all(k);
    assert_true(floor_for(k, 0, "conf", "") <= first);
    OK(setenv("QUORUMFS_TEST_FLOOR_VISITS", "1500", 1));
    assert_in_range(floor_for(k, 0, "conf", ""), first + 1, last_but_one);
    OK(store_check_kept(k->r, &(struct store_today){0}, B("conf"), first, first + 1));
    OK(unsetenv("QUORUMFS_TEST_FLOOR_VISITS"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KIT_TEST(a_quiet_file_keeps_its_history_beside_a_busy_one),
        KIT_TEST(a_busy_file_keeps_its_history_until_this_member_deletes_it),
        KIT_TEST(the_cause_has_only_names_that_the_user_may_list),
        KIT_TEST(a_removed_directory_outlives_names_that_come_and_go_beside_it),
        KIT_TEST(a_directory_that_is_moved_takes_its_weight_along),
        KIT_TEST(changes_of_the_root_are_within_the_budget),
        KIT_TEST(the_message_outlives_the_first_row_of_its_revision),
        KIT_TEST(a_file_from_a_forgotten_directory_still_arrives),
        KIT_TEST(a_forgotten_heir_opens_no_file),
        KIT_TEST(a_number_that_is_used_again_releases_its_charges),
        KIT_TEST_AT_1(below_level_8_nothing_is_kept),
        KIT_TEST(compact_acts_below_the_compacted_revision_and_on_copies),
        KIT_TEST(a_wipe_waits_for_the_kept_changes),
        KIT_TEST(a_wipe_forgets_for_all_paths),
        KIT_TEST(a_limit_of_time_forgets_without_traffic),
        KIT_TEST(a_disk_that_fills_shrinks_the_budget),
        KIT_TEST(names_that_come_and_go_leave_nothing_behind),
        KIT_TEST(each_step_of_forgetting_changes_few_rows),
        KIT_TEST(asking_for_the_writer_of_a_forgotten_change_finds_no_damage),
        KIT_TEST(a_busy_file_does_not_seem_missing_at_a_time_when_it_was_there),
        KIT_TEST(a_writer_with_a_wrong_clock_misdates_nothing),
        KIT_TEST(the_time_in_the_log_names_its_revision),
        KIT_TEST(a_time_that_0_11_has_not_kept_is_refused_and_still_expires),
        KIT_TEST(the_times_of_forgotten_changes_go_too),
        KIT_TEST(a_file_that_was_saved_once_outlasts_many_busy_neighbours),
        KIT_TEST(a_search_that_gives_up_keeps_what_it_has_proven),
        cmocka_unit_test(the_check_finds_damage_in_the_kept_history),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
