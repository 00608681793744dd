/* Random commands to the table of members and to invitations, and a plain model of both: after each command every row is compared. The cluster
 * is open at level 1, then open at level 2, then closed, then at level 3.
 *
 *     check_members [COMMANDS [SEED]]       environment: QFS_SEED */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/base/err.h"
#include "store/base/le.h"
#include "tests/model/pair.h"

enum { MEMBERS = 400, ADDRESSES = 5, INVITATIONS = 6, NONCES = 60 };
#define HOUR (INT64_C(3600) * 1000000000)
#define DAY (24 * HOUR)

static struct pair p;
static struct member {
    bool there;
    int address;
    uint32_t role;
    uint64_t nonce;
    uint8_t key; /* its first byte; 0: it has none */
} members[MEMBERS]; /* by id */
static struct invitation {
    bool there;
    int64_t uses, ends;
} invitations[INVITATIONS];
static uint32_t next_id = 1, uid, speaker = 1;
static int level = 1;
static bool closed;
static uint64_t session, seq;

/* ---- Helpers ------------------------------------------------------------------------------------------------------------- */

static const char *address_name(int i)
{
    static const char *const names[ADDRESSES] = {"", "host1:7400", "host2:7400", "[fd00::1]:7400", "10.0.0.1:1"};

    return names[i];
}

static uint8_t id_of(int invitation)
{
    return (uint8_t)(100 + invitation);
}

static void apply(const struct store_op *op, int want)
{
    struct store_command cmd = {.session = session, .seq = seq + 1, .acked = seq, .member = speaker, .time_ns = p.time_ns, .uid = uid, .comm = "model",
                                .ops = op, .n_ops = 1};
    int err = pair_apply(&p, &cmd);

    seq++;
    p.answers[-err & 31]++;
    if (err != want)
        PAIR_FAIL(&p, "operation %d, change %u: error %d, should be %d", (int)op->kind, op->flags, err, want);
}

static int count(uint32_t role) /* 0: of all roles */
{
    int n = 0;

    for (uint32_t id = 1; id < next_id; id++)
        n += members[id].there && (!role || members[id].role == role);
    return n;
}

/* One that there is, was, or will be. */
static uint32_t some_member(void)
{
    return next_id > 8 && pair_random(&p, 8) ? next_id - 1 - (uint32_t)pair_random(&p, 8) : 1 + (uint32_t)pair_random(&p, next_id);
}

static struct store_op change(enum store_member_change what, uint32_t id)
{
    return (struct store_op){.kind = STORE_OP_MEMBER, .flags = what, .ino = id};
}

/* ---- Members ------------------------------------------------------------------------------------------------------------- */

static int may_come(const struct invitation *i, size_t len)
{
    if (level == 1)
        return 0;
    if (!closed)
        return len ? QE_INVAL : 0;
    return len != 2 * STORE_KEY_SIZE || !i->there ? QE_PERM : i->uses == 0 || i->ends <= p.time_ns + 1000000 ? QE_STALE : 0;
}

static void do_add(void)
{
    int a = (int)pair_random(&p, ADDRESSES), i = (int)pair_random(&p, INVITATIONS);
    uint8_t bytes[2 * STORE_KEY_SIZE] = {[0] = (uint8_t)(1 + pair_random(&p, 90)), [STORE_KEY_SIZE] = id_of(i)};
    size_t len = pair_random(&p, 8) ? (closed ? sizeof bytes : 0) : STORE_KEY_SIZE;
    struct store_op op = change(STORE_MEMBER_ADD, 0);
    uint32_t same = 0;
    int want;

    op.name = kit_str(address_name(a));
    op.mode = pair_random(&p, 2) ? STORE_MEMBER_VOTER : STORE_MEMBER_STANDBY;
    op.new_ino = 1 + pair_random(&p, NONCES);
    op.bytes = (struct store_bytes){len ? bytes : NULL, len};
    for (uint32_t id = 1; id < next_id; id++)
        same = members[id].there && members[id].nonce == op.new_ino ? id : same;
    want = !a ? QE_INVAL : same ? 0 : count(0) >= STORE_MEMBERS_MAX ? QE_NOSPC : may_come(&invitations[i], len);
    apply(&op, want);
    if (want)
        return;
    if (!same) {
        invitations[i].uses -= closed;
        members[next_id] = (struct member){true, a, count(STORE_MEMBER_VOTER) >= STORE_VOTERS_MAX ? STORE_MEMBER_STANDBY : op.mode, op.new_ino, closed ? bytes[0] : 0};
        same = next_id++;
    }
    if (p.res.ino != same)
        PAIR_FAIL(&p, "member %" PRIu64 " was added, should be %" PRIu32, p.res.ino, same);
}

static void do_address(void)
{
    struct store_op op = change(STORE_MEMBER_ADDRESS, some_member());
    struct member *m = &members[op.ino];
    int a = (int)pair_random(&p, ADDRESSES);

    op.name = kit_str(address_name(a));
    apply(&op, m->there ? 0 : QE_NOENT);
    if (m->there)
        m->address = a;
}

static void do_role(void)
{
    struct store_op op = change(STORE_MEMBER_ROLE, some_member());
    struct member *m = &members[op.ino];
    int want;

    op.mode = pair_random(&p, 6) == 0 ? STORE_MEMBER_LEAVING : pair_random(&p, 2) ? STORE_MEMBER_VOTER : STORE_MEMBER_STANDBY;
    want = !m->there ? QE_NOENT : m->role == op.mode ? 0 : m->role == STORE_MEMBER_LEAVING || (op.mode == STORE_MEMBER_LEAVING && count(0) == 1) ? QE_BUSY :
           op.mode == STORE_MEMBER_VOTER && count(STORE_MEMBER_VOTER) >= STORE_VOTERS_MAX ? QE_NOSPC : 0;
    apply(&op, want);
    if (!want)
        m->role = op.mode;
}

/* The session of this check is member 1's, which therefore stays. Each step applies a command: only that tells the store the time. */
static void do_remove(void)
{
    uint32_t id = some_member();
    struct store_op op = change(STORE_MEMBER_REMOVE, id == 1 ? 2 : id);
    struct member *m = &members[op.ino];

    apply(&op, !m->there ? QE_NOENT : count(0) == 1 ? QE_BUSY : 0);
    m->there = m->there && count(0) == 1;
}

static void do_key(uint32_t id, bool own)
{
    struct store_op op = change(STORE_MEMBER_KEY, id);
    const uint8_t key[STORE_KEY_SIZE] = {(uint8_t)(1 + pair_random(&p, 90))};
    struct member *m = &members[op.ino];
    int want = level == 1 ? QE_INVAL : !m->there ? QE_NOENT : own ? 0 : QE_PERM;

    op.bytes = (struct store_bytes){key, sizeof key};
    speaker = (uint32_t)op.ino + !own;
    apply(&op, want);
    speaker = 1;
    if (!want)
        m->key = key[0];
}

static void do_close(void)
{
    const struct store_op op = change(STORE_MEMBER_CLOSE, 0);
    bool keyless = false;

    for (uint32_t id = 1; id < next_id; id++)
        keyless |= members[id].there && !members[id].key;
    apply(&op, level == 1 ? QE_INVAL : keyless ? QE_BUSY : 0);
    closed |= level > 1 && !keyless;
}

/* ---- Invitations --------------------------------------------------------------------------------------------------------- */

static void do_invite(void)
{
    int n = (int)pair_random(&p, INVITATIONS);
    struct invitation *i = &invitations[n];
    const uint8_t id[STORE_KEY_SIZE] = {id_of(n)};
    struct store_op op = {.kind = STORE_OP_INVITE, .bytes = {id, sizeof id}, .mode = (uint32_t)pair_random(&p, 4), .rev = (int64_t)(pair_random(&p, 5)) * HOUR};
    int want = level == 1 || (op.mode && !op.rev) ? QE_INVAL : uid ? QE_PERM : !op.mode && !i->there ? QE_NOENT : 0;

    apply(&op, want);
    if (want)
        return;
    for (int k = 0; k < INVITATIONS; k++)
        invitations[k].there = invitations[k].there && invitations[k].ends >= p.time_ns - DAY;
    *i = (struct invitation){op.mode > 0, op.mode, p.time_ns + op.rev};
}

/* ---- Comparing ----------------------------------------------------------------------------------------------------------- */

static void compare_member(void *data, const struct store_member *is)
{
    const struct member *m = is->id < next_id ? &members[is->id] : &members[0];

    if (!m->there || strcmp(is->address, address_name(m->address)) != 0 || is->role != (enum store_member_role)m->role || is->nonce != m->nonce ||
        (is->key ? is->key[0] : 0) != m->key)
        PAIR_FAIL(&p, "member %" PRIu32 " at \"%s\", role %d, is not as it should be", is->id, is->address, (int)is->role);
    ++*(int *)data;
}

static void compare_invitation(void *data, const struct store_invitation *is)
{
    const struct invitation *i = &invitations[(is->id[0] - id_of(0)) % INVITATIONS];

    if (!i->there || is->uses != i->uses || is->left_ns != (i->ends > p.time_ns ? i->ends - p.time_ns : 0))
        PAIR_FAIL(&p, "invitation %d has %" PRId64 " uses and %" PRId64 " ns left", is->id[0], is->uses, is->left_ns);
    ++*(int *)data;
}

static void compare(void)
{
    int64_t next;
    int n = 0, open = 0, want = 0;

    if (store_members(p.a.r, &next, compare_member, &n) || n != count(0) || next != next_id)
        PAIR_FAIL(&p, "%d members, the next is %" PRId64 "; should be %d, %" PRIu32, n, next, count(0), next_id);
    for (int i = 0; i < INVITATIONS; i++)
        want += invitations[i].there;
    if (store_invitations(p.a.r, compare_invitation, &open) || open != want)
        PAIR_FAIL(&p, "%d invitations, should be %d", open, want);
    if ((kit_glance(&p.a).closed != 0) != closed)
        PAIR_FAIL(&p, "the cluster is closed, or not");
}

/* All members know the next level. */
static void raise_level(int to)
{
    uint8_t ids[4 * STORE_MEMBERS_MAX];
    size_t len = 0;

    for (uint32_t id = 1; id < next_id; id++)
        if (members[id].there) {
            le32_put(ids + len, id);
            len += 4;
        }
    apply(&(struct store_op){.kind = STORE_OP_LEVEL, .rev = to, .bytes = {ids, len}}, 0);
    level = to;
}

static void step(void)
{
    uint64_t what = pair_random(&p, 100);

    uid = pair_random(&p, 6) == 0;
    if (pair_random(&p, 20) == 0)
        p.time_ns += HOUR * (int64_t)pair_random(&p, 12);
    if (what < 25 && next_id < MEMBERS - 1)
        do_add();
    else if (what < 35)
        do_address();
    else if (what < 50)
        do_role();
    else if (what < 62)
        do_remove();
    else if (what < 80)
        do_key(some_member(), pair_random(&p, 4) != 0);
    else if (what < 98)
        do_invite();
    else
        do_close();
    compare();
}

int main(int argc, char **argv)
{
    const struct store_op start = {.kind = STORE_OP_SESSION};
    struct store_command cmd = {.seq = 1, .member = 1, .comm = "model", .ops = &start, .n_ops = 1};
    int commands = pair_begin(&p, "members", 20000, argc, argv);

    if (pair_apply(&p, &cmd))
        PAIR_FAIL(&p, "no session");
    session = p.res.ino;
    for (int i = 0; i < commands; i++) {
        if (i == commands / 5 || i == commands / 5 * 3)
            raise_level(level + 1);
        for (uint32_t id = 1; i == commands / 2 && id < next_id; id++) /* a cluster in which all have keys is soon closed */
            if (members[id].there)
                do_key(id, true);
        step();
    }
    pair_end(&p, "members");
    return 0;
}
