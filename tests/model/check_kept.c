/* History that outlives traffic. Random changes in directories of very different heat go to a pair
 * of stores that forget, and to one that never does, which check_model vouches for. Between any two
 * steps of forgetting, for random paths and revisions:
 *
 *   1. A read is exact or refused, and never refused from the floor on. So is one by time, whatever
 *      the clocks of the writers say.
 *   2. The log from the floor on is complete, with authors, and history/ has just what it lists.
 *   3. A directory below its share loses nothing, unless the root itself keeps changing.
 *   4. The kept bytes are within the budget, and the check finds the tables sound.
 *
 * With KEPT_VICTIM=random, any kept change may be forgotten at any time: all but 3 must still hold.
 *
 *     check_kept [COMMANDS [SEED]]       environment: QFS_SEED */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/units.h"
#include "store/db/reader.h"
#include "store/state/prune.h"
#include "tests/model/pair.h"

#define ROOT STORE_ROOT_INO
#define COUNT(list) (sizeof(list) / sizeof *(list))
#define PICK(list) ((list)[some(COUNT(list))])
#define EXPECT(condition) \
    do { \
        if (!(condition)) \
            PAIR_FAIL(&p, "path \"%s\", floor %" PRId64 ": not %s", path, floor_rev, #condition); \
    } while (0)

#define YEAR (SECOND * 86400 * 365) /* by which the clocks of some writers are wrong */

enum { BUDGET = 96 << 10, OPS_MAX = 4, PATH_SIZE = 1024, WHOLE_REVISIONS = 40 };

static struct pair p;
static struct kit whole; /* never forgets */
static uint64_t session, seq, next_n;
static int64_t rev = 1, quiet_from;
static bool is_random;
static const char *path = ""; /* that is being compared */
static int64_t floor_rev;     /* its floor */
static bool is_root_busy;     /* the root's own changes are the cause of that */
static int64_t n_kept_reads, n_refused, n_kept_events, n_early_times;
static int64_t began_ns;

static const char *const names[] = {"a", "b", "c", "d", "e"};
static const char *const dirs[] = {"hot",   "hot",  "hot",    "hot",  "hot", "hot/d", "hot/d",
                                   "hot/e", "warm", "warm/d", "cold", "d",   "d/e",   ""};

static unsigned some(uint64_t below)
{
    return (unsigned)pair_random(&p, below);
}

/* ---- A random victim ---- */

int __real_prune_change(struct store *s, int64_t change, bool *done);
int __wrap_prune_change(struct store *s, int64_t change, bool *done);

int __wrap_prune_change(struct store *s, int64_t change, bool *done)
{
    static uint64_t chance = 1; /* its own, since slices depend on the clock */
    const int64_t span = s->st.compacted - s->st.forgotten;
    int64_t victim;
    bool is_gone;

    if (!is_random || rev_of(change) <= s->st.forgotten)
        return __real_prune_change(s, change, done);
    chance = chance * 6364136223846793005 + 1442695040888963407;
    *done = true;
    victim = seq_of(s->st.compacted - (int64_t)(chance >> 33) % span, chance >> 20 & 1);
    if (conn_numbers(&s->conn, STMT_KEPT_SCAN, victim, &victim, 1))
        victim = change;
    if (conn_numbers(&s->conn, STMT_KEPT_GET, victim, NULL, 0))
        return 0;
    return __real_prune_change(s, victim, &is_gone);
}

/* ---- Commands ---- */

static int apply(const struct store_op *ops, size_t n)
{
    const struct store_op nothing = {.kind = STORE_OP_COMPACT};
    const uint64_t acked = seq++;
    char message[32];
    struct store_command cmd = {.session = session,
                                .seq = seq,
                                .acked = acked,
                                .member = 1,
                                .time_ns = p.time_ns + (some(20) ? 0 : YEAR * ((int)some(3) - 1)),
                                .pid = (int32_t)seq,
                                .comm = "model",
                                .author.name[STORE_AUTHOR_MESSAGE] = message,
                                .ops = ops,
                                .n_ops = n};
    int err;

    snprintf(message, sizeof message, "message %" PRIu64, seq);
    p.time_ns += some(150) * MS;
    err = pair_apply(&p, &cmd);
    whole.time_ns = p.time_ns;
    if (ops->kind == STORE_OP_COMPACT)
        cmd.ops = &nothing;
    EXPECT(!kit_apply(&whole, &cmd, 1) && (cmd.ops == &nothing || whole.res.err == err));
    rev = kit_glance(&whole).rev;
    EXPECT(rev == kit_glance(&p.a).rev);
    return err;
}

static int resolve(struct kit *k, int64_t at, const char *rest, struct store_attr *out)
{
    int err = store_getattr(k->r, at, ROOT, out);

    for (size_t len; !err && *rest; rest += len + (rest[len] == '/')) {
        len = strcspn(rest, "/");
        err = store_lookup(k->r, at, out->ino, rest, len, out);
    }
    return err;
}

static uint64_t ino_of(const char *name)
{
    struct store_attr attr;

    return resolve(&whole, STORE_HEAD, name, &attr) ? ROOT : attr.ino;
}

static struct store_op naming(enum store_op_kind kind, uint64_t dir, const char *name)
{
    return (struct store_op){.kind = kind,
                             .parent = dir,
                             .name = kit_str(name),
                             .new_ino = next_n++ * 4 + (kind == STORE_OP_MKDIR),
                             .mode = 0755};
}

static struct store_op putting(uint64_t dir, const char *name, size_t len)
{
    static const char text[] = "0123456789";
    static struct store_edit all[OPS_MAX][2];
    static size_t turn;
    struct store_edit *edits = all[turn++ % OPS_MAX];
    struct store_op op = naming(STORE_OP_COMMIT, dir, name);

    edits[0] = (struct store_edit){.kind = STORE_EDIT_TRUNCATE};
    edits[1] = (struct store_edit){STORE_EDIT_WRITE, len, {text + some(8), 3}};
    op.edits = edits;
    op.n_edits = 2;
    return op;
}

static struct store_op moving(uint64_t from, const char *name, uint64_t to, const char *name2)
{
    return (struct store_op){.kind = STORE_OP_RENAME,
                             .parent = from,
                             .name = kit_str(name),
                             .parent2 = to,
                             .name2 = kit_str(name2)};
}

/* The store refuses many of them. Directories mostly have the last two names. */
static struct store_op some_op(uint64_t dir)
{
    const char *name = names[some(8) ? some(3) : some(5)], *subdir = names[3 + some(2)];
    const unsigned what = some(40);
    struct store_op op;

    if (what < 18)
        return putting(dir, name, some(30) ? some(40) : 5000);
    if (what < 26)
        return naming(STORE_OP_UNLINK, dir, PICK(names));
    if (what < 29)
        return naming(STORE_OP_MKDIR, dir, subdir);
    if (what < 33)
        return naming(STORE_OP_RMDIR, dir, subdir);
    if (what < 35) {
        op = (struct store_op){.kind = STORE_OP_SETATTR, .valid = STORE_ATTR_MODE};
        op.ino = some(8) ? kit_lookup(&whole, STORE_HEAD, dir, name) : dir;
        op.mode = some(0777);
        return op;
    }
    op = moving(dir, PICK(names), some(3) ? dir : ino_of(PICK(dirs)), PICK(names));
    op.flags = some(4) ? 0 : STORE_RENAME_EXCHANGE;
    return op;
}

/* As vim or as sed -i saves a file, in one revision or in three. */
static void save(uint64_t dir, const char *name)
{
    const struct store_op ways[2][3] = {
        {moving(dir, name, dir, "~"), putting(dir, name, 1), naming(STORE_OP_UNLINK, dir, "~")},
        {putting(dir, "~", 0), putting(dir, "~", 2), moving(dir, "~", dir, name)}};
    const struct store_op *ops = PICK(ways);
    const size_t n = some(3) ? 1 : 3;

    for (size_t i = 0; i < 3; i += n)
        apply(ops + i, n);
}

static void change(void)
{
    const uint64_t dir = ino_of(PICK(dirs));
    const size_t n = some(3) ? 1 : 2 + some(OPS_MAX - 1);
    struct store_op ops[OPS_MAX];

    for (size_t i = 0; i < n; i++)
        ops[i] = some_op(some(4) ? dir : ino_of(PICK(dirs)));
    if (some(12))
        apply(ops, n);
    else
        save(dir, names[some(3)]);
}

/* Mostly as the leader does it; at times with a limit of time, or by hand. */
static void compact(void)
{
    const struct store_glance g = kit_glance(&p.a);
    const int64_t old = g.forgotten + 1 + some(30);
    struct store_op op = {.kind = STORE_OP_COMPACT, .rev = rev - some(WHOLE_REVISIONS)};

    if (some(30) == 0) {
        op.rev = old;
    } else if (g.level >= STORE_KEPT_LEVEL) {
        op.flags = STORE_COMPACT_KEEPS;
        op.first = some(30) ? 0 : old;
        op.last = BUDGET;
    }
    if (!apply(&op, 1) && (op.first || !op.flags))
        EXPECT(kit_glance(&p.a).forgotten == (op.flags ? op.first : op.rev) ||
               op.rev <= g.forgotten);
}

/* ---- Comparing states ---- */

/* False: the read was refused, as it may be. */
static bool is_answered(int64_t at, int err, int want)
{
    EXPECT(err == want || (err == QE_STALE && at < floor_rev));
    n_refused += err != want;
    n_kept_reads += err == want && at < kit_glance(&p.a).compacted;
    return err == want;
}

static bool append_entry(void *data, const void *name, size_t len, uint64_t ino)
{
    return !buf_printf(data, "%.*s=%" PRIu64 " ", (int)len, (const char *)name, ino);
}

static int read_inode(struct kit *k, int64_t at, uint64_t ino, struct buf *out)
{
    struct store_attr a;
    const int err = store_getattr(k->r, at, ino, &a);

    if (err)
        return err;
    buf_printf(out, "%o %" PRId64 " %" PRId64 " ", a.mode, a.mod_rev, a.version);
    if (store_ino_kind(ino) == STORE_DIR)
        return store_list(k->r, at, ino, NULL, 0, append_entry, out);
    return store_content(k->r, at, ino, out, NULL);
}

static bool are_equal(const struct buf *a, const struct buf *b)
{
    return a->len == b->len && (!a->len || !memcmp(a->data, b->data, a->len));
}

/* What is read at `at` has to be the state of `meant`. */
static void compare_tree(int64_t at, int64_t meant, uint64_t ino)
{
    struct buf is = {0}, want = {0};

    if (is_answered(at, read_inode(&p.a, at, ino, &is), read_inode(&whole, meant, ino, &want)))
        EXPECT(are_equal(&is, &want));
    buf_fini(&is);
    buf_fini(&want);
    for (size_t i = 0; store_ino_kind(ino) == STORE_DIR && i < COUNT(names); i++) {
        const uint64_t child = kit_lookup(&whole, meant, ino, names[i]);
        struct store_attr a;
        const int err = store_lookup(p.a.r, at, ino, names[i], 1, &a);

        if (is_answered(at, err, child ? 0 : QE_NOENT) && child)
            EXPECT(a.ino == child);
        if (child && (at == meant || !err))
            compare_tree(at, meant, child);
    }
}

static void compare_states(int64_t at, int64_t meant)
{
    struct store_attr is, want;
    const int err = resolve(&whole, meant, path, &want);

    if (is_answered(at, resolve(&p.a, at, path, &is), err) && !err)
        EXPECT(is.ino == want.ino);
    if (!err && (at == meant || !resolve(&p.a, at, path, &is)))
        compare_tree(at, meant, want.ino);
}

static void compare_state(int64_t at)
{
    compare_states(at, at);
}

/* ---- Comparing logs ---- */

/* Puts the path of a name, as it was at an event, before `at`. NULL: it is not known. */
static char *prepend_path(struct kit *k, const struct store_event *e, uint64_t dir,
                          struct store_bytes name, char *at)
{
    struct store_dir_at above;

    if (!dir)
        return at;
    at -= name.len + 1;
    memcpy(at, name.data, name.len);
    at[name.len] = '/';
    if (store_dir_at(k->r, e->rev, e->sub, dir, &above))
        return NULL;
    return prepend_path(k, e, above.parent, (struct store_bytes){above.name, above.name_len}, at);
}

struct log {
    struct kit *k;
    int64_t last; /* revision */
    struct buf lines;
};

/* Whatever the writer's clock says, the shown time is the revision's own, to within a second. */
static void check_date(const struct store_revision *r)
{
    int64_t before = 0, after;
    const int err = store_rev_at(whole.r, r->time_ns - 1000 * MS, &before);

    EXPECT((!err || err == QE_NOENT) && before < r->rev);
    EXPECT(!store_rev_at(whole.r, r->time_ns + 1000 * MS, &after) && after >= r->rev);
}

static void append_side(struct log *l, const struct store_event *e, uint64_t dir,
                        struct store_bytes name)
{
    char room[PATH_SIZE] = "";
    const char *side = prepend_path(l->k, e, dir, name, room + sizeof room - 1);
    const size_t len = strlen(path);
    struct store_revision r;
    struct store_writer w;

    if (!side || strncmp(side, path, len) != 0 || (len && side[len] != '/'))
        return;
    EXPECT(!store_revision_after(l->k->r, e->rev - 1, &r));
    EXPECT(!store_actor(l->k->r, e->rev, e->sub, e->op, &w));
    if (l->k == &whole)
        check_date(&r);
    buf_printf(&l->lines, "%" PRId64 ".%d %d %s %d %" PRId64 " %s\n", e->rev, e->sub, e->op, side,
               w.pid, r.time_ns, r.author.name[STORE_AUTHOR_MESSAGE]);
    n_kept_events += l->k == &p.a && e->rev <= kit_glance(&p.a).compacted;
}

static bool append_event(void *data, const struct store_event *e)
{
    struct log *l = data;

    if (e->rev <= l->last)
        append_side(l, e, e->parent, e->name);
    if (e->rev <= l->last && e->op == STORE_EV_RENAME)
        append_side(l, e, e->old_parent, e->old_name);
    return e->rev < l->last;
}

static void compare_log(int64_t after, int64_t last)
{
    struct log is = {&p.a, last}, want = {&whole, last};

    EXPECT(!store_kept_events(p.a.r, after, append_event, &is));
    EXPECT(!store_events(whole.r, after, append_event, &want));
    if (!are_equal(&is.lines, &want.lines))
        fprintf(stderr, "the log is\n%sand should be\n%s", buf_cstr(&is.lines),
                buf_cstr(&want.lines));
    EXPECT(are_equal(&is.lines, &want.lines));
    buf_fini(&is.lines);
    buf_fini(&want.lines);
}

/* A part of the log is complete unless the check refuses it, which it never does from the floor on.
 */
static void compare_check(int64_t after)
{
    const int64_t last = after + 1 + some(20);
    const int err = store_check_kept(p.a.r, &(struct store_today){0}, kit_str(path), after, last);

    EXPECT(!err || (err == QE_STALE && after < floor_rev));
    if (!err && after <= rev)
        compare_log(after, last);
}

/* A time may lead to an earlier revision, at which the path was the same or cannot be read. */
static void compare_time(int64_t time_ns)
{
    struct log missed = {&whole};
    int64_t found;
    const int err = store_rev_at(p.a.r, time_ns, &found);

    EXPECT(!store_rev_at(whole.r, time_ns, &missed.last));
    EXPECT(!err || (err == QE_STALE && missed.last <= kit_glance(&p.a).compacted));
    if (err)
        return;
    EXPECT(found == missed.last || (found < missed.last && found < kit_glance(&p.a).compacted));
    n_early_times += found < missed.last;
    compare_states(found, missed.last);
    if (found < floor_rev)
        return;
    EXPECT(!store_events(whole.r, found, append_event, &missed));
    EXPECT(missed.lines.len == 0);
}

/* ---- Comparing history/ ---- */

static bool note_version(void *data, int64_t version, bool deleted, enum store_kind kind)
{
    (void)kind;
    return version > floor_rev && !buf_printf(data, "%" PRId64 " %d\n", version, deleted);
}

static bool compare_version(void *data, int64_t version, bool deleted, enum store_kind kind)
{
    struct store_version is, want;

    (void)data;
    (void)kind;
    EXPECT(!store_version(p.a.r, path, strlen(path), version, deleted, &is));
    EXPECT(!store_version(whole.r, path, strlen(path), version, deleted, &want));
    EXPECT(is.attr.mod_rev == want.attr.mod_rev && is.attr.ino == want.attr.ino);
    return true;
}

static bool look_up_listed(void *data, const void *name, size_t len)
{
    char below[PATH_SIZE];
    struct store_past past;

    (void)data;
    snprintf(below, sizeof below, "%s%s%.*s", path, *path ? "/" : "", (int)len, (const char *)name);
    EXPECT(!store_past(p.a.r, below, strlen(below), &past));
    return true;
}

static void compare_versions(void)
{
    struct buf is = {0}, want = {0};

    EXPECT(!store_versions(p.a.r, path, strlen(path), 0, note_version, &is));
    EXPECT(!store_versions(whole.r, path, strlen(path), 0, note_version, &want));
    EXPECT(are_equal(&is, &want));
    EXPECT(!store_versions(p.a.r, path, strlen(path), 0, compare_version, NULL));
    EXPECT(!store_list_past(p.a.r, path, strlen(path), NULL, 0, look_up_listed, NULL));
    buf_fini(&is);
    buf_fini(&want);
}

/* ---- The run ---- */

static void find_floor(const char *of)
{
    const struct store_glance g = kit_glance(&p.a);
    struct buf busy = {0};

    path = of;
    EXPECT(!store_floor(p.a.r, &(struct store_today){0}, kit_str(path), 0, &floor_rev, &busy));
    EXPECT(floor_rev >= g.forgotten && floor_rev <= g.compacted);
    EXPECT(!busy.len || floor_rev > g.forgotten);
    floor_rev += floor_rev == 0;
    is_root_busy = busy.len == 1 && *busy.data == '.';
    buf_fini(&busy);
}

static void compare_some_path(void)
{
    static char text[PATH_SIZE];
    const char *dir = PICK(dirs), *name = some(3) ? PICK(names) : "";

    snprintf(text, sizeof text, "%s%s%s", dir, *dir && *name ? "/" : "", name);
    find_floor(some(20) ? text : "quiet");
    compare_state(floor_rev);
    compare_state(floor_rev + some((uint64_t)(rev - floor_rev + 1)));
    compare_state(floor_rev - some(floor_rev < 20 ? (uint64_t)floor_rev : 20));
    compare_state(1 + some((uint64_t)rev));
    compare_check(floor_rev - some(floor_rev < 9 ? (uint64_t)floor_rev : 9) + some(9));
    compare_log(floor_rev, floor_rev + (some(10) ? 60 : rev));
    compare_time(began_ns + some((uint64_t)(p.time_ns - began_ns) / MS) * MS + 1);
    compare_versions();
}

static void compare_policy(void)
{
    kit_compact_all(&p.a);
    kit_compact_all(&p.b);
    find_floor("quiet");
    EXPECT(is_random || is_root_busy || floor_rev <= quiet_from ||
           floor_rev == kit_glance(&p.a).forgotten);
    EXPECT(kit_glance(&p.a).kept_bytes <= BUDGET && kit_glance(&p.b).kept_bytes <= BUDGET);
}

static void take_steps(unsigned n)
{
    for (bool more = true; more && n > 0; n--)
        EXPECT(!store_maintain(p.a.s, 0, false, &more));
}

/* ---- Forgetting between the slices of a search ---- */

static unsigned slices_left; /* until the store forgets; 0: it does not */

void __real_reader_close_at(struct store_reader *r);
void __wrap_reader_close_at(struct store_reader *r);

void __wrap_reader_close_at(struct store_reader *r)
{
    __real_reader_close_at(r);
    if (slices_left && !r->depth && !--slices_left)
        kit_compact_all(&p.a);
}

/* Who has read the log asks for the floor afterwards. So it has to cover all that was gone before.
 */
static void search_while_forgetting(void)
{
    int64_t found;

    kit_compact_all(&p.a);
    find_floor(PICK(dirs));
    apply(&(struct store_op){.kind = STORE_OP_COMPACT,
                             .flags = STORE_COMPACT_KEEPS,
                             .rev = rev,
                             .last = is_random ? some(BUDGET) : BUDGET},
          1);
    slices_left = 1 + some(3);
    EXPECT(!store_floor(p.a.r, &(struct store_today){0}, kit_str(path), 0, &found, NULL));
    slices_left = 0;
    EXPECT(found + (found == 0) >= floor_rev);
}

static void apply_one(struct store_op op)
{
    EXPECT(!apply(&op, 1));
}

static void begin(int commands)
{
    static const char *const fixed[] = {"hot", "warm", "cold", "quiet"};

    whole.level = 1;
    kit_make_dir(&whole);
    EXPECT(!kit_create_for_golden(&whole) && !kit_open(&whole));
    apply_one((struct store_op){.kind = STORE_OP_SESSION});
    session = p.res.ino;
    seq = 0;
    for (int n = 0; n < 16 * commands; n += STORE_INO_BLOCK) {
        apply_one((struct store_op){.kind = STORE_OP_RESERVE});
        next_n = n ? next_n : p.res.ino;
    }
    apply_one((struct store_op){.kind = STORE_OP_LEVEL, .rev = STORE_KEPT_LEVEL - 1});
    for (size_t i = 0; i < COUNT(fixed); i++)
        apply_one(naming(STORE_OP_MKDIR, ROOT, fixed[i]));
    quiet_from = rev;
    began_ns = p.time_ns;
}

int main(int argc, char **argv)
{
    const int commands = pair_begin(&p, "kept", 5000, argc, argv);
    const char *victim = getenv("KEPT_VICTIM");

    is_random = victim && !strcmp(victim, "random");
    EXPECT(!setenv("QUORUMFS_TEST_FLOOR_SLICE", "2", 1));
    begin(commands);
    for (int i = 1; i <= commands; i++) {
        change();
        if (i % (commands / 12 + 1) == 0)
            apply_one(putting(ino_of("quiet"), "a", 10));
        if (i == 200) { /* amid a pass */
            compact();
            take_steps(5);
            apply_one((struct store_op){.kind = STORE_OP_LEVEL, .rev = STORE_KEPT_LEVEL});
        }
        if (some(80) == 0)
            compact();
        if (i > 200 && some(80) == 0)
            search_while_forgetting();
        take_steps(some(6));
        if (some(4) == 0)
            compare_some_path();
        if (some(200) == 0)
            kit_check(&p.a);
        if (i % 250 == 0)
            compare_policy();
    }
    printf("kept: below the compacted revision, %" PRId64 " reads were answered and %" PRId64
           " refused, and %" PRId64 " events compared\n",
           n_kept_reads, n_refused, n_kept_events);
    EXPECT(commands < 1000 || (n_kept_reads && n_refused && n_kept_events && n_early_times));
    kit_fini(&whole);
    pair_end(&p, "kept");
    return 0;
}
