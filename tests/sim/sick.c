/* Histories with one sick machine at a time (sim -i): slow disks, old copies, damaged logs and
 * wrong clocks. The seed picks the faults, the machines and the times. All checks of sim -l run
 * too. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "play.h"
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
    await_writable(m);
    return copy;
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
    for (unsigned i = 0; i < n; i++)
        member_crash(voters[i], "all stop");
    sick->disk = copy.disk;
    sick->fsm = copy.fsm;
    sick->is_old_copy = true;
    run_on_directory("rm -r $d && mv $d.copy $d", sick);
    for (unsigned i = lagging + 1; i-- > 0;)
        member_start(voters[i]);
    play_run(US(4000));
    EXPECT(!sick->alive);
    EXPECT(ask_replacement(voters[1], sick, address_of(sick), 0) == QE_AGAIN);
    for (unsigned i = lagging + 1; i < n; i++)
        member_start(voters[i]);
    replace(sick);
}

/* ---- Clocks ---- */

static void wrong_clock(void)
{
    const int64_t error_ns = (int64_t)world_between(2, 500000) * 60 * SECOND_NS;
    struct member *sick = voters[0], *absent = world_chance(300) ? voters[1] : NULL;

    write_for(sick, 1);
    sick->clock_error_ns = world_chance(500) ? error_ns : -error_ns;
    if (absent)
        member_crash(absent, "one clock is missing");
    if (world_chance(700))
        crash_and_start(NULL, sick);
    let_lead(sick);
    for (int i = 0; i < 4; i++) {
        write_for(sick, US(700));
        EXPECT(imaxabs(store_time(sick->fsm.store) - clock_realtime_ns()) < 5 * SECOND_NS);
    }
    EXPECT(imaxabs(atomic_load(&lives_replica(sick)->steady.error_ns) - sick->clock_error_ns) <
           SECOND_NS);
    sick->clock_error_ns = 0;
    if (absent)
        member_start(absent);
}

void sick_history(void)
{
    static void (*const faults[])(void) = {one_slow_disk, all_disks_slow, damaged_log, old_copy,
                                           wrong_clock};

    play_begin(world.opt.members ? world.opt.members : 3 + 2 * (unsigned)world_random(2));
    world.knobs.net_max = world_between(300, US(5));
    world.knobs.disk_max = world_between(200, US(10));
    world.knobs.marker_bytes = world_chance(500) ? world_between(2000, 12000) : 0;
    for (int i = 0; i < FAULTS; i++) {
        const uint64_t choice = i ? world_random(1000) : world.opt.seed;

        shuffle_voters();
        faults[choice % (sizeof faults / sizeof *faults)]();
    }
    shuffle_voters();
    write_for(voters[0], 1);
}
