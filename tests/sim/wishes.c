/* Asks the real change.c for changes, and checks what change.h and transfer.h promise. The checks
 * look at the newest table of members, at raft and at the network, not at what change.c believes.
 * README.md lists them. */
#include "wishes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "replica/member.h"
#include "store/base/clock.h"

enum {
    NO_SERVER = -1,
    AWAY_MS = 300,  /* beyond an election timeout: the last message may be so long on its way */
    PAUSED_MS = 50, /* without an event: the member stood still */
};
#define BIT(n) (UINT32_C(1) << (n))

static struct operator_wish *open_wishes;

static struct {
    int row;        /* in the newest table; 0: none */
    int role;       /* in the newest committed configuration: RAFT_* or NO_SERVER */
    uint32_t maybe; /* bits: roles of wishes that timed out or lost their asker */
    bool removed;
    unsigned drained; /* the life in which it had no unanswered command after the trouble */
} known[MEMBERS_MAX];
static uint64_t configuration_index;

static struct leading {
    uint64_t term, looked_at;
    uint32_t voters; /* a bit for each member */
    raft_id promotee;
    uint64_t reached_at[MEMBERS_MAX]; /* when that member could last send to this leader */
} leading[MEMBERS_MAX];

static void know_founders(void)
{
    if (configuration_index)
        return;
    configuration_index = 1;
    for (unsigned i = 0; i < MEMBERS_MAX; i++) {
        known[i].row = i < world.opt.members ? STORE_MEMBER_VOTER : 0;
        known[i].role = i < world.opt.members ? RAFT_VOTER : NO_SERVER;
    }
}

static int raft_role_of_row(int row)
{
    if (row == STORE_MEMBER_VOTER)
        return RAFT_VOTER;
    return row == STORE_MEMBER_STANDBY ? RAFT_STANDBY : NO_SERVER;
}

static int role_in(const struct raft *r, uint64_t id)
{
    for (unsigned i = 0; i < r->configuration.n; i++)
        if (r->configuration.servers[i].id == id)
            return r->configuration.servers[i].role;
    return NO_SERVER;
}

int wishes_row(uint32_t id)
{
    return known[id - 1].row;
}

bool wishes_removed(const struct member *m)
{
    return known[m->i].removed;
}

/* ---- Answers ---- */

static bool is_true(const struct operator_wish *w)
{
    const struct member *m;

    if (w->id == 0 || w->id > MEMBERS_MAX)
        return false;
    m = &members[w->id - 1];
    if (w->kind == REPLICA_CHANGE_LEADER)
        return m->alive && raft_state(m->raft) == RAFT_LEADER;
    if (w->kind == REPLICA_CHANGE_REMOVE && !known[m->i].removed)
        return false;
    return known[m->i].role == raft_role_of_row(w->role);
}

static void close_wish(struct operator_wish *w, bool may_come_true)
{
    LL_DELETE(open_wishes, w);
    if (may_come_true && w->role)
        known[w->id - 1].maybe |= BIT(w->role);
}

static void look_at_open_wishes(void)
{
    struct operator_wish *w, *next;

    LL_FOREACH_SAFE(open_wishes, w, next) {
        w->was_true = w->was_true || is_true(w);
        if (!w->asker->alive || w->asker->life != w->life)
            close_wish(w, true);
    }
}

static void answered(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct operator_wish *w = req->data;

    (void)rev, (void)ino;
    world_log(w->asker, "wish %d about m%" PRIu32 ": %s", w->kind, w->id, qfs_strerror(err));
    if (w->answered)
        world_fail(w->asker, "a wish is answered twice");
    w->answered = true;
    w->err = err;
    close_wish(w, err == QE_TIMEDOUT);
    if (!err && !w->was_true && !is_true(w))
        world_fail(w->asker, "wish %d about m%" PRIu32 " is answered with 0, and was never true",
                   w->kind, w->id);
    if (err && err != QE_TIMEDOUT && w->written && known[w->id - 1].row == w->role)
        world_fail(w->asker, "wish %d about m%" PRIu32 " is refused, but it is in the table",
                   w->kind, w->id);
    world.count.fulfilled += !err;
    world.count.refused += err && err != QE_TIMEDOUT;
    world.count.transfers += !err && w->kind == REPLICA_CHANGE_LEADER;
}

struct operator_wish *wishes_ask(struct member *at, enum replica_change_kind kind, uint32_t id,
                                 int role)
{
    struct operator_wish *w = malloc(sizeof *w);

    if (!w)
        abort();
    *w = (struct operator_wish){.req = {.data = w, .cb = answered},
                                .asker = at,
                                .life = at->life,
                                .kind = kind,
                                .id = id,
                                .asked_at = world.now};
    if (kind != REPLICA_CHANGE_LEADER)
        w->role = kind == REPLICA_CHANGE_REMOVE ? STORE_MEMBER_LEAVING : role;
    w->was_true = is_true(w);
    LL_PREPEND(open_wishes, w);
    world.count.wishes++;
    world_log(at, "wish %d about m%" PRIu32 ", role %d", kind, id, w->role);
    replica_change(lives_replica(at), &w->req, kind, id, role, NULL);
    return w;
}

void wishes_allow_removal(uint32_t id)
{
    known[id - 1].maybe |= BIT(STORE_MEMBER_LEAVING);
}

bool wishes_open_about(uint32_t id)
{
    const struct operator_wish *w;

    LL_FOREACH(open_wishes, w)
        if (w->id == id && w->role)
            return true;
    return false;
}

/* ---- The table of members ---- */

static void added(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    (void)err, (void)rev, (void)ino;
    free(req);
}

void wishes_add(struct member *at, enum store_member_role role)
{
    static const char address[] = "127.0.0.1:1"; /* nobody connects to it */
    static uint64_t nonce;
    const struct store_op op = {.kind = STORE_OP_MEMBER,
                                .flags = STORE_MEMBER_ADD,
                                .mode = role,
                                .new_ino = ++nonce,
                                .name = {address, sizeof address - 1}};
    struct replica_request *req = calloc(1, sizeof *req);

    if (!req)
        abort();
    req->cb = added;
    submit_internal(lives_replica(at), req, &(struct store_command){.ops = &op, .n_ops = 1});
}

static void start_newcomer(struct member *none, void *arg)
{
    struct member *m = arg;

    (void)none;
    m->fresh = true;
    if (!m->retired)
        member_start(m);
}

/* The other members tell a real one that it is removed, and it stops. */
static void retire(struct member *none, void *arg)
{
    struct member *m = arg;

    (void)none;
    member_crash(m, "removed");
    m->retired = true;
}

static void check_wished(struct member *m, uint32_t id, int role)
{
    struct operator_wish *w;

    look_at_open_wishes();
    if (known[id - 1].maybe & BIT(role))
        return;
    LL_FOREACH(open_wishes, w) {
        if (w->id == id && w->role == role) {
            w->written = true;
            return;
        }
    }
    world_fail(m, "the row of m%" PRIu32 " gets role %d, which nobody wishes any more", id, role);
}

static void row_changes(struct member *m, unsigned i, int role)
{
    world_log(m, "the row of m%u: role %d, it was %d", i + 1, role, known[i].row);
    if (known[i].row == 0) {
        world_after(world_exp(100 * MS), NULL, start_newcomer, &members[i]);
    } else if (role) {
        check_wished(m, i + 1, role);
    } else {
        if (known[i].row != STORE_MEMBER_LEAVING || known[i].role != NO_SERVER)
            world_fail(m, "the row of m%u goes before that member has left", i + 1);
        known[i].removed = true;
        world_after(world_exp(200 * MS), NULL, retire, &members[i]);
    }
    known[i].row = role;
}

void wishes_table_changed(struct member *m)
{
    unsigned voters = 0;

    for (unsigned i = 0; i < MEMBERS_MAX; i++) {
        struct member_row row;
        int role = member_table_get(&lives_replica(m)->members, i + 1, &row) ? (int)row.role : 0;

        if (role != known[i].row)
            row_changes(m, i, role);
        voters += role == STORE_MEMBER_VOTER;
    }
    if (voters == 0)
        world_fail(m, "the table of members has no voter");
}

/* ---- The leader's configuration ---- */

static void check_healthy_majority(struct member *m, uint32_t voters)
{
    const uint64_t away = (uint64_t)lives_replica(m)->election_ns / 1000 + AWAY_MS * MS;
    int there = 0;

    for (unsigned i = 0; i < MEMBERS_MAX; i++)
        there += voters & BIT(i) && world.now - leading[m->i].reached_at[i] <= away;
    if (there * 2 <= __builtin_popcount(voters))
        world_fail(m, "a change leaves %d voters, of which %d are there",
                   __builtin_popcount(voters), there);
    if (!(voters & BIT(m->i)))
        world_fail(m, "the leader takes its own vote away");
}

/* With that rule switched off, it is for the readers to show the harm. A lease of a later term
 * does not count: a majority has left this leader's term, so its change can never be committed. */
static void check_no_read_lease(struct member *m)
{
    for (unsigned i = 0; i < MEMBERS_MAX && !(world.opt.fresh_off & FRESH_CHANGE); i++) {
        if (!members[i].alive || &members[i] == m ||
            lives_replica(&members[i])->fresh.term > guard_term(m->guard))
            continue;
        world_read_clock_of(&members[i]);
        if (clock_boottime_ns() < atomic_load(&lives_replica(&members[i])->fresh.until_ns))
            world_fail(m, "the voters change while m%u has a read lease", i + 1);
    }
    world_read_clock_of(m);
}

/* A leader that stood still reads old messages as if they were new. */
static void note_who_is_there(const struct member *m, struct leading *l)
{
    const bool stood_still = world.now - l->looked_at > PAUSED_MS * MS;

    for (unsigned i = 0; i < MEMBERS_MAX; i++)
        if (stood_still ||
            (members[i].alive && members[i].paused_until <= world.now && !net_is_cut(i, m->i)))
            l->reached_at[i] = world.now;
    l->reached_at[m->i] = l->looked_at = world.now;
}

/* libraft lets a member catch up before it appends a promotion. Health counts when the promotion
 * begins, and read leases count when it is appended. */
static void look_at_leader(struct member *m)
{
    struct leading *l = &leading[m->i];
    const raft_id promotee = m->guard->promotee;
    uint32_t voters = 0;

    note_who_is_there(m, l);
    for (unsigned i = 0; i < m->raft->configuration.n; i++)
        if (m->raft->configuration.servers[i].role == RAFT_VOTER)
            voters |= BIT(m->raft->configuration.servers[i].id - 1);
    if (promotee && promotee != l->promotee)
        check_healthy_majority(m, voters | BIT(promotee - 1));
    if (l->term == guard_term(m->guard) && voters != l->voters) {
        if (!l->promotee)
            check_healthy_majority(m, voters);
        check_no_read_lease(m);
    }
    l->term = guard_term(m->guard);
    l->voters = voters;
    l->promotee = promotee;
    if (!guard_settled(m->guard) || m->raft->configuration_uncommitted_index ||
        guard_configuration_index(m->guard) <= configuration_index)
        return;
    configuration_index = guard_configuration_index(m->guard);
    world.count.changes++;
    for (unsigned i = 0; i < MEMBERS_MAX; i++)
        known[i].role = role_in(m->raft, i + 1);
}

void wishes_look(struct member *m)
{
    know_founders();
    if (raft_state(m->raft) == RAFT_LEADER)
        look_at_leader(m);
    look_at_open_wishes();
    if (world.healed && submit_count(lives_replica(m)) == 0)
        known[m->i].drained = m->life;
}

bool wishes_settled(struct member *leader, char *why_not, size_t size)
{
    snprintf(why_not, size, "a wish has no answer");
    for (unsigned i = 0; i < MEMBERS_MAX && !open_wishes; i++) {
        const int role = role_in(leader->raft, i + 1);

        if (known[i].row == STORE_MEMBER_LEAVING || role != raft_role_of_row(known[i].row)) {
            snprintf(why_not, size, "m%u has role %d in the table, and %d in raft", i + 1,
                     known[i].row, role);
            return false;
        }
        if (known[i].row && known[i].drained != members[i].life) {
            snprintf(why_not, size, "a command of m%u has no answer", i + 1);
            return false;
        }
    }
    return !open_wishes;
}
