/* Each cell of the table in fs/mount/commit/README.md. A writer has edits or a commit on its way,
 * and a caller in each relation makes each operation. The test looks at what becomes of the edits.
 */
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "fs/mount/commit/order.h"
#include "fs/mount/commit/rules.h"
#include "fs/mount/file/holder.h"
#include "tests/unit/fs/files.h"

/* The columns are HOLDER, OWN, THREAD, SCRIPT, UNLOCKED, SESSION and STRANGER. An operation that
 * goes by the name has no open file, so the second and the third do not apply. */
static const struct {
    const char *name;
    bool by_name;
    const char *cells[REL_N];
} rows[OP_N] = {
    [OP_READ] = {"read", false, {"commit", "", "", "", "", "", ""}},
    [OP_USE] = {"use", false, {"commit", "unasked", "", "old join", "", "", ""}},
    [OP_SEEK] = {"seek", false, {"", "unasked", "", "unasked show", "", "", ""}},
    [OP_CUT] = {"cut", false, {"commit", "unasked", "", "old join", "", "", ""}},
    [OP_SIZE] = {"size", true, {"commit", NULL, NULL, "", "", "", ""}},
    [OP_OPEN_READ] = {"open to read", true, {"", NULL, NULL, "appends", "", "", ""}},
    [OP_OPEN_SHARED] = {"open to share", true, {"", NULL, NULL, "old", "", "", ""}},
    [OP_OPEN_TRUNC] = {"O_TRUNC", false, {"commit", NULL, "", "void", "", "", ""}},
    [OP_RIGHTS] = {"chmod", true, {"wait join", NULL, NULL, "wait join", "wait join", "", ""}},
    [OP_FSYNC] = {"fsync", false, {"report", "report", "", "report", "report", "", ""}},
    [OP_RENAME] = {"rename",
                   true,
                   {"report", NULL, NULL, "report", "report", "appends", "appends"}},
    [OP_UNLOCK] = {"unlock", false, {"report", "report", "", "", "", "", ""}},
};

/* What the writer has done before the call. */
enum past { APPENDED, EDITED, REPLACED, SENT_UNASKED, SENT_BY_FSYNC, PAST_N };

struct scene {
    struct handle *writer, *used; /* `used` is NULL for a call by name */
    struct call call;
    struct file_lock lock;
    struct asker fsync;
};

static void settle_all(void)
{
    while (n_arrived < n_sent)
        is_applied();
    while (n_sent)
        buf_fini(&sent[--n_sent].bytes);
    n_arrived = 0;
}

static void write_past(struct scene *s, enum past past)
{
    s->writer->append = past == APPENDED;
    if (past == REPLACED)
        assert_int_equal(draft_truncate(s->writer, 0), 0);
    write_at(s->writer, 0, "new");
    if (past == SENT_UNASKED)
        commit_idle(s->writer);
    if (past == SENT_BY_FSYNC)
        commit_fsync(request(&s->fsync, MAKER, 0), s->writer);
}

static void begin(struct scene *s, enum operation op, enum relation relation, enum past past)
{
    static const pid_t callers[REL_N] = {MAKER, MAKER,        MAKER + 1, MAKER,
                                         CHILD, SAME_SESSION, STRANGER};
    const pid_t tid = callers[relation];

    *s = (struct scene){.writer = open_name("f", MAKER, O_WRONLY)};
    if (!rows[op].by_name)
        s->used = relation == REL_OWN ? s->writer : open_name("f", tid, O_WRONLY);
    if (relation == REL_THREAD) {
        assert(s->used); /* the table has no such cell for a call by name */
        s->writer->apart = s->used->apart = true;
    }
    s->lock = (struct file_lock){.h = s->writer};
    if (relation == REL_HOLDER || relation == REL_UNLOCKED)
        s->writer->in->locks = &s->lock;
    s->call = (struct call){.in = s->writer->in, .h = s->used, .tid = tid};
    write_past(s, past);
    assert_int_equal(relation_of(&s->call, s->writer), relation);
}

static void end(struct scene *s)
{
    settle_all();
    draft_check(s->writer);
    s->writer->in->locks = NULL;
    if (s->used && s->used != s->writer)
        close_file(s->used);
    close_file(s->writer);
}

/* For each past a letter: `c` it commits and waits, `s` it only commits, `w` it only waits. */
static const char *what_comes_first(enum operation op, enum relation relation)
{
    static const char *const names[][2] = {
        {"-----", ""},        {"---w-", "unasked"}, {"---ww", "wait"},
        {"c--w-", "appends"}, {"cc-w-", "old"},     {"cccww", "commit"},
    };
    static char seen[PAST_N + 1];

    for (enum past past = 0; past < PAST_N; past++) {
        struct scene s;
        size_t before;
        bool waits;

        begin(&s, op, relation, past);
        before = n_sent;
        waits = rules_before(op, &s.call);
        seen[past] = (n_sent > before ? "sc" : "-w")[waits];
        end(&s);
    }
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!strcmp(seen, names[i][0]))
            return names[i][1];
    return seen;
}

static void note_result(struct fs *unused, void *told, int err)
{
    (void)unused;
    *(int *)told = err;
}

/* Whether the call commits the edits, and returns the failure of that commit. */
static bool reports(struct scene *s, enum operation op)
{
    struct asker a;
    fuse_req_t req = request(&a, s->call.tid, 0);

    if (op == OP_FSYNC)
        commit_fsync(req, s->used);
    else
        rules_commit(op, &s->call, s->call.tid, note_result, &a.told);
    if (!n_sent)
        return false;
    assert_int_equal(a.told, UNANSWERED);
    is_refused(QE_NOSPC);
    return a.told != 0;
}

static const char *what_it_does(struct scene *s, enum operation op)
{
    const struct store_op chmod = {.valid = STORE_ATTR_MODE, .mode = 0600};
    const bool is_other = s->used != s->writer;
    struct handle *taker = s->used;

    switch (op) {
    case OP_USE:
    case OP_CUT:
        assert_int_equal(order_edit(s->call.in, &taker, s->call.tid), 0);
        return is_other && taker == s->writer ? "join" : "";
    case OP_SEEK:
        return is_other && order_last_writer(s->used, s->call.tid) == s->writer ? "show" : "";
    case OP_OPEN_TRUNC:
        order_empty(s->used, s->call.tid);
        return s->writer->draft.state == DRAFT_EMPTY ? "void" : "";
    case OP_RIGHTS:
        order_set_rights(&s->call, &chmod, s->call.in->kept);
        return s->writer->draft.rights.valid ? "join" : "";
    default:
        return reports(s, op) ? "report" : "";
    }
}

static void check_cell(enum operation op, enum relation relation)
{
    const char *first = what_comes_first(op, relation), *then;
    char seen[32];
    struct scene s;

    begin(&s, op, relation, REPLACED);
    then = what_it_does(&s, op);
    end(&s);
    snprintf(seen, sizeof seen, "%s%s%s", first, *first && *then ? " " : "", then);
    if (strcmp(seen, rows[op].cells[relation]))
        fail_msg("%s, column %d: \"%s\" instead of \"%s\"", rows[op].name, relation + 1, seen,
                 rows[op].cells[relation]);
}

static void each_cell_does_what_the_table_says(void **state)
{
    struct handle *h = create("f");

    (void)state;
    write_at(h, 0, "old");
    assert_int_equal(fsync_now(h), 0);
    close_file(h);
    settle_all();
    for (enum operation op = 0; op < OP_N; op++) {
        assert_non_null(rows[op].name);
        for (enum relation relation = 0; relation < REL_N; relation++)
            if (rows[op].cells[relation])
                check_cell(op, relation);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_cell_does_what_the_table_says, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
