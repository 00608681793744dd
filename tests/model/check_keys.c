/* Random transactions on keys and random calls of the mount, against a plain etcd (keys_model.h).
 *
 * After each command the keys are those of the files, the revision has the events that etcd would
 * have, and a revision of the past reads as it was. Two stores delete compacted rows at different
 * times, and have the same hash all the same. The thirds run at the levels 4, 6 and 8.
 *
 *     check_keys [COMMANDS [SEED]]
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/model/keys_model.h"
#include "tests/model/pair.h"

#define ROOT STORE_ROOT_INO
#define PICK(array) (array)[some(sizeof(array) / sizeof *(array))]
enum { PAST = 8, POOL = 24, ENTRIES = 600, STEPS = 256, LEASES = 3, CROWDED = 40 };

struct entry {
    uint64_t parent;
    struct store_attr attr;
    size_t len;
    char name[STORE_NAME_MAX];
};

static struct pair p;
static uint64_t session, seq, next_n;
static uint32_t uid;
static int level;
static int64_t rev = 1, floor_rev, compacted; /* floor_rev 0: keys are off */
static struct model_keys keys, past[PAST], found;
static struct model_events events;
static struct model_key pool[POOL]; /* the keys that requests name */
static struct entry entries[ENTRIES], old_entries[ENTRIES];
static size_t n_entries, n_old_entries;
static uint64_t lease_ids[LEASES + 1]; /* by number; 0: there is none */

static unsigned some(size_t below)
{
    return (unsigned)pair_random(&p, below);
}

static int apply(const struct store_op *ops, size_t n)
{
    const struct store_command cmd = {.session = session,
                                      .seq = seq + 1,
                                      .acked = seq,
                                      .member = 1,
                                      .time_ns = p.time_ns,
                                      .uid = uid,
                                      .gid = uid,
                                      .comm = "model",
                                      .ops = ops,
                                      .n_ops = n};
    const int err = pair_apply(&p, &cmd);

    seq++;
    p.answers[-err & 31]++;
    return err;
}

/* ---- The tree, by a walk ---- */

static bool note_entry(void *data, const struct store_whole *e)
{
    struct entry *entry = &entries[n_entries];

    (void)data;
    if (n_entries++ == ENTRIES)
        PAIR_FAIL(&p, "the tree is too large");
    *entry = (struct entry){e->attr.parent, e->attr, e->name.len, ""};
    memcpy(entry->name, e->name.data, e->name.len);
    return true;
}

static void find_file(const struct store_attr *attr)
{
    static struct model_events unused;
    struct store_lease lease = {0};
    struct buf key = {0}, content = {0};
    struct model_key *k;

    if (store_kv_key_of(p.a.r, attr->ino, &key))
        return;
    if (model_find(&found, (struct store_bytes){key.data, key.len}))
        PAIR_FAIL(&p, "two files have one key");
    if (store_content(p.a.r, STORE_HEAD, attr->ino, &content, NULL) ||
        (attr->lease && store_lease_by_id(p.a.r, attr->lease, &lease)))
        PAIR_FAIL(&p, "a file cannot be read");
    unused.n = 0;
    model_put(&found, &unused, attr->mod_rev, (struct store_bytes){key.data, key.len},
              model_value_of((struct store_bytes){content.data, content.len}),
              attr->lease ? store_lease_number(&lease) : 0);
    k = model_find(&found, (struct store_bytes){key.data, key.len});
    k->ino = attr->ino;
    k->content = attr->content;
    k->create_rev = attr->create_rev;
    k->version = attr->version;
    buf_fini(&key);
    buf_fini(&content);
}

/* Fills `entries`, and `found` with the keys as the files have them. */
static void walk(void)
{
    memcpy(old_entries, entries, n_entries * sizeof *entries);
    n_old_entries = n_entries;
    found.n = 0;
    n_entries = 1;
    if (store_read_begin(p.a.r, NULL) || store_getattr(p.a.r, STORE_HEAD, ROOT, &entries[0].attr))
        PAIR_FAIL(&p, "the root cannot be read");
    for (size_t i = 0; i < n_entries; i++) {
        if (store_ino_kind(entries[i].attr.ino) != STORE_DIR)
            find_file(&entries[i].attr);
        else if (store_list_whole(p.a.r, STORE_HEAD, entries[i].attr.ino, "", 0, note_entry, NULL))
            PAIR_FAIL(&p, "a directory cannot be read");
    }
    store_read_end(p.a.r);
}

static const struct store_attr *attr_in(const struct entry *list, size_t n, uint64_t ino)
{
    for (size_t i = 0; i < n; i++)
        if (list[i].attr.ino == ino)
            return &list[i].attr;
    return NULL;
}

/* What each user of the model may do towards reading, as the owner's group and outside of it. */
static unsigned readers_of(const struct store_attr *a)
{
    const unsigned bits = store_ino_kind(a->ino) == STORE_DIR ? 5 : 4;
    unsigned all = 0;

    for (uint32_t user = 0; user < 4; user++)
        for (unsigned in_group = 0; in_group < 2; in_group++)
            all = all << 3 | (a->mode >> (user == a->uid ? 6 : 3 * in_group) & bits);
    return all;
}

static bool has_other_readers(uint64_t ino)
{
    for (const struct store_attr *is; (is = attr_in(entries, n_entries, ino)); ino = is->parent) {
        const struct store_attr *was = attr_in(old_entries, n_old_entries, ino);

        if (was && readers_of(was) != readers_of(is))
            return level >= STORE_KEYS_2_LEVEL;
        if (ino == ROOT)
            break;
    }
    return false;
}

/* What a call of the mount is to etcd, in the order of the keys. */
static void follow_tree(void)
{
    static struct model_keys before;
    size_t i = 0, k = 0;

    model_copy(&before, &keys);
    while (i < before.n || k < found.n) {
        const struct model_key *was = &before.list[i], *is = &found.list[k];
        int order = i == before.n ? 1 : -1;

        if (i < before.n && k < found.n)
            order = store_bytes_compare(model_bytes(was), model_bytes(is));
        if (order < 0)
            model_delete(&keys, &events, rev + 1, &(struct store_range){.key = model_bytes(was)});
        else if (order || was->ino != is->ino || was->content != is->content ||
                 was->lease != is->lease || has_other_readers(is->ino))
            model_put(&keys, &events, rev + 1, model_bytes(is), is->value, is->lease);
        i += order <= 0;
        k += order >= 0;
    }
}

/* ---- Comparing ---- */

struct reading {
    const struct model_keys *want;
    const struct store_range *range;
    size_t at;
};

static void skip_others(struct reading *r)
{
    while (r->at < r->want->n && !model_in_range(r->range, &r->want->list[r->at]))
        r->at++;
}

static int compare_key(void *data, const struct store_kv *kv)
{
    struct reading *r = data;

    skip_others(r);
    if (r->at == r->want->n || !model_is(&r->want->list[r->at++], kv, p.a.r))
        PAIR_FAIL(&p, "a range has another key than it should");
    return 0;
}

static void compare_range(const struct store_range *range, int64_t at)
{
    struct reading r = {&past[at % PAST], range, 0};
    struct store_kv_view view = {.rev = at, .rows_left = INT64_MAX};

    if (store_kv_range(p.a.r, &view, range, B(""), compare_key, &r))
        PAIR_FAIL(&p, "revision %" PRId64 " cannot be read", at);
    skip_others(&r);
    if (r.at != r.want->n)
        PAIR_FAIL(&p, "a range of revision %" PRId64 " lacks a key", at);
}

static int compare_event(void *data, const struct store_kv_event *e)
{
    size_t *at = data;

    if (*at == events.n || e->now.mod_rev != rev || !model_is(&events.now[*at], &e->now, p.a.r) ||
        !model_is(&events.was[*at], &e->was, p.a.r))
        PAIR_FAIL(&p, "event %zu is another one than it should be", *at);
    ++*at;
    return 0;
}

/* What `cat` needs. */
static bool may_cat(uint64_t ino, uint32_t user)
{
    struct store_attr attr = {.parent = ino};

    for (unsigned want = 4; attr.ino != ROOT; want = 1)
        if (store_getattr(p.a.r, STORE_HEAD, attr.parent, &attr) ||
            !(attr.mode >> (attr.uid == user   ? 6
                            : attr.gid == user ? 3
                                               : 0) &
              want))
            return false;
    return true;
}

static void compare_permission(const struct model_key *key)
{
    const uint32_t id = 1 + some(2);
    const struct store_user user = {id, id};
    struct store_kv_view view = {.rev = rev, .user = &user, .rows_left = INT64_MAX};
    const struct store_range range = {.key = model_bytes(key)};

    if (store_kv_range(p.a.r, &view, &range, B(""), NULL, NULL) !=
        (may_cat(key->ino, user.uid) ? 0 : QE_ACCES))
        PAIR_FAIL(&p, "a key is not as readable as its file");
}

static struct store_range some_range(void);

static void compare_reads(bool took_rev)
{
    const struct store_range all = {B("\0"), B("\0")}, range = some_range();
    struct store_kv_span span;
    const int64_t at = rev - some(PAST);
    size_t n_events = 0;

    if (store_read_begin(p.a.r, NULL) || store_kv_span(p.a.r, &span) || span.floor != floor_rev)
        PAIR_FAIL(&p, "the floor should be %" PRId64, floor_rev);
    compare_range(&all, rev);
    if (at >= span.kept)
        compare_range(&range, at);
    if (took_rev && (store_kv_events(p.a.r, store_kv_position(rev), compare_event, &n_events) ||
                     n_events != events.n))
        PAIR_FAIL(&p, "%zu events should be %zu", n_events, events.n);
    if (keys.n)
        compare_permission(&keys.list[some(keys.n)]);
    store_read_end(p.a.r);
}

/* After each command. `by_keys`: the model has had it. Else it follows the tree. */
static void settle(bool by_keys)
{
    const bool took_rev = p.res.rev > rev;

    walk();
    if (!by_keys)
        follow_tree();
    if (keys.n != found.n || (events.n && !took_rev))
        PAIR_FAIL(&p, "%zu files have keys, and should be %zu", found.n, keys.n);
    for (size_t i = 0; i < keys.n; i++) {
        struct model_key *k = &keys.list[i];

        if (by_keys && k->mod_rev <= rev && k->ino != found.list[i].ino)
            PAIR_FAIL(&p, "a key that was not put has another file");
        k->ino = found.list[i].ino;
        k->content = found.list[i].content;
    }
    rev = p.res.rev;
    model_copy(&past[rev % PAST], &keys);
    if (floor_rev)
        compare_reads(took_rev);
    events.n = 0;
}

/* ---- Transactions on keys ---- */

static struct store_bytes some_part(void)
{
    static const char *const near[] = {"a", "a", "b", "a-b", "a0"}; /* "-" < "/" < "0" */
    static const char *const odd[] = {"",   ".", ".value", ".for-a-key", "@",
                                      "%%", "%", "a~",     "\xff"};
    static const char zeros[100];

    if (some(25) == 0)
        return (struct store_bytes){zeros, 84 + some(2)}; /* one name, or two */
    return kit_str(some(4) ? PICK(near) : PICK(odd));
}

static void renew_key(struct model_key *key)
{
    const bool bare = some(5) == 0;

    key->len = 0;
    for (unsigned i = 0, n = 1 + some(3); i < n || key->len == 0; i++) {
        const struct store_bytes part = some_part();

        if (i || !bare)
            key->bytes[key->len++] = '/';
        memcpy(key->bytes + key->len, part.data, part.len);
        key->len += part.len;
    }
}

static struct store_range some_range(void)
{
    static const struct store_range fixed[] = {
        {{"/a/", 3}, {"/a0", 3}}, {{"/a", 2}, {"/b", 2}}, {{"a", 1}, {"", 1}}, {{"", 1}, {"", 1}}};
    const struct store_bytes key = model_bytes(&PICK(pool));

    /* The model of a transaction does not know what a range leaves out for a user. */
    if (some(2) || (uid && level >= STORE_KEYS_2_LEVEL && level < STORE_WHOLE_RANGE_LEVEL))
        return (struct store_range){.key = key};
    return some(2) ? PICK(fixed) : (struct store_range){key, model_bytes(&PICK(pool))};
}

struct request {
    struct buf steps;
    struct store_step chosen[STEPS];
    size_t n_chosen;
};

static void add_step(struct request *r, const struct store_step *step)
{
    if (store_step_encode(step, &r->steps))
        PAIR_FAIL(&p, "encode");
}

static struct store_step some_step(void)
{
    static const unsigned flags[] = {
        0, 0, 0, 0, 0, STORE_STEP_SHOWS_OLD, STORE_STEP_KEEPS_LEASE, STORE_STEP_KEEPS_VALUE};
    const unsigned what = some(10);
    struct store_step step = {.kind = STORE_STEP_PUT, .range = some_range()};

    if (what == 0 || keys.n > CROWDED) {
        step.kind = STORE_STEP_DELETE;
    } else if (what == 1) {
        step.kind = STORE_STEP_RANGE;
        step.number = some(2) ? 0 : rev + 1 - some(PAST);
    } else {
        step.range = (struct store_range){.key = model_bytes(&PICK(pool))};
        step.flags = PICK(flags);
        step.value = model_value((int)some(MODEL_VALUES));
        step.number = some(4) ? 0 : 1 + some(LEASES);
    }
    return step;
}

static void add_txn(struct request *r, bool taken, int depth)
{
    const struct store_step txn = {
        .kind = STORE_STEP_TXN, .n_compares = some(3), .n_then = some(4), .n_else = some(3)};
    bool holds = true;

    add_step(r, &txn);
    for (uint32_t i = 0; i < txn.n_compares; i++) {
        struct store_step c = {.kind = STORE_STEP_COMPARE, .range = some_range()};

        c.target = (enum store_step_target)some(STORE_TARGET_LEASE + 1);
        c.compare = (enum store_compare)some(STORE_GT + 1);
        c.value = model_value((int)some(MODEL_VALUES));
        c.number = some(2) ? some(3) : rev - some(30);
        add_step(r, &c);
        holds = holds && model_holds(&keys, &c);
    }
    for (uint32_t i = 0; i < txn.n_then + txn.n_else; i++) {
        const bool runs = taken && holds == (i < txn.n_then);
        const struct store_step step = some_step();

        if (depth < 2 && some(8) == 0) {
            add_txn(r, runs, depth + 1);
            continue;
        }
        add_step(r, &step);
        if (runs)
            r->chosen[r->n_chosen++] = step;
    }
}

static int first_fault(const struct request *r)
{
    for (const struct store_step *s = r->chosen; s < r->chosen + r->n_chosen; s++) {
        if (s->kind == STORE_STEP_RANGE && s->number > 0 &&
            (s->number > rev || s->number < floor_rev))
            return s->number > rev ? QE_RANGE : QE_COMPACTED;
        if (s->kind != STORE_STEP_PUT)
            continue;
        if (s->flags > STORE_STEP_SHOWS_OLD && !model_find(&keys, s->range.key))
            return QE_NOENT;
        if (s->number && s->flags != STORE_STEP_KEEPS_LEASE && !lease_ids[s->number])
            return QE_NODATA;
    }
    return 0;
}

static void run_step(const struct store_step *s)
{
    static const struct model_key none;
    const struct model_key *was = model_find(&keys, s->range.key);

    if (!was) /* an earlier step may have deleted it */
        was = &none;
    if (s->kind == STORE_STEP_DELETE)
        model_delete(&keys, &events, rev + 1, &s->range);
    else if (s->kind == STORE_STEP_PUT)
        model_put(&keys, &events, rev + 1, s->range.key,
                  s->flags == STORE_STEP_KEEPS_VALUE ? was->value : model_value_of(s->value),
                  s->flags == STORE_STEP_KEEPS_LEASE ? was->lease : s->number);
}

static void do_transaction(void)
{
    static struct request r;
    int err, want;

    buf_clear(&r.steps);
    r.n_chosen = 0;
    uid = some(4) ? 0 : 1 + some(2);
    add_txn(&r, true, 0);
    want = floor_rev ? first_fault(&r) : QE_NOTSUP;
    err = apply(&(struct store_op){.kind = STORE_OP_KV, .bytes = {r.steps.data, r.steps.len}}, 1);
    if (err != want && !(err == QE_ACCES && uid) && !(err == QE_LOOP && !want))
        PAIR_FAIL(&p, "error %d, should be %d", err, want);
    uid = 0;
    for (size_t i = 0; !err && i < r.n_chosen; i++)
        run_step(&r.chosen[i]);
    if (p.res.rev != rev + (events.n > 0) || (!err && p.res.ino != (events.n > 0)))
        PAIR_FAIL(&p, "a revision is taken if and only if a key changes");
    settle(true);
}

/* ---- Calls of the mount ---- */

static struct store_op some_making(uint64_t parent, struct store_edit edits[2])
{
    static const enum store_op_kind kinds[] = {STORE_OP_COMMIT, STORE_OP_COMMIT, STORE_OP_CREATE,
                                               STORE_OP_MKDIR,  STORE_OP_MKDIR,  STORE_OP_SYMLINK};
    struct store_op op = {.kind = PICK(kinds),
                          .parent = parent,
                          .name = some_part(),
                          .mode = 0755,
                          .bytes = B("a"),
                          .edits = edits,
                          .n_edits = 2};
    const enum store_kind kind = op.kind == STORE_OP_MKDIR ? STORE_DIR : STORE_SYMLINK;

    edits[0] = (struct store_edit){.kind = STORE_EDIT_TRUNCATE};
    edits[1] = (struct store_edit){STORE_EDIT_APPEND, 0, model_value((int)some(MODEL_VALUES))};
    op.new_ino = next_n++ * 4 + (op.kind <= STORE_OP_CREATE ? STORE_FILE : kind);
    return op;
}

/* The store refuses many of them. */
static struct store_op some_call(struct store_edit edits[2])
{
    static const uint32_t modes[] = {0777, 0777, 0755, 0711, 0700, 0770, 01777};
    const struct entry *e = &entries[some(n_entries)], *other = &entries[some(n_entries)];
    const bool is_dir = store_ino_kind(e->attr.ino) == STORE_DIR;
    const unsigned what = n_entries > 3 * CROWDED ? 3 : some(10);
    struct store_op op = {.parent = e->parent, .name = {e->name, e->len}};

    if (what < 3)
        return some_making(is_dir ? e->attr.ino : e->parent, edits);
    if (what < 5) {
        op.kind = is_dir ? STORE_OP_RMDIR : STORE_OP_UNLINK;
    } else if (what < 8) {
        op.kind = STORE_OP_RENAME;
        op.parent2 = some(3) && other->parent ? other->parent : ROOT;
        op.name2 = some(2) ? (struct store_bytes){other->name, other->len} : some_part();
        op.flags = some(4) ? 0 : STORE_RENAME_EXCHANGE;
    } else {
        op = (struct store_op){.kind = STORE_OP_SETATTR, .ino = e->attr.ino, .mode = PICK(modes)};
        op.uid = some(3);
        op.lease = lease_ids[some(LEASES + 1)];
        op.valid = some(3) ? STORE_ATTR_MODE | STORE_ATTR_UID : STORE_ATTR_LEASE;
    }
    return op;
}

static void do_calls(void)
{
    struct store_edit edits[3][2];
    struct store_op ops[3];
    const size_t n = some(4) ? 1 : 2 + some(2);

    for (size_t i = 0; i < n; i++)
        ops[i] = some_call(edits[i]);
    apply(ops, n);
    settle(false);
}

/* ---- Leases, compaction, on and off ---- */

static void do_lease(void)
{
    const int64_t number = 1 + some(LEASES);
    char name[STORE_LEASE_NAME_MAX + 1];
    struct store_op op = {
        .kind = STORE_OP_LEASE, .flags = STORE_LEASE_REVOKE, .ino = lease_ids[number]};

    store_lease_name_of(number, name);
    if (!op.ino) /* the mount grants with a revision */
        op = (struct store_op){.kind = STORE_OP_LEASE,
                               .flags = some(3) ? STORE_LEASE_GRANT_NUMBERED : STORE_LEASE_GRANT,
                               .name = kit_str(name),
                               .rev = STORE_LEASE_TTL_MIN};
    if (apply(&op, 1) || (op.flags == STORE_LEASE_GRANT_NUMBERED && p.res.rev != rev))
        PAIR_FAIL(&p, "a lease is refused, or its grant has taken a revision");
    lease_ids[number] = op.ino ? 0 : p.res.ino;
    settle(false);
}

static void do_compact(void)
{
    int64_t to = rev - some(PAST);
    const struct store_op op = {.kind = STORE_OP_COMPACT,
                                .flags = some(8) ? STORE_COMPACT_KEEPS : 0,
                                .rev = to,
                                .last = 16 << 10};

    if (to <= compacted)
        return;
    if (apply(&op, 1))
        PAIR_FAIL(&p, "a compaction is refused");
    compacted = to - (floor_rev && to == rev);
    if (floor_rev && floor_rev <= compacted)
        floor_rev = compacted + 1;
    settle(false);
}

static void do_clients_compact(void)
{
    const int64_t to = rev + 1 - some(PAST);
    const int want = to > rev ? QE_RANGE : !floor_rev ? QE_NOTSUP : to <= floor_rev ? QE_STALE : 0;
    const struct store_op op = {
        .kind = STORE_OP_COMPACT, .flags = STORE_COMPACT_FOR_CLIENTS, .rev = to};

    if (apply(&op, 1) != want || kit_glance(&p.a).compacted != compacted)
        PAIR_FAIL(&p, "a client's compaction should give %d, and leave the tree alone", want);
    if (!want)
        floor_rev = to;
    settle(false);
}

static void raise_level(int to)
{
    if (apply(&(struct store_op){.kind = STORE_OP_LEVEL, .rev = to}, 1))
        PAIR_FAIL(&p, "the level cannot be raised");
    level = to;
    settle(false);
}

static void do_switch(void)
{
    if (apply(&(struct store_op){.kind = STORE_OP_KEYS, .flags = !floor_rev}, 1) ||
        p.res.rev != rev + 1)
        PAIR_FAIL(&p, "the keys cannot be turned on or off");
    floor_rev = floor_rev ? 0 : p.res.rev;
    model_copy(&keys, &found); /* with the numbers of their files */
    settle(true);
}

static void step(void)
{
    const unsigned what = some(100);

    if (some(4) == 0)
        renew_key(&PICK(pool));
    if (keys.n && some(4) == 0)
        PICK(pool) = keys.list[some(keys.n)];
    if (some(floor_rev ? 300 : 10) == 0)
        do_switch();
    else if (what < 45)
        do_transaction();
    else if (what < 88)
        do_calls();
    else if (what < 93)
        do_lease();
    else if (what < 95 && level >= STORE_KEYS_2_LEVEL)
        do_clients_compact();
    else if (what < 97)
        do_compact();
    else
        kit_compact_all(some(2) ? &p.a : &p.b);
}

static void begin(int commands)
{
    const struct store_op start = {.kind = STORE_OP_SESSION};

    if (pair_apply(&p, &(struct store_command){
                           .seq = 1, .member = 1, .comm = "model", .ops = &start, .n_ops = 1}))
        PAIR_FAIL(&p, "no session");
    session = p.res.ino;
    for (int n = 0; n < commands; n += STORE_INO_BLOCK) {
        apply(&(struct store_op){.kind = STORE_OP_RESERVE}, 1);
        next_n = n ? next_n : p.res.ino;
    }
    raise_level(STORE_KEYS_LEVEL);
    for (size_t i = 0; i < POOL; i++)
        renew_key(&pool[i]);
}

int main(int argc, char **argv)
{
    const int commands = pair_begin(&p, "keys", 4000, argc, argv);

    begin(commands);
    for (int i = 0; i < commands; i++) {
        if (i == commands / 3)
            raise_level(STORE_KEYS_2_LEVEL);
        if (i == commands / 3 * 2)
            raise_level(STORE_KEPT_LEVEL);
        step();
    }
    pair_end(&p, "keys");
    return 0;
}
