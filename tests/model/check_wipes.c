/* Random puts, renames and removals in two directories, with wipes of one path between them, and a
 * plain model of which old versions can still be read. The cluster begins at level 8. Names,
 * backups and writes near the quota come in between, so that a golden log has all of level 9.
 *
 *     check_wipes [COMMANDS [SEED]]       environment: QFS_SEED */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/le.h"
#include "tests/model/pair.h"

enum { MEMBER = 1, DIRS = 2, NAMES = 3, PLACES = DIRS * NAMES, VERSIONS_MAX = 20000, LARGE = 5000 };

/* One name begins like another, and none is an editor's. */
static const char *const dir_names[DIRS] = {"d", "d2"};
static const char *const file_names[NAMES] = {"f", "f2", ".g"};

static struct pair p;
static uint64_t session, seq, next_n = 1, dirs[DIRS];
static int level = 1;
static int64_t n_recorded; /* entries that the record of administration has to have */

static struct file {
    uint64_t ino;
    unsigned places; /* a bit for each that it has ever had */
    int content;     /* its present one; 0: it is removed */
} files[VERSIONS_MAX];
static struct version {
    const struct file *file;
    int64_t rev;
    int content;
    bool is_wiped;
} versions[VERSIONS_MAX];
static struct file *at[PLACES];
static size_t n_files, n_versions;

static void give(const struct store_op *op, int want)
{
    const struct store_command cmd = {.member = MEMBER,
                                      .time_ns = p.time_ns,
                                      .ops = op,
                                      .n_ops = 1,
                                      .session = session,
                                      .acked = seq,
                                      .seq = seq + 1};
    const int err = pair_apply(&p, &cmd);

    seq += session != 0;
    p.answers[-err & 31]++;
    if (err != want)
        PAIR_FAIL(&p, "operation %d, flags %u: error %d, should be %d", (int)op->kind, op->flags,
                  err, want);
}

/* Each third content is too large for its row. */
static struct store_bytes bytes_of(int content)
{
    static char text[LARGE];
    const int len = snprintf(text, sizeof text, "content %d", content);

    memset(text + len, ' ', sizeof text - (size_t)len);
    return (struct store_bytes){text, content % 3 ? (size_t)len : sizeof text};
}

static struct store_op op_at(enum store_op_kind kind, size_t place)
{
    return (struct store_op){
        .kind = kind, .parent = dirs[place / NAMES], .name = kit_str(file_names[place % NAMES])};
}

static void note_version(const struct file *f)
{
    versions[n_versions++] = (struct version){f, p.res.rev, f->content};
}

/* Contents come again, in the same file and in others. */
static void do_put(size_t place)
{
    const int content = 1 + (int)pair_random(&p, 40);
    const struct store_edit edits[] = {{STORE_EDIT_TRUNCATE},
                                       {STORE_EDIT_WRITE, 0, bytes_of(content)}};
    struct store_op op = op_at(STORE_OP_COMMIT, place);

    op.new_ino = next_n++ * 4;
    op.mode = 0644;
    op.edits = edits;
    op.n_edits = 2;
    give(&op, 0);
    if (!at[place]) {
        at[place] = &files[n_files++];
        *at[place] = (struct file){op.new_ino, 1U << place};
    }
    at[place]->content = content;
    note_version(at[place]);
}

static void do_remove(size_t place)
{
    const struct store_op op = op_at(STORE_OP_UNLINK, place);

    give(&op, at[place] ? 0 : QE_NOENT);
    if (at[place])
        at[place]->content = 0;
    at[place] = NULL;
}

static void do_rename(size_t from, size_t to)
{
    struct store_op op = op_at(STORE_OP_RENAME, from);

    op.parent2 = dirs[to / NAMES];
    op.name2 = kit_str(file_names[to % NAMES]);
    give(&op, at[from] ? 0 : QE_NOENT);
    if (!at[from] || from == to)
        return;
    if (at[to])
        at[to]->content = 0;
    at[to] = at[from];
    at[from] = NULL;
    at[to]->places |= 1U << to;
    note_version(at[to]);
}

static void compare_version(const struct version *v)
{
    const struct store_bytes want = bytes_of(v->content);
    struct buf seen = {0};
    const int err = store_content(p.a.r, v->rev, v->file->ino, &seen, NULL);

    if (err != (v->is_wiped ? QE_WIPED : 0) ||
        (!err && (seen.len != want.len || memcmp(seen.data, want.data, want.len) != 0)))
        PAIR_FAIL(&p, "inode %" PRIu64 " at revision %" PRId64 ": error %d, and it is %s",
                  v->file->ino, v->rev, err, v->is_wiped ? "wiped" : "kept");
    buf_fini(&seen);
}

static bool is_present(int content, unsigned places)
{
    for (size_t i = 0; i < PLACES; i++)
        if (at[i] && at[i]->places & places && at[i]->content == content)
            return true;
    return false;
}

/* Below its level, the flag is ignored, and revision 0 is compacted already. */
static void do_wipe(size_t place, bool takes_dir)
{
    const unsigned places = takes_dir ? ((1U << NAMES) - 1) << place / NAMES * NAMES : 1U << place;
    const bool works = level >= STORE_WIPE_PATH_LEVEL;
    char path[16];

    snprintf(path, sizeof path, takes_dir ? "%s" : "%s/%s", dir_names[place / NAMES],
             file_names[place % NAMES]);
    give(&(struct store_op){.kind = STORE_OP_COMPACT,
                            .flags = STORE_COMPACT_PATH,
                            .bytes = kit_str(path)},
         works ? 0 : QE_STALE);
    n_recorded += works;
    for (struct version *v = versions; v < versions + n_versions; v++) {
        if (works && v->file->places & places && !is_present(v->content, places))
            v->is_wiped = true;
        compare_version(v);
    }
}

static void set(const char *name, const char *value, int want)
{
    give(&(struct store_op){.kind = STORE_OP_SETTING,
                            .name = kit_str(name),
                            .bytes = kit_str(value)},
         want);
}

static void do_name(void)
{
    static const char *const names[] = {"", "prod", "test", "a name"};
    static const char *present = "";
    const char *name = names[pair_random(&p, 4)];
    const int refusal = strchr(name, ' ') ? QE_INVAL : 0;

    set(STORE_CLUSTER_NAME, name, level < STORE_CLUSTER_NAME_LEVEL ? QE_NOENT : refusal);
    if (p.res.err)
        return;
    n_recorded += strcmp(name, present) != 0;
    present = name;
}

static void do_backup(void)
{
    give(&(struct store_op){.kind = STORE_OP_BACKUP, .rev = 1},
         level < STORE_ADMIN_LOG_LEVEL ? QE_INVAL : 0);
    n_recorded += !p.res.err;
}

/* The file is as large as the quota. */
static void write_near_quota(uint32_t flags)
{
    const struct store_edit edit = {STORE_EDIT_TRUNCATE, 1 << 20};
    const bool fits = flags && level >= STORE_RESERVED_LEVEL;
    const struct store_op op = {.kind = STORE_OP_COMMIT,
                                .flags = flags,
                                .parent = STORE_ROOT_INO,
                                .name = B("large"),
                                .new_ino = next_n++ * 4,
                                .edits = &edit,
                                .n_edits = 1};

    give(&op, fits ? 0 : QE_NOSPC);
    if (fits)
        give(&(struct store_op){.kind = STORE_OP_UNLINK, .parent = op.parent, .name = op.name}, 0);
}

static void raise_level(int to)
{
    uint8_t ids[4];

    le32_put(ids, MEMBER);
    give(&(struct store_op){.kind = STORE_OP_LEVEL, .rev = to, .bytes = {ids, sizeof ids}}, 0);
    level = to;
    n_recorded += level >= STORE_ADMIN_LOG_LEVEL;
}

static void begin(int commands)
{
    give(&(struct store_op){.kind = STORE_OP_SESSION}, 0);
    session = p.res.ino;
    give(&(struct store_op){.kind = STORE_OP_MEMBER,
                            .flags = STORE_MEMBER_ADD,
                            .mode = STORE_MEMBER_VOTER,
                            .name = B("h:1"),
                            .new_ino = 1},
         0);
    for (int n = 0; n <= commands + DIRS; n += STORE_INO_BLOCK)
        give(&(struct store_op){.kind = STORE_OP_RESERVE}, 0);
    raise_level(STORE_WIPE_PATH_LEVEL - 1);
    set("quota", "1M", 0);
    for (size_t i = 0; i < DIRS; i++) {
        dirs[i] = next_n++ * 4 + STORE_DIR;
        give(&(struct store_op){.kind = STORE_OP_MKDIR,
                                .parent = STORE_ROOT_INO,
                                .name = kit_str(dir_names[i]),
                                .new_ino = dirs[i],
                                .mode = 0755},
             0);
    }
}

static void step(void)
{
    const uint64_t what = pair_random(&p, 100);
    const size_t place = pair_random(&p, PLACES);

    if (what < 55)
        do_put(place);
    else if (what < 75)
        do_remove(place);
    else if (what < 88)
        do_rename(place, pair_random(&p, PLACES));
    else if (what < 91)
        do_wipe(place, what == 90);
    else if (what < 96)
        do_name();
    else if (what < 98)
        do_backup();
    else
        write_near_quota(what == 99 ? STORE_RESERVED : 0);
}

static int count_entry(void *n, const struct store_admin_entry *e)
{
    (void)e;
    ++*(int64_t *)n;
    return 0;
}

int main(int argc, char **argv)
{
    const int commands = pair_begin(&p, "wipes", 3000, argc, argv);
    int64_t n = 0;

    if (commands > VERSIONS_MAX)
        PAIR_FAIL(&p, "the model takes at most %d commands", VERSIONS_MAX);
    begin(commands);
    for (int i = 0; i < commands; i++) {
        if (i == commands / 8)
            raise_level(STORE_WIPE_PATH_LEVEL);
        step();
    }
    if (store_admin_log(p.a.r, count_entry, &n) || n != n_recorded)
        PAIR_FAIL(&p, "the record has %" PRId64 " entries, and should have %" PRId64, n,
                  n_recorded);
    pair_end(&p, "wipes");
    return 0;
}
