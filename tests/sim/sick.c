/* Histories with one sick machine at a time (sim -i): slow disks, old copies, damaged logs and
 * wrong clocks. The seed picks the faults, the machines and the times. All checks of sim -l run
 * too. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "play.h"
#include "replica/net/rival.h"
#include "store/aside.h"
#include "store/base/clock.h"

enum { FAULTS = 3, PAUSE_MAX_MS = 3000, SETTLE_MS = 30000 };
#define US(ms) ((uint64_t)(ms)*MS)
#define SECOND_NS INT64_C(1000000000)

/* The voters in a random order. The first one is the sick one. */
static struct member *voters[REPLICA_VOTERS_MAX];

static bool can_write(struct member *m)
{
    return m->alive && guard_votes(m->guard) && !progress_stall(lives_replica(m)) &&
           member_leader() && atomic_load(&lives_replica(m)->leader) == member_leader()->id &&
           !replica_writable(lives_replica(m)) && lives_new_ino(m);
}

static void await_writable(struct member *m)
{
    WITHIN(SETTLE_MS, can_write(m));
    lives_replica(m)->opt.timeout_ms = 5000;
}

static void shuffle_voters(void)
{
    unsigned n = 0;

    for (struct member *m = members; m < members + MEMBERS_MAX; m++) {
        const uint64_t at = world_random(n + 1);

        if (!wishes_row((uint32_t)m->id))
            continue;
        await_writable(m);
        voters[n++] = voters[at];
        voters[at] = m;
    }
    EXPECT(n == world.opt.members);
    play_run(world_between(US(1100), US(2000)));
}

static void write_for(struct member *m, uint64_t us)
{
    await_writable(m);
    for (const uint64_t until = world.now + us; world.now < until; play_run(world_exp(US(150)))) {
        const uint64_t begun = world.now;
        const int err = play_put(m, "file", "value");

        if (err || world.now - begun > US(PAUSE_MAX_MS))
            world_fail(m, "a write took %" PRIu64 " ms: %s", (world.now - begun) / MS,
                       qfs_strerror(err));
    }
}

static void let_lead(struct member *m)
{
    await_writable(m);
    WITHIN(SETTLE_MS, play_hand_over(m, m) == 0 && guard_settled(m->guard));
}

/* ---- Disks ---- */

static void one_slow_disk(void)
{
    struct member *sick = voters[0];

    if (world_chance(600))
        let_lead(sick);
    sick->disk.delay = world_between(US(1000), US(9000));
    write_for(voters[1], US(4000));
    EXPECT(member_leader() != sick);
    EXPECT(progress_of(lives_replica(voters[2]), (uint32_t)sick->id).is_stalled);
    sick->disk.delay = 0;
    WITHIN(SETTLE_MS, !sick->disk.head && sick->paused_until < world.now);
}

static void all_disks_slow(void)
{
    const uint64_t elections = world.count.elections;

    for (unsigned i = 0; i < world.opt.members; i++)
        voters[i]->disk.delay = world_between(US(300), US(800));
    write_for(member_leader(), US(5000));
    EXPECT(world.count.elections == elections);
    for (unsigned i = 0; i < world.opt.members; i++)
        voters[i]->disk.delay = 0;
}

/* An election takes two writes in a row, and the first commit one more. The rest of the time
 * allows for a split vote. */
static void leader_dies_on_slow_disks(void)
{
    const uint64_t flush_ms = world_between(500, 1000);
    struct member *old = voters[0];

    let_lead(old);
    for (unsigned i = 0; i < world.opt.members; i++)
        voters[i]->disk.delay = US(flush_ms);
    member_crash(old, "all disks are slow");
    WITHIN(4000 + 6 * flush_ms, member_leader() && guard_settled(member_leader()->guard));
    for (unsigned i = 0; i < world.opt.members; i++)
        voters[i]->disk.delay = 0;
    member_start(old);
    play_run(US(2 * flush_ms));
}

static void leader_restarts_beside_slow_disk(void)
{
    struct member *sick = voters[0], *old = voters[1], *sound = voters[2];
    struct writer *writer;

    let_lead(old);
    await_writable(sound);
    sick->disk.delay = world_between(US(700), US(1000));
    writer = play_writer(sound, 1);
    play_writes(writer, 3);
    lives_stop(old);
    WITHIN(SETTLE_MS, raft_state(old->raft) != RAFT_LEADER);
    play_run(US(30));
    member_crash(old, "a restart");
    if (world.opt.members == 3) /* the majority needs the slow member meanwhile */
        play_run(world_between(US(100), US(5000)));
    member_start(old);
    play_writes(writer, 3);
    play_writer_end(writer, sound);
    sick->disk.delay = 0;
    WITHIN(SETTLE_MS, !sick->disk.head && sick->paused_until < world.now);
}

/* ---- Replacing a member ---- */

static void crash_and_start(struct member *none, void *member)
{
    (void)none;
    member_crash(member, "a restart");
    member_start(member);
}

/* Returns the answer of `sponsor`. The database of `old` claims so many entries more. */
static int ask_replacement(struct member *sponsor, const struct member *old, const char *address,
                           uint64_t more)
{
    struct replacement *x = world_alloc(sizeof *x);
    const unsigned life = sponsor->life;

    *x = (struct replacement){.old_id = (uint32_t)old->id,
                              .applied = old->fsm.applied + more,
                              .term = check_term_of(old->fsm.applied),
                              .address = address,
                              .is_reached = true,
                              .nonce = old->id};
    replace_begin(lives_replica(sponsor), x);
    WITHIN(SETTLE_MS, sponsor->life != life || replace_step(x));
    play_run(US(100));
    return sponsor->life != life ? QE_IO : x->err;
}

static const char *address_of(const struct member *m)
{
    struct member_row *row = world_alloc(sizeof *row);

    EXPECT(member_table_get(&lives_replica(voters[1])->members, (uint32_t)m->id, row));
    return row->address;
}

static struct member *some_sound_voter(void)
{
    return voters[1 + world_random(world.opt.members - 1)];
}

/* In half of the cases another member restarts at some step, and the request is repeated. */
static void replace(const struct member *old)
{
    const char *address = address_of(old);

    wishes_allow_removal((uint32_t)old->id);
    if (world_chance(500))
        world_after(world_between(1, US(400)), NULL, crash_and_start, some_sound_voter());
    WITHIN(SETTLE_MS, ask_replacement(some_sound_voter(), old, address, 0) == 0);
    play_run(US(400));
    WITHIN(SETTLE_MS, wishes_removed(old) && play_voters() == world.opt.members);
}

static void damaged_log(void)
{
    struct member *sick = voters[0], *sponsor = voters[1];

    EXPECT(ask_replacement(sponsor, sick, address_of(sick), 0) == QE_LOCKED); /* a clone asks */
    member_crash(sick, "its log is damaged");
    write_for(sponsor, US(300));
    EXPECT(ask_replacement(sponsor, sick, "127.0.0.2:1", 0) == QE_PERM);
    EXPECT(ask_replacement(sponsor, sick, address_of(sick), 1000) == QE_PERM);
    replace(sick);
}

/* The new member has to vote, or the next failure would end the majority. */
static void damaged_log_while_one_is_down(void)
{
    struct member *sick = voters[0], *sponsor = voters[1];
    const char *address = address_of(sick);

    member_crash(voters[2], "it stays down");
    member_crash(sick, "its log is damaged");
    wishes_allow_removal((uint32_t)sick->id);
    WITHIN(SETTLE_MS, ask_replacement(sponsor, sick, address, 0) == 0);
    WITHIN(SETTLE_MS,
           play_voters() == world.opt.members && !guard_changing(member_leader()->guard));
    member_crash(voters[3], "one more fails");
    write_for(sponsor, US(300));
    member_start(voters[2]);
    member_start(voters[3]);
}

/* ---- Rivals ---- */

/* One process of voters[0] and the judge, voters[1], ping each other as net/peer_in.c does. */
static struct {
    struct rival rival;
    unsigned life;      /* of that process; 0 ends the pings */
    unsigned n_arrived; /* at the judge */
} pings;

static void ping_arrives(struct member *m, void *arg)
{
    Qfs__Ping *ping = arg;

    if (m == voters[1]) {
        rival_note_ping(&pings.rival, ping);
        pings.n_arrived++;
    } else if (m->life == pings.life) {
        ping->answer = true;
        net_post(m, voters[1]->i, ping_arrives, ping);
    }
}

static void send_pings(struct member *m, void *to)
{
    Qfs__Ping *ping;

    if (!pings.life)
        return;
    ping = world_alloc(sizeof *ping);
    ping->sent_ns = (uint64_t)clock_boottime_ns();
    net_post(m, ((struct member *)to)->i, ping_arrives, ping);
    world_after(US(1000), m, send_pings, to);
}

/* A clone is found out over a slow link. The next start is not taken for one, although the pings,
 * answers and entries of the dead process arrive after it. */
static void restart_beside_slow_link(void)
{
    enum { CLONE_RUN = 1, NEXT_RUN };
    const uint64_t delay = world_between(US(1500), US(6000));
    struct member *sick = voters[0], *judge = voters[1];

    let_lead(sick);
    net_delay(sick->i, judge->i, delay);
    pings.life = sick->life;
    send_pings(sick, judge);
    send_pings(judge, sick);
    WITHIN(SETTLE_MS, rival_calls(&pings.rival, CLONE_RUN));
    write_for(sick, world_between(1, US(1000)));
    crash_and_start(NULL, sick);
    net_delay(sick->i, judge->i, 0);
    pings.n_arrived = 0;
    for (const uint64_t until = world.now + delay; world.now < until; play_run(US(200)))
        if (rival_calls(&pings.rival, NEXT_RUN))
            world_fail(sick, "is taken for a clone after a restart");
    EXPECT(pings.n_arrived > 0);
    pings.life = 0;
}

/* ---- Old copies ---- */

static void run_on_directory(const char *script, const struct member *m)
{
    char command[256];

    snprintf(command, sizeof command, "d=%s; %s", m->fsm.dir, script);
    EXPECT(system(command) == 0); /* NOLINT(cert-env33-c): both parts are our own */
}

static struct member take_copy(struct member *m)
{
    struct member copy;

    member_crash(m, "it is copied");
    copy = *m;
    copy.disk.log = world_alloc((m->disk.cap + 1) * sizeof *m->disk.log);
    for (size_t i = 0; i < m->disk.n; i++)
        copy.disk.log[i] = m->disk.log[i];
    run_on_directory("cp -r $d $d.copy", m);
    member_start(m);
    return copy;
}

static void put_back(struct member *m, const struct member *copy)
{
    m->disk = copy->disk;
    m->fsm = copy->fsm;
    m->is_old_copy = true;
    run_on_directory("rm -r $d && mv $d.copy $d", m);
}

static void crash_all(void)
{
    for (unsigned i = 0; i < world.opt.members; i++)
        member_crash(voters[i], "all stop");
}

/* The copy meets only members that lack the last writes, and would be a majority with them. */
static void old_copy(void)
{
    const unsigned n = world.opt.members, lagging = n / 2;
    struct member *sick = voters[0];
    const struct member copy = take_copy(sick);

    write_for(sick, US(300));
    play_run(US(300));
    for (unsigned i = 1; i <= lagging; i++)
        member_crash(voters[i], "it misses writes");
    write_for(sick, US(300));
    crash_all();
    put_back(sick, &copy);
    for (unsigned i = lagging + 1; i-- > 0;)
        member_start(voters[i]);
    play_run(US(4000));
    EXPECT(!sick->alive);
    EXPECT(ask_replacement(voters[1], sick, address_of(sick), 0) == QE_AGAIN);
    for (unsigned i = lagging + 1; i < n; i++)
        member_start(voters[i]);
    replace(sick);
}

/* ---- Two histories ---- */

/* Returns the term. */
static uint64_t write_beside(struct member *m, struct member *other, const char *name)
{
    member_start(other);
    await_writable(m);
    await_writable(other);
    EXPECT(play_put(m, name, "acknowledged") == 0 && play_reads(other, name, "acknowledged"));
    return guard_term(m->guard);
}

/* Does what the store threads and the loops of real members do for standing.c. */
static void compare_states(void)
{
    for (unsigned i = 0; i < world.opt.members; i++) {
        struct member *m = voters[i];
        uint64_t hash;
        int64_t rev;

        if (!m->alive)
            continue;
        store_state(m->fsm.store, &rev, &hash);
        standing_point(lives_replica(m), m->fsm.applied, rev, hash);
        standing_tick(lives_replica(m), clock_boottime_ns());
    }
}

/* A member that stops keeps its directory. One that is outvoted takes a copy, as in mend.c. */
static bool has_given_up_history(struct member *m)
{
    compare_states();
    if (m->alive && mend_is_damaged(lives_replica(m)))
        fsm_replace(m, voters[0]);
    return !m->alive || !play_has(m, "first", "acknowledged");
}

/* An old copy and a member that was down go on without a write that only the third has. Nobody can
 * prevent that, but the write must stay on that member's disk. */
static void two_histories(void)
{
    struct member *sick = voters[0], *keeper = voters[1], copy;
    struct buf aside = {0};
    uint64_t term;

    crash_all();
    copy = take_copy(sick);
    term = write_beside(sick, keeper, "first");
    crash_all();
    put_back(sick, &copy);
    sick->last_life = copy.last_life;
    keeper->has_other_history = true;
    lives_rewind(copy.fsm.applied);
    member_start(sick);
    if (write_beside(sick, voters[2], "second") == term)
        world_log(sick, "both histories have the same term");
    write_for(sick, world_between(US(500), US(6000)));
    member_start(keeper);
    WITHIN(SETTLE_MS, has_given_up_history(keeper));
    if (!keeper->alive)
        return;
    if (!store_find_aside(keeper->fsm.dir))
        world_fail(keeper, "has deleted the only copy of an acknowledged write");
    member_crash(keeper, "its old database is read");
    EXPECT(!buf_printf(&aside, "%s/" STORE_ASIDE "1", keeper->fsm.dir));
    snprintf(keeper->fsm.dir, sizeof keeper->fsm.dir, "%s", buf_cstr(&aside));
    fsm_open(keeper);
    EXPECT(play_has(keeper, "first", "acknowledged"));
}

/* ---- Clocks ---- */

static int64_t some_clock_error(void)
{
    const int64_t error_ns = (int64_t)world_between(2, 500000) * 60 * SECOND_NS;

    return world_chance(500) ? error_ns : -error_ns;
}

/* Without a majority of clocks the time stands still, so it may be some seconds late. */
static void expect_right_time(struct member *m)
{
    int64_t time_ns;

    world_read_clock_of(m);
    time_ns = steady_checked_ns(&lives_replica(m)->steady);
    world_read_clock_of(NULL);
    if (imaxabs(time_ns - clock_realtime_ns()) > 60 * SECOND_NS)
        world_fail(m, "its time is off by %" PRId64 " s",
                   (time_ns - clock_realtime_ns()) / SECOND_NS);
}

static void two_wrong_clocks_start_first(void)
{
    write_for(voters[0], 1);
    play_run(US(300));
    crash_all();
    voters[0]->clock_error_ns = voters[1]->clock_error_ns = some_clock_error();
    for (unsigned i = 0; i < world.opt.members; i++) {
        member_start(voters[i]);
        play_run(world_between(1, US(2000)));
        for (unsigned k = 0; k <= i; k++)
            expect_right_time(voters[k]);
    }
    voters[0]->clock_error_ns = voters[1]->clock_error_ns = 0;
}

static void wrong_clock(void)
{
    struct member *sick = voters[0], *absent = world_chance(300) ? voters[1] : NULL;

    write_for(sick, 1);
    sick->clock_error_ns = some_clock_error();
    if (absent)
        member_crash(absent, "one clock is missing");
    if (world_chance(700))
        crash_and_start(NULL, sick);
    let_lead(sick);
    for (int i = 0; i < STEADY_REPORT_MS / 700 + 2; i++) {
        write_for(sick, US(700));
        EXPECT(imaxabs(store_time(sick->fsm.store) - clock_realtime_ns()) < 5 * SECOND_NS);
    }
    EXPECT(imaxabs(atomic_load(&lives_replica(sick)->steady.error_ns) - sick->clock_error_ns) <
           SECOND_NS);
    sick->clock_error_ns = 0;
    if (absent)
        member_start(absent);
}

/* ---- One voter ---- */

/* One standby has a wrong clock, and the other may be down. The voter restarts, and then comes back
 * as an old copy. */
static void one_voter_with_standbys(void)
{
    struct member *voter = voters[0], *standby = voters[1], copy;

    let_lead(voter);
    for (unsigned i = 1; i < world.opt.members; i++)
        WITHIN(SETTLE_MS, play_role(voter, voters[i], STORE_MEMBER_STANDBY) == 0);
    standby->clock_error_ns = some_clock_error();
    crash_and_start(NULL, standby);
    write_for(voter, US(1500));
    expect_right_time(standby);
    if (world_chance(500))
        member_crash(voters[2], "it does not answer");
    copy = take_copy(voter);
    await_writable(voter);
    EXPECT(play_put(voter, "last", "x") == 0 && play_reads(standby, "last", "x"));
    member_crash(voter, "it is put back");
    put_back(voter, &copy);
    member_start(voter);
    play_run(US(2000));
    EXPECT(!voter->alive && standby->alive);
}

/* ---- A history ---- */

static const struct fault {
    void (*play)(void);
    unsigned members; /* that it needs; 0: any number */
    bool is_final;    /* the cluster needs a person afterwards */
} faults[] = {
    {one_slow_disk, 0, false},
    {all_disks_slow, 0, false},
    {damaged_log, 0, false},
    {old_copy, 0, false},
    {wrong_clock, 0, false},
    {restart_beside_slow_link, 0, false},
    {damaged_log_while_one_is_down, 5, false},
    {two_wrong_clocks_start_first, 5, false},
    {two_histories, 3, true},
    {one_voter_with_standbys, 0, true},
    {leader_dies_on_slow_disks, 0, false},
    {leader_restarts_beside_slow_disk, 0, false},
};
enum { N_FAULTS = sizeof faults / sizeof *faults };

void sick_history(void)
{
    const struct fault *fault = &faults[world.opt.seed % N_FAULTS];
    const unsigned n = world.opt.members ? world.opt.members : fault->members;

    play_begin(n ? n : 3 + 2 * (unsigned)world_random(2));
    world.knobs.net_max = world_between(300, US(5));
    world.knobs.disk_max = world_between(200, US(10));
    world.knobs.vote = world.knobs.disk_max;
    world.knobs.marker_bytes = world_chance(500) ? world_between(2000, 12000) : 0;
    for (int played = 0; played < FAULTS; fault = &faults[world_random(N_FAULTS)]) {
        if (fault->members && fault->members != world.opt.members)
            continue;
        shuffle_voters();
        fault->play();
        if (fault->is_final)
            return;
        played++;
    }
    shuffle_voters();
    write_for(voters[0], 1);
}
