/* Random commands of a member and of readers, and a plain model of who may do what. Readers come
 * and go, and name their own sessions or those of others. The cluster begins at level 4. From
 * level 7 on, some readers may write only the file a, and take only the lock b.
 *
 *     check_fleet [COMMANDS [SEED]]       environment: QFS_SEED */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/le.h"
#include "tests/model/pair.h"

enum {
    MEMBER = 1,
    MACHINES = 2000,
    INVITATIONS = 4,
    KEYS = 12,
    ANY = 1 /* but PERM and CONFINED */
};
enum { CONFINED = STORE_INVITE_READER | STORE_INVITE_LEAF | STORE_INVITE_CONFINED };
#define HOUR (INT64_C(3600) * 1000000000)

static struct pair p;
static struct machine {
    bool there;
    unsigned kind; /* 0: the member */
    uint8_t key;
    uint64_t session, seq; /* session: 0: it has none, or has left */
    uint64_t old_session;  /* the newest that it had */
} machines[MACHINES];
static struct invitation {
    bool there;
    unsigned kind;
    int64_t uses;
} invitations[INVITATIONS];
static uint32_t next_id = MEMBER + 1;
static uint64_t next_n = 1;
static int level = 1;

static void expect(const struct store_command *cmd, int want)
{
    const int err = pair_apply(&p, cmd);

    p.answers[-err & 31]++;
    if (want == ANY ? err == QE_PERM || err == QE_CONFINED : err != want)
        PAIR_FAIL(&p, "operation %d, flags %u, of %" PRIu32 ": error %d, should be %d",
                  (int)cmd->ops->kind, cmd->ops->flags, cmd->member, err, want);
}

static struct store_command command(uint32_t id, const struct store_op *op)
{
    return (struct store_command){.member = id, .time_ns = p.time_ns, .ops = op, .n_ops = 1};
}

static void give(uint32_t id, const struct store_op *op, int want)
{
    struct machine *m = &machines[id];
    struct store_command cmd = command(id, op);

    cmd.session = m->old_session;
    cmd.acked = m->seq;
    cmd.seq = ++m->seq;
    expect(&cmd, m->session ? want : QE_STALE);
}

/* A reader that is there, or now and then one that was removed. There has been one. */
static uint32_t some_reader(void)
{
    const uint32_t n = next_id - MEMBER - 1;
    uint32_t id;

    do
        id = next_id - 1 - (uint32_t)pair_random(&p, n < 2 * KEYS ? n : 2 * KEYS);
    while (!machines[id].there && pair_random(&p, 4));
    return id;
}

/* ---- Who belongs ----------------------------------------------------------------------------- */

static void do_invite(void)
{
    const uint8_t id[STORE_KEY_SIZE] = {(uint8_t)pair_random(&p, INVITATIONS)};
    const bool confines = level >= STORE_CONFINE_LEVEL && pair_random(&p, 2);
    const uint32_t flags = confines             ? CONFINED
                           : pair_random(&p, 2) ? STORE_INVITE_READER
                                                : (uint32_t)pair_random(&p, 9);
    const uint32_t uses = (uint32_t)pair_random(&p, 4);
    const unsigned kind = level < STORE_FLEET_LEVEL ? 0 : flags;
    const struct store_op op = {.kind = STORE_OP_INVITE,
                                .bytes = {id, sizeof id},
                                .name = kit_str(confines ? "a\n.quorum/locks/b\n" : ""),
                                .flags = flags,
                                .mode = uses,
                                .rev = HOUR};
    struct invitation *i = &invitations[id[0]];
    const int want = kind && !(kind & STORE_INVITE_READER) ? QE_INVAL
                     : !uses && !i->there                  ? QE_NOENT
                                                           : 0;

    give(MEMBER, &op, want);
    if (!want)
        *i = (struct invitation){uses > 0, kind, uses};
}

static void do_add(void)
{
    uint8_t bytes[2 * STORE_KEY_SIZE] = {(uint8_t)pair_random(&p, KEYS)};
    const struct store_op op = {.kind = STORE_OP_FLEET,
                                .flags = STORE_FLEET_ADD,
                                .bytes = {bytes, sizeof bytes},
                                .name = B("web")};
    struct invitation *i =
        &invitations[bytes[STORE_KEY_SIZE] = (uint8_t)pair_random(&p, INVITATIONS)];
    uint32_t same = 0;
    int want = !i->there || !i->kind ? QE_PERM : !i->uses ? QE_STALE : 0;

    for (uint32_t id = MEMBER + 1; id < next_id; id++)
        if (machines[id].there && machines[id].key == bytes[0])
            same = id;
    want = level < STORE_FLEET_LEVEL ? QE_INVAL : same ? 0 : want;
    give(MEMBER, &op, want);
    if (!want && !same) {
        same = next_id++;
        machines[same] = (struct machine){.there = true, .kind = i->kind, .key = bytes[0]};
        i->uses--;
    }
    if (!want && p.res.ino != same)
        PAIR_FAIL(&p, "reader %" PRIu64 " was added, should be %" PRIu32, p.res.ino, same);
}

static void do_remove(uint32_t id)
{
    give(MEMBER, &(struct store_op){.kind = STORE_OP_FLEET, .flags = STORE_FLEET_REMOVE, .ino = id},
         machines[id].there ? 0 : QE_NOENT);
    machines[id].there = false;
    machines[id].session = 0;
}

/* ---- What they do ---------------------------------------------------------------------------- */

static bool note_lock(void *data, const struct store_lock *l)
{
    (void)l;
    *(bool *)data = true;
    return false;
}

static bool has_locks(const struct machine *m)
{
    bool any = false;

    if (m->session && store_locks_of(p.a.r, m->session, NULL, note_lock, &any))
        PAIR_FAIL(&p, "the locks of session %" PRIu64 " cannot be read", m->session);
    return any;
}

static int session_result(const struct machine *m)
{
    if (!m->there)
        return QE_STALE;
    return m->kind & STORE_INVITE_READ_ONLY ? QE_PERM : m->kind && has_locks(m) ? QE_BUSY : 0;
}

static void do_session(uint32_t id)
{
    struct machine *m = &machines[id];
    struct store_command cmd = command(id, &(struct store_op){.kind = STORE_OP_SESSION});

    cmd.seq = p.index + 1;
    expect(&cmd, session_result(m));
    if (!p.res.err)
        m->session = m->old_session = p.res.ino;
}

static void do_foreign(uint32_t sender, uint32_t owner)
{
    struct store_command cmd = command(sender, &(struct store_op){.kind = STORE_OP_RESERVE});

    cmd.session = machines[owner].old_session;
    cmd.seq = machines[owner].seq + 100; /* the owner's next command would be a repetition */
    if (sender != owner)
        expect(&cmd, machines[owner].session ? QE_PERM : QE_STALE);
}

static bool is_outside(const struct store_op *op, char name)
{
    if (op->kind == STORE_OP_COMMIT || op->kind == STORE_OP_UNLINK)
        return name != 'a';
    if (op->kind == STORE_OP_LOCK)
        return name != 'b';
    return op->kind == STORE_OP_BOOKMARK || op->kind == STORE_OP_COMPACT ||
           op->kind == STORE_OP_KEYS;
}

static void do_allowed(uint32_t id)
{
    const char name[] = {(char)('a' + pair_random(&p, 4))};
    const struct store_edit edit = {STORE_EDIT_APPEND, 0, B("x")};
    const struct store_op ops[] = {
        {.kind = STORE_OP_COMMIT,
         .parent = STORE_ROOT_INO,
         .name = {name, 1},
         .new_ino = 4 * next_n++,
         .edits = &edit,
         .n_edits = 1},
        {.kind = STORE_OP_UNLINK, .parent = STORE_ROOT_INO, .name = {name, 1}},
        {.kind = STORE_OP_RESERVE},
        {.kind = STORE_OP_LOCK,
         .flags = STORE_LOCK_NAMED | STORE_LOCK_EXCLUSIVE,
         .name = {name, 1},
         .owner = 1,
         .request = p.index},
        {.kind = STORE_OP_UNLOCK, .flags = STORE_LOCK_NAMED, .name = {name, 1}, .owner = 1},
        {.kind = STORE_OP_LAPSE},
        {.kind = STORE_OP_LEASE, .flags = STORE_LEASE_GRANT, .name = {name, 1}, .rev = HOUR},
        {.kind = STORE_OP_BOOKMARK, .flags = STORE_BOOKMARK_MAKE, .name = {name, 1}},
        {.kind = STORE_OP_COMPACT, .rev = (int64_t)p.index / 100},
        {.kind = STORE_OP_KEYS, .flags = 1},
    };
    const struct store_op *op = &ops[pair_random(&p, sizeof ops / sizeof *ops)];

    give(id, op, machines[id].kind == CONFINED && is_outside(op, *name) ? QE_CONFINED : ANY);
}

static void do_forbidden(uint32_t id)
{
    const int64_t term = (int64_t)pair_term(&p);
    const struct store_op ops[] = {
        {.kind = STORE_OP_SETTING, .name = B("quota"), .bytes = B("1G")},
        {.kind = STORE_OP_MEMBER, .flags = STORE_MEMBER_ADDRESS, .ino = MEMBER, .name = B("h:9")},
        {.kind = STORE_OP_LEVEL, .rev = 1000},
        {.kind = STORE_OP_INVITE},
        {.kind = STORE_OP_FLEET, .flags = STORE_FLEET_REMOVE, .ino = id},
        {.kind = STORE_OP_SESSION_END, .ino = machines[MEMBER].session},
        {.kind = STORE_OP_LAPSE, .ino = machines[MEMBER].session, .rev = term},
        {.kind = STORE_OP_LEASE, .flags = STORE_LEASE_EXPIRE, .rev = term},
        {.kind = STORE_OP_LEASE, .flags = STORE_LEASE_CHECKPOINT, .rev = term},
        {.kind = STORE_OP_KEYS},
    };

    give(id, &ops[pair_random(&p, sizeof ops / sizeof *ops)], QE_PERM);
}

static void do_staged_garbage(uint32_t id)
{
    give(id, &(struct store_op){.kind = STORE_OP_STAGE, .ino = 1, .bytes = B("\xff\xff")}, 0);
    give(id, &(struct store_op){.kind = STORE_OP_STAGED, .ino = 1, .rev = 1}, QE_INVAL);
}

static void do_end(uint32_t id)
{
    give(id, &(struct store_op){.kind = STORE_OP_SESSION_END, .ino = machines[id].session}, 0);
    machines[id].session = 0;
}

/* As the leader does when a session has been silent. */
static void do_lapse(uint32_t id)
{
    give(MEMBER,
         &(struct store_op){.kind = STORE_OP_LAPSE,
                            .ino = machines[id].old_session,
                            .rev = (int64_t)pair_term(&p)},
         machines[id].session ? 0 : ANY);
}

static void step_of_reader(uint32_t id)
{
    static void (*const steps[])(uint32_t) = {do_session,   do_allowed,        do_forbidden,
                                              do_forbidden, do_staged_garbage, do_end,
                                              do_lapse,     do_remove};

    if (machines[id].there && !machines[id].session && pair_random(&p, 2))
        do_session(id);
    else if (machines[id].session && pair_random(&p, 2))
        do_allowed(id);
    else if (pair_random(&p, 4))
        steps[pair_random(&p, sizeof steps / sizeof *steps)](id);
    else if (pair_random(&p, 3))
        do_foreign(id, pair_random(&p, 2) ? MEMBER : some_reader());
    else
        do_foreign(MEMBER, id);
}

/* ---- Comparing ------------------------------------------------------------------------------- */

static bool compare_row(void *data, const struct store_fleet_row *is)
{
    const struct machine *m = &machines[is->id < next_id ? is->id : 0];

    if (!m->there || is->kind != m->kind || is->key[0] != m->key || strcmp(is->name, "web") != 0)
        PAIR_FAIL(&p, "reader %" PRIu32 " is not as it should be", is->id);
    ++*(int *)data;
    return true;
}

static void compare_invitation(void *data, const struct store_invitation *is)
{
    const struct invitation *i = &invitations[is->id[0] % INVITATIONS];

    (void)data;
    if (!i->there || is->uses != i->uses || is->kind != i->kind)
        PAIR_FAIL(&p, "invitation %d is not as it should be", is->id[0]);
}

static void compare(void)
{
    int n = 0, want = 0;

    for (uint32_t id = MEMBER + 1; id < next_id; id++)
        want += machines[id].there;
    if (store_fleet(p.a.r, compare_row, &n) || n != want || kit_glance(&p.a).n_readers != want)
        PAIR_FAIL(&p, "%d readers, should be %d", n, want);
    if (store_invitations(p.a.r, compare_invitation, NULL))
        PAIR_FAIL(&p, "the invitations cannot be read");
}

static void raise_level(int to)
{
    uint8_t ids[4];

    le32_put(ids, MEMBER);
    give(MEMBER, &(struct store_op){.kind = STORE_OP_LEVEL, .rev = to, .bytes = {ids, sizeof ids}},
         0);
    level = to;
}

int main(int argc, char **argv)
{
    const int commands = pair_begin(&p, "fleet", 20000, argc, argv);

    machines[MEMBER].there = true;
    do_session(MEMBER);
    give(MEMBER,
         &(struct store_op){.kind = STORE_OP_MEMBER,
                            .flags = STORE_MEMBER_ADD,
                            .mode = STORE_MEMBER_VOTER,
                            .name = B("h:1"),
                            .new_ino = 1},
         0);
    for (uint64_t n = 0; n <= (uint64_t)commands; n += STORE_INO_BLOCK)
        give(MEMBER, &(struct store_op){.kind = STORE_OP_RESERVE}, 0);
    raise_level(STORE_FLEET_LEVEL - 1);
    for (int i = 0; i < commands; i++) {
        const uint64_t what = pair_random(&p, 100);

        if (i == commands / 50)
            raise_level(STORE_FLEET_LEVEL);
        if (i == commands / 2)
            raise_level(STORE_CONFINE_LEVEL);
        if (what < 15 && next_id < MACHINES)
            do_add();
        else if (what < 22 || next_id == MEMBER + 1)
            do_invite();
        else
            step_of_reader(some_reader());
        compare();
    }
    pair_end(&p, "fleet");
    return 0;
}
