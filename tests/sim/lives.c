/* Leases, sessions and named locks of simulated members (sim -l). lessor, tenure, keepalive and rounds are the real ones, with libraft, the
 * guard and the store around them. commands.c carries their commands and messages.
 *
 * Users of all members grant leases, renew them, change their TTL, attach files and let them run out; they take locks, hold them, and give them
 * back. Checked when an entry is applied for the first time anywhere: no lease ends before its TTL since its last acknowledged renewal was
 * asked for; tokens of a lock grow; who gets a lock gets it when nobody else, looking at his clock, believes that he has it. At the end all
 * leases go, in time. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replica/member.h"
#include "sim.h"
#include "store/base/clock.h"
#include "store/base/log.h"
#include "wishes.h"

enum { LEASES = 4096 /* in a history */, AT_ONCE = 12, LOCKS = 2, UNANSWERED = 128 /* commands, above which users wait */, BEAT_MS = 100, TTL_MIN_MS = 1000, TTL_MAX_MS = 4000 };
#define NS_OF(us) ((int64_t)(us) * 1000)
#define NOW_NS NS_OF(world.now) /* as users see it, whose clocks are right */

struct held { /* what a user knows of a lock */
    struct replica_request req;
    uint64_t request;     /* the newest */
    bool asked, giving;   /* for it; to give it back, or to wait no more */
    bool answered;        /* it is held, or waits */
    bool doubts;          /* the answer that is to come may be of a lock that is lost by now */
    int64_t token;        /* 0: does not have it, as far as he knows */
};

struct lives { /* of one life of a member */
    struct replica r;
    struct member *m;
    bool waking;
    uint64_t session;
    struct held holds[LOCKS];
    uint64_t requests;
    uint64_t first_n, used; /* numbers of inodes; first_n 0: none yet */
};

/* What users know of a lease, all of them together. */
static struct lease {
    uint64_t id;
    int64_t ttl_ns;       /* the least that it can be */
    int64_t renewed_ns;   /* its last acknowledged renewal was asked for */
    uint64_t due;         /* us: when somebody renews it again, sometimes too late */
    bool revoked, gone;
} leases[LEASES];
static unsigned n_leases;
static uint64_t news_index;      /* what was applied up to here is no news */
static int64_t tokens[LOCKS];
static uint64_t n_files;

/* ---- What the real files use --------------------------------------------------------------------------------------------- */

static struct lives *lives_of(struct replica *r)
{
    return (struct lives *)r;
}

static void step(struct lives *l);

static void woken(struct member *m, void *arg)
{
    (void)m;
    ((struct lives *)arg)->waking = false;
    step(arg);
}

void loop_wake(struct replica *r)
{
    struct lives *l = lives_of(r);

    if (l->waking)
        return;
    l->waking = true;
    world_after(0, l->m, woken, l);
}

static void late(struct member *m, void *arg)
{
    (void)m;
    rounds_late(&((struct lives *)arg)->r);
    step(arg);
}

void loop_call_late(struct replica *r)
{
    world_after(ROUNDS_LATE_MS * MS, lives_of(r)->m, late, lives_of(r));
}

void member_fail(struct replica *r, const char *fmt, ...)
{
    world_fail(lives_of(r)->m, "member_fail: %s", fmt);
}

bool replica_alone(struct replica *r)
{
    (void)r;
    return false;
}

struct replica *lives_replica(struct member *m)
{
    return &m->lives->r;
}

uint64_t lives_newest(void)
{
    return news_index;
}

void lives_rewind(uint64_t index)
{
    news_index = index;
    check_rewind(index);
    commands_rewind();
}

uint64_t lives_new_ino(struct member *m)
{
    struct lives *l = m->lives;

    return l->first_n == 0 || l->used == STORE_INO_BLOCK ? 0 : (l->first_n + l->used++) * 4 + STORE_FILE;
}

/* `peers` is the member itself here. */
void peer_state(const struct peers *p, uint32_t id, struct peer_state *out)
{
    const struct member *m = (const struct member *)p;

    *out = (struct peer_state){.up = net_is_up(m->i, id - 1), .can = STORE_LEVEL, .said = "", .round_trip_ns = NS_OF(2 * world.knobs.net_max)};
}

/* The simulated network takes each message at once. */
size_t peer_unsent(const struct peers *p, uint32_t id)
{
    (void)p, (void)id;
    return 0;
}

void lives_step(struct member *m)
{
    step(m->lives);
}

/* ---- The session --------------------------------------------------------------------------------------------------------- */

static void reserved_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct lives *l = req->data;

    (void)rev;
    if (err && !wishes_removed(l->m))
        world_fail(l->m, "no numbers of inodes: %s", qfs_strerror(err));
    l->first_n = err ? 0 : ino;
    free(req);
}

static void reserve(struct lives *l)
{
    const struct store_op op = {.kind = STORE_OP_RESERVE};
    struct replica_request *req = world_alloc(sizeof *req);

    *req = (struct replica_request){.data = l, .cb = reserved_cb};
    submit_internal(&l->r, req, &(struct store_command){.ops = &op, .n_ops = 1});
}

static void session_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct lives *l = req->data;

    (void)rev;
    if (err && wishes_removed(l->m))
        return;
    if (err)
        world_fail(l->m, "no session: %s", qfs_strerror(err));
    l->session = ino;
    keepalive_session(&l->r, ino, req->priv.submitted_ns);
    reserve(l);
    free(req);
}

static void ask_for_session(struct member *m, void *arg)
{
    struct lives *l = arg;
    struct store_op op = {.kind = STORE_OP_SESSION};
    struct replica_request *req = world_alloc(sizeof *req);

    (void)m;
    *req = (struct replica_request){.data = l, .cb = session_cb};
    submit_internal(&l->r, req, &(struct store_command){.ops = &op, .n_ops = 1});
}

/* ---- What users know ----------------------------------------------------------------------------------------------------- */

static struct lease *lease_by_id(uint64_t id)
{
    for (unsigned i = n_leases; i-- > 0;)
        if (leases[i].id == id)
            return &leases[i];
    return NULL;
}

struct wish { /* of a user, concerning a lease */
    struct replica_request req;
    struct lives *l;
    uint64_t id;
    int64_t ttl_ns, asked_ns;
};

/* The lease was renewed, by itself or by a new TTL, at some instant after that was asked for. */
static void confirm(struct wish *w, int err)
{
    struct lease *lease = lease_by_id(w->id);

    if (!err && w->asked_ns > lease->renewed_ns)
        lease->renewed_ns = w->asked_ns;
    free(w);
}

static void renewed_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    (void)rev;
    (void)ino;
    world.count.renewals += !err;
    confirm(req->data, err);
}

static void ttl_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    (void)rev;
    (void)ino;
    confirm(req->data, err);
}

static void any_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    (void)err;
    (void)rev;
    (void)ino;
    free(req->data);
}

static struct wish *wish_new(struct lives *l, replica_cb cb, uint64_t id)
{
    struct wish *w = world_alloc(sizeof *w);

    *w = (struct wish){.req = {.data = w, .cb = cb}, .l = l, .id = id, .asked_ns = NOW_NS};
    return w;
}

static void command(struct wish *w, const struct store_op *op)
{
    submit_internal(&w->l->r, &w->req, &(struct store_command){.ops = op, .n_ops = 1});
}

static int64_t some_ttl(void)
{
    return (int64_t)world_between(TTL_MIN_MS, TTL_MAX_MS) * 1000000;
}

/* Of those that are to be renewed now, or of all. */
static struct lease *some_lease(bool due)
{
    struct lease *found = NULL;
    unsigned n = 0;

    for (unsigned i = n_leases > 40 ? n_leases - 40 : 0; i < n_leases; i++)
        if (!leases[i].gone && (!due || leases[i].due <= world.now) && world_random(++n) == 0)
            found = &leases[i];
    return found;
}

/* Close to its end, or a little too late. */
static void renew_again(struct lease *lease)
{
    uint64_t ttl_us = (uint64_t)lease->ttl_ns / 1000;

    lease->due = world.now + world_between(ttl_us / 4, ttl_us + ttl_us / 20);
}

static unsigned alive_leases(void)
{
    unsigned n = 0;

    for (unsigned i = 0; i < n_leases; i++)
        n += !leases[i].gone;
    return n;
}

static void attached_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    world.count.attached += !err;
    any_cb(req, err, rev, ino);
}

static void user_grants(struct lives *l)
{
    static unsigned number;
    char name[32];
    struct store_op op = {.kind = STORE_OP_LEASE, .flags = STORE_LEASE_GRANT, .rev = some_ttl()};

    op.name = (struct store_bytes){name, (size_t)snprintf(name, sizeof name, "l%u", number++)};
    if (alive_leases() < AT_ONCE)
        command(wish_new(l, any_cb, 0), &op);
}

static void user_attaches(struct lives *l, const struct lease *lease)
{
    char name[32];
    struct store_op op = {.kind = STORE_OP_COMMIT, .parent = STORE_ROOT_INO, .mode = 0644, .valid = STORE_ATTR_LEASE, .lease = lease->id};

    op.new_ino = lives_new_ino(l->m);
    if (op.new_ino == 0)
        return;
    op.name = (struct store_bytes){name, (size_t)snprintf(name, sizeof name, "f%" PRIu64, n_files++)};
    command(wish_new(l, attached_cb, 0), &op);
}

static void user_renews(struct lives *l, struct lease *lease)
{
    struct wish *w = wish_new(l, renewed_cb, lease->id);

    renew_again(lease);
    replica_lease_renew(&l->r, &w->req, lease->id);
}

static void user_of_lease(struct lives *l, struct lease *lease)
{
    struct wish *w;

    switch (world_random(6)) {
    case 0:
        w = wish_new(l, ttl_cb, lease->id);
        w->ttl_ns = some_ttl();
        if (w->ttl_ns < lease->ttl_ns)
            lease->ttl_ns = w->ttl_ns; /* from when it takes effect, which may be now or never */
        command(w, &(struct store_op){.kind = STORE_OP_LEASE, .flags = STORE_LEASE_TTL, .ino = lease->id, .rev = w->ttl_ns});
        break;
    case 1:
        if (world_chance(200)) {
            lease->revoked = true;
            command(wish_new(l, any_cb, 0), &(struct store_op){.kind = STORE_OP_LEASE, .flags = STORE_LEASE_REVOKE, .ino = lease->id});
        }
        break;
    default:
        user_attaches(l, lease);
        break;
    }
}

static struct store_bytes lock_name(unsigned k)
{
    return (struct store_bytes){k ? "b" : "a", 1};
}

static void give_up(struct lives *l, unsigned k);

static void lock_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct held *h = req->data;
    struct lives *l = world_member()->lives;

    (void)ino;
    if (err && err != QE_QUEUED)
        h->asked = false;
    else if (err == 0)
        h->token = rev;
    h->answered = true;
    if (h->doubts)
        give_up(l, (unsigned)(h - l->holds));
}

static void given_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct held *h = req->data;

    (void)err;
    (void)rev;
    (void)ino;
    h->asked = h->giving = false;
}

static void user_of_lock(struct lives *l, unsigned k)
{
    struct held *h = &l->holds[k];
    struct store_op op = {.kind = STORE_OP_LOCK, .name = lock_name(k), .owner = 1 + k, .flags = STORE_LOCK_NAMED | STORE_LOCK_EXCLUSIVE};

    if (h->giving || !replica_session_holds(&l->r) || (h->asked && (!h->answered || h->token == 0 || world_chance(700))))
        return;
    h->giving = h->asked;
    op.kind = h->asked ? STORE_OP_UNLOCK : STORE_OP_LOCK;
    h->request = h->asked ? h->request : ++l->requests;
    op.request = h->request;
    op.flags = h->asked ? STORE_LOCK_NAMED : op.flags;
    h->req = (struct replica_request){.data = h, .cb = h->asked ? given_cb : lock_cb};
    h->asked = true;
    h->answered = h->doubts = false;
    h->token = 0;
    submit_internal(&l->r, &h->req, &(struct store_command){.ops = &op, .n_ops = 1});
}

static void users_turn(struct member *m, void *arg)
{
    struct lives *l = arg;
    struct lease *lease = some_lease(true);

    world_after(world_exp(world.knobs.client * 4), m, users_turn, l);
    if (l->session == 0 || submit_count(&l->r) > UNANSWERED)
        return;
    if (world.healed) { /* leases run out; that commands are acknowledged shows progress */
        if (submit_count(&l->r) == 0)
            user_of_lock(l, (unsigned)world_random(LOCKS));
        return;
    }
    if (lease)
        user_renews(l, lease);
    else if (world_chance(500))
        user_of_lock(l, (unsigned)world_random(LOCKS));
    else if ((lease = some_lease(false)) == NULL || world_chance(800))
        user_grants(l);
    else
        user_of_lease(l, lease);
}

static void lapsed(void *data)
{
    struct lives *l = data;

    world.count.lapses++;
    if (world.tenant)
        world.tenant->lapsed(l->m);
    for (unsigned k = 0; k < LOCKS; k++)
        give_up(l, k);
}

static struct replica_saved_session *resume(void *data, const uint8_t *cluster, uint32_t member)
{
    const struct lives *l = data;

    (void)cluster, (void)member;
    return world.tenant ? world.tenant->resume(l->m) : NULL;
}

/* ---- What must hold ------------------------------------------------------------------------------------------------------ */

static void lease_is_there(const struct store_life_event *e)
{
    struct lease *lease = lease_by_id(e->id);

    if (lease) {
        if (e->renewed)
            lease->ttl_ns = e->ttl_ns;
        return;
    }
    if (n_leases == LEASES)
        return;
    leases[n_leases++] = (struct lease){.id = e->id, .ttl_ns = e->ttl_ns, .renewed_ns = NOW_NS};
    renew_again(&leases[n_leases - 1]);
}

static void lease_ends(struct member *m, uint64_t id)
{
    struct lease *lease = lease_by_id(id);
    int64_t age;

    if (!lease)
        return;
    age = NOW_NS - lease->renewed_ns;
    if (!lease->revoked && age < lease->ttl_ns - (world.opt.drift ? lease->ttl_ns / 10 : 0))
        world_fail(m, "lease %" PRIu64 " ended %.3f s after its renewal; its TTL is %.3f s", id, (double)age / 1e9, (double)lease->ttl_ns / 1e9);
    lease->gone = true;
    world.count.ends++;
}

/* Somebody gets a lock: nobody else has it, as far as he can see at this moment. */
static void check_alone(struct member *m, unsigned k, uint64_t session, int64_t token)
{
    if (token <= tokens[k])
        world_fail(m, "token %" PRId64 " of a lock comes after %" PRId64, token, tokens[k]);
    tokens[k] = token;
    world.count.grants++;
    for (unsigned i = 0; i < MEMBERS_MAX; i++) {
        struct lives *l = members[i].alive ? members[i].lives : NULL;

        world_read_clock_of(&members[i]);
        if (l && l->session != session && l->holds[k].token && replica_session_holds(&l->r))
            world_fail(m, "a lock goes to session %" PRIu64 " with token %" PRId64 "; m%" PRIu64 " believes to have it with %" PRId64, session, token,
                       members[i].id, l->holds[k].token);
    }
    world_read_clock_of(m);
}

void lives_told(void *data, const struct store_life_event *e, size_t n)
{
    struct member *m = data;
    bool news = guard_applied(m->guard) + 1 > news_index;

    for (size_t i = 0; i < n && news; i++) {
        if (e[i].kind == STORE_LIFE_LEASE && e[i].renewed)
            world.counts_from = world.now;
        if (e[i].kind == STORE_LIFE_LEASE)
            lease_is_there(&e[i]);
        else if (e[i].kind == STORE_LIFE_LEASE_GONE)
            lease_ends(m, e[i].id);
    }
    life_news_feed(&m->lives->r, e, n);
}

static void lose(struct held *h)
{
    h->token = 0;
    h->asked = h->asked && !h->answered;
}

void lives_locks(void *data, const struct store_lock_event *e, size_t n)
{
    struct member *m = data;
    struct lives *l = m->lives;
    bool news = guard_applied(m->guard) + 1 > news_index;

    if (world.tenant) {
        world.tenant->locks(m, e, n);
        return;
    }
    for (size_t i = 0; i < n; i++) {
        unsigned k = e[i].name.len == 1 && e[i].name.data && *(const char *)e[i].name.data == 'b';

        if (e[i].kind == STORE_LOCK_GRANTED && news)
            check_alone(m, k, e[i].session, e[i].token);
        if (e[i].session != l->session || e[i].kind == STORE_LOCK_CHANGED)
            continue;
        if (e[i].kind == STORE_LOCK_GRANTED && l->holds[k].asked && !l->holds[k].giving)
            l->holds[k].token = e[i].token;
        else if (e[i].kind == STORE_LOCK_LOST)
            lose(&l->holds[k]);
    }
}

/* ---- A member's part ----------------------------------------------------------------------------------------------------- */

/* As in applier.c, this is known before any result of the entry is. */
void lives_applying(struct member *m, uint64_t index)
{
    atomic_store(&m->lives->r.applier.applying, index);
}

void lives_applied(struct member *m, uint64_t index)
{
    reads_applied(m, index, m->is_reader || !submit_in_session(&m->lives->r));
    if (index > news_index && world.tenant)
        world.tenant->news(m);
    if (index > news_index)
        news_index = index;
    loop_wake(&m->lives->r);
}

static void load_members(struct member *m)
{
    if (member_table_load(&m->lives->r.members, m->fsm.reader))
        world_fail(m, "the table of members cannot be read");
}

void lives_members(void *data)
{
    struct member *m = data;

    load_members(m);
    if (guard_applied(m->guard) + 1 > news_index && !world.tenant)
        wishes_table_changed(m);
}

void lives_stop(struct member *m)
{
    struct replica *r = &m->lives->r;

    atomic_store(&r->stopping, true);
    if (raft_state(m->raft) == RAFT_LEADER)
        transfer_begin(r, clock_boottime_ns() + NS_OF(HANDOVER_MS * MS));
}

/* Who waits may have missed that it got the lock: it waits no more. */
static void give_up(struct lives *l, unsigned k)
{
    struct held *h = &l->holds[k];
    const struct store_op op = {.kind = STORE_OP_UNLOCK, .name = lock_name(k), .owner = 1 + k, .request = h->request, .flags = STORE_LOCK_NAMED};

    h->doubts = h->asked && !h->answered && !h->giving;
    if (!h->asked || !h->answered || h->giving)
        return;
    h->giving = true;
    h->answered = false;
    h->token = 0;
    h->req = (struct replica_request){.data = h, .cb = given_cb};
    submit_internal(&l->r, &h->req, &(struct store_command){.ops = &op, .n_ops = 1});
}

void lives_installed(struct member *m)
{
    for (unsigned k = 0; k < LOCKS; k++)
        give_up(m->lives, k);
    m->lives->r.store = m->fsm.store;
    load_members(m);
    life_news_feed_anew(&m->lives->r, m->fsm.reader);
    lives_applied(m, m->fsm.applied);
    if (world.tenant)
        world.tenant->installed(m);
    forward_again(&m->lives->r); /* results may have been in what it did not see */
}

/* As in replica/loop.c: no leader was heard of for two election timeouts. */
static void look_at_leader(struct lives *l)
{
    const bool silent = clock_boottime_ns() - l->r.guard.heard_ns > 2 * l->r.election_ns;

    atomic_store(&l->r.submit.leaderless, silent && raft_state(l->m->raft) != RAFT_LEADER);
}

static void step(struct lives *l)
{
    int64_t now = clock_boottime_ns();

    if (l->m->is_reader) {
        readers_step(l->m);
        return;
    }
    look_at_leader(l);
    atomic_store(&l->r.raft_applied, guard_applied(l->m->guard));
    if (l->r.loop.changes.head)
        change_take(&l->r, &l->r.loop.changes);
    fresh_step(&l->r);
    offer_step(&l->r);
    transfer_step(&l->r);
    change_step(&l->r, now);
    if (atomic_load(&l->r.change.written) && l->r.change.row_err == QE_TIMEDOUT && l->r.change.row.priv.command.seq)
        commands_given_up(l->m, &l->r.change.row);
    propose_pump(&l->r);
    tenure_step(&l->r, now);
    keepalive_step(&l->r, now);
    barrier_step(&l->r);
    loop_publish(&l->r);
}

void lives_tick(struct member *m)
{
    reads_look(m);
    look_at_leader(m->lives);
    submit_expire(&m->lives->r, clock_boottime_ns(), atomic_load(&m->lives->r.submit.leaderless));
    if (world.tenant)
        serve_tick(&m->lives->r, clock_boottime_ns());
    forward_tick(&m->lives->r, clock_boottime_ns());
    if (world.opt.progress)
        progress_tick(&m->lives->r, clock_boottime_ns());
    steady_look(&m->lives->r.steady);
    fresh_tick(&m->lives->r);
    offer_tick(&m->lives->r);
    rounds_tick(&m->lives->r);
    barrier_tick(&m->lives->r, clock_boottime_ns());
    step(m->lives);
}

static void beat(struct member *m, void *arg)
{
    struct lives *l = arg;

    world_after(BEAT_MS * MS, m, beat, l);
    tenure_beat(&l->r, clock_boottime_ns());
    step(l);
    keepalive_beat(&l->r, clock_boottime_ns());
    barrier_step(&l->r);
}

void lives_open(struct member *m)
{
    struct lives *l = world_alloc(sizeof *l);

    log_set_level(world.opt.verbose ? LOG_LEVEL_INFO : LOG_LEVEL_ERROR);
    m->lives = l;
    m->raft = &l->r.raft;
    m->guard = &l->r.guard;
    l->m = m;
    l->r.id.member_id = (uint32_t)m->id;
    l->r.id.is_reader = m->is_reader;
    l->r.rounds.eager = true; /* users renew too seldom */
    l->r.store = m->fsm.store;
    l->r.opt.timeout_ms = 1500;
    l->r.opt.data = l;
    l->r.opt.lapsed = lapsed;
    l->r.opt.resume = resume;
    commands_open(m);
    l->r.heartbeat_ns = 100 * MS * INT64_C(1000);
    l->r.election_ns = MEMBER_ELECTION_MS * MS * INT64_C(1000);
    l->r.fresh.off = world.opt.fresh_off;
    l->r.network.peers = (struct peers *)m;
    l->r.loop.open = true;
    barrier_init(&l->r);
    transfer_init(&l->r);
    change_init(&l->r);
    progress_init(&l->r);
    standing_init(&l->r);
    l->r.dir.path = l->r.dir.pin.name = m->fsm.dir;
    steady_init(&l->r.steady, store_time(m->fsm.store));
    member_table_init(&l->r.members);
    load_members(m);
    lives_applied(m, m->fsm.applied);
    if (life_news_open(&l->r) || keepalive_open(&l->r))
        world_fail(m, "the lives cannot be read");
}

void lives_start(struct member *m)
{
    world_after(world_between(1, BEAT_MS * MS), m, beat, m->lives);
    if (world.tenant) {
        world.tenant->start(m);
        return;
    }
    world_after(0, m, ask_for_session, m->lives);
    world_after(world_between(1, 100 * MS), m, users_turn, m->lives);
    reads_start(m);
    if (world.opt.progress)
        handshake_start(m);
}

bool lives_counts_on_promises(struct member *m)
{
    bool counts;

    if (!m->lives || raft_state(m->raft) != RAFT_LEADER || m->lives->r.rounds.term != guard_term(m->guard))
        return false;
    world_read_clock_of(m);
    counts = rounds_promised_until(&m->lives->r, clock_boottime_ns());
    world_read_clock_of(NULL);
    return counts;
}

/* The longest TTL, an election, and a second after all trouble; TTLs that were asked for count from when they take effect. */
uint64_t lives_patience(void)
{
    return (TTL_MAX_MS + 1000 + 1000) * (uint64_t)MS;
}

/* Each file is attached to one. */
bool lives_over(void)
{
    struct member *m = member_leader();
    struct store_glance g;

    if (!m || alive_leases() > 0)
        return false;
    store_glance(m->fsm.store, &g);
    if (g.n_leases == 0 && g.n_files > 0)
        world_fail(m, "%" PRId64 " files are left of leases that have ended", g.n_files);
    return g.n_leases == 0;
}

void lives_describe(void)
{
    for (unsigned i = 0; i < n_leases; i++)
        if (!leases[i].gone)
            printf("  lease %" PRIu64 " of %.3f s, renewed at %.3f s\n", leases[i].id, (double)leases[i].ttl_ns / 1e9,
                   (double)(leases[i].renewed_ns - 1000000000) / 1e9);
}
