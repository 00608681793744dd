/* Scenes of a follower that commits its own commands: replica/doc/offers.md. The follower's own
 * rules are in rules.c. */
#include "play.h"

enum { TRIP_MS = 40, FLUSH_MS = 100, SLACK_MS = TRIP_MS / 4, HANG_MS = 60000 };

static unsigned n_offers;

static unsigned count_offers(int kind)
{
    n_offers += kind == QFS__PEER_MESSAGE__KIND_OFFER;
    return 1;
}

/* A cluster with the file "f", in which nobody stands for election soon. Returns the leader. */
static struct member *begin(unsigned voters)
{
    struct member *leader = play_begin(voters);

    EXPECT(play_put(leader, "f", "old") == 0);
    play_timeouts(2000, 50);
    play_run(20 * MS);
    commands_copies = count_offers;
    return leader;
}

static void slow_down(void)
{
    world.knobs.net_min = world.knobs.net_max = TRIP_MS * MS / 2;
    for (struct member *m = members; m < members + world.opt.members; m++)
        m->disk.delay = FLUSH_MS * MS;
}

static void take_read_lease(struct member *m)
{
    for (int i = 0; i < 3 && !replica_fresh(lives_replica(m)); i++) {
        EXPECT(play_wait(play_barrier(m)) == 0);
        play_run(10 * MS);
    }
    EXPECT(replica_fresh(lives_replica(m)));
}

/* The follower appends to "f". The leader hears nothing more of it once it has the command. */
static const struct call *append_unheard(struct member *follower, struct member *leader)
{
    const uint64_t last = raft_last_index(leader->raft);
    const struct call *c = play_append(follower, "f", "!", 1);

    follower->disk.delay = 5 * MS;
    WITHIN(10, raft_last_index(leader->raft) > last);
    net_cut(follower->i, leader->i, true);
    return c;
}

/* ---- What is gained ---- */

static void a_follower_waits_for_one_flush_and_one_round_trip(void)
{
    struct member *follower = play_other(begin(3), 0);
    const struct call *c;

    slow_down();
    c = play_append(follower, "f", "!", 1);
    WITHIN(FLUSH_MS + TRIP_MS + SLACK_MS, c->answered);
    EXPECT(c->err == 0 && n_offers == 1);
}

static void so_it_does_while_all_have_read_leases(void)
{
    struct member *follower = play_other(begin(3), 0);
    const struct call *c;

    for (unsigned i = 0; i < 3; i++)
        take_read_lease(&members[i]);
    slow_down();
    c = play_append(follower, "f", "!", 1);
    WITHIN(FLUSH_MS + TRIP_MS + SLACK_MS, c->answered);
    EXPECT(c->err == 0 && n_offers == 1);
}

static unsigned no_offers(int kind)
{
    return kind != QFS__PEER_MESSAGE__KIND_OFFER;
}

static void a_lost_offer_costs_a_round_trip(void)
{
    struct member *follower = play_other(begin(3), 0);
    const struct call *c;

    slow_down();
    commands_copies = no_offers;
    c = play_append(follower, "f", "!", 1);
    WITHIN(FLUSH_MS + 2 * TRIP_MS + SLACK_MS, c->answered);
    EXPECT(c->err == 0);
}

static uint64_t lease;
static bool is_renewed;

static void renewed(struct replica_request *, int err, int64_t, uint64_t)
{
    EXPECT(err == 0);
    is_renewed = true;
}

static void granted(struct replica_request *, int err, int64_t, uint64_t id)
{
    EXPECT(err == 0);
    lease = id;
}

/* The leader hears of no flush of a follower until the renewal has come. */
static void a_lease_can_be_renewed_before_the_leader_knows_it(void)
{
    struct member *leader = begin(3), *follower = play_other(leader, 0);
    const struct store_op op = {.kind = STORE_OP_LEASE,
                                .flags = STORE_LEASE_GRANT,
                                .rev = INT64_C(60000000000),
                                .name = {"l", 1}};
    struct replica_request grant = {.cb = granted}, renewal = {.cb = renewed};

    play_other(leader, 1)->disk.delay = 15 * MS;
    follower->disk.delay = 2 * MS;
    replica_submit(lives_replica(follower), &grant,
                   &(struct store_command){.ops = &op, .n_ops = 1});
    play_run(MS);
    net_cut(follower->i, leader->i, true);
    WITHIN(5, lease != 0);
    play_run(MS);
    net_join(follower->i, leader->i);
    EXPECT(guard_commit(leader->guard) < guard_commit(follower->guard));
    replica_lease_renew(lives_replica(follower), &renewal, lease);
    WITHIN(50, is_renewed);
}

/* ---- What is committed stays ---- */

static void an_offer_waits_for_the_disk_of_the_leader(void)
{
    struct member *leader = begin(3), *follower = play_other(leader, 0);
    struct member *third = play_other(leader, 1);
    const uint64_t stored = guard_stored(leader->guard);

    play_isolate(third);
    leader->disk.delay = (uint64_t)HANG_MS * MS;
    (void)append_unheard(follower, leader);
    play_run(20 * MS);
    play_isolate(follower);
    member_crash(leader, "scene");
    while (leader->disk.log[leader->disk.n - 1].index > stored)
        leader->disk.n--; /* the write has not reached the disk */
    leader->disk.delay = 0;
    member_start(leader);
    play_join(leader, third);
    WITHIN(10000, member_leader() && guard_settled(member_leader()->guard));
}

/* Those two have the entry, and the others elect one of themselves. */
static void outvote(struct member *leader, struct member *follower)
{
    for (struct member *m = members; m < members + world.opt.members; m++) {
        if (m != leader && m != follower) {
            play_cut(m, leader);
            play_cut(m, follower);
        }
    }
    (void)play_append(follower, "f", "!", 1);
    WITHIN(10000, member_leader() && member_leader() != leader);
    EXPECT(play_put(member_leader(), "f", "other") == 0);
}

static void two_of_five_voters_are_no_pair(void)
{
    struct member *leader = begin(5);

    outvote(leader, play_other(leader, 0));
}

static void a_standby_and_the_leader_are_no_pair(void)
{
    struct member *leader = begin(4), *standby = play_other(leader, 0);

    EXPECT(play_role(leader, standby, STORE_MEMBER_STANDBY) == 0);
    WITHIN(1000, play_voters() == 3 && !guard_changing(leader->guard));
    outvote(leader, standby);
}

/* The entry is on two disks of three, and the leader has never learnt that. */
static void the_next_leader_has_what_a_follower_has_committed(void)
{
    struct member *leader = begin(3), *follower = play_other(leader, 0);
    struct member *third = play_other(leader, 1);

    play_isolate(third);
    EXPECT(play_wait(append_unheard(follower, leader)) == 0);
    member_crash(follower, "scene");
    member_crash(leader, "scene");
    member_start(leader);
    play_join(leader, third);
    WITHIN(10000, member_leader() && guard_settled(member_leader()->guard));
    WITHIN(1000, play_has(third, "f", "old!"));
}

/* ---- No read is old ---- */

static void a_holder_of_a_read_lease_hears_of_the_entry_first(void)
{
    struct member *leader = begin(3), *third = play_other(leader, 1);
    const struct call *c;

    take_read_lease(third);
    play_cut(leader, third);
    c = play_append(play_other(leader, 0), "f", "!", 1);
    play_other(leader, 0)->disk.delay = 5 * MS;
    EXPECT(play_wait(c) == 0);
    EXPECT(!replica_fresh(lives_replica(third)));
}

static void the_read_lease_of_the_leader_does_not_pass_an_offer(void)
{
    struct member *leader = begin(3);

    take_read_lease(leader);
    play_other(leader, 1)->disk.delay = (uint64_t)HANG_MS * MS;
    EXPECT(play_wait(append_unheard(play_other(leader, 0), leader)) == 0);
    EXPECT(play_has(leader, "f", "old") && !replica_fresh(lives_replica(leader)));
}

static void a_barrier_waits_for_what_is_offered(void)
{
    struct member *leader = begin(3), *third = play_other(leader, 1);

    third->disk.delay = 500 * MS;
    EXPECT(play_wait(append_unheard(play_other(leader, 0), leader)) == 0);
    EXPECT(play_reads(third, "f", "old!"));
}

/* A withdrawal comes too late here: the follower has committed, and only its answer to the entry
 * was lost. It may even have forgotten the offer. */
static void a_withdrawal_leaves_what_the_follower_has_stored(void)
{
    struct member *leader = begin(3), *follower = play_other(leader, 0);

    play_other(leader, 1)->disk.delay = (uint64_t)HANG_MS * MS;
    EXPECT(play_wait(append_unheard(follower, leader)) == 0);
    member_crash(follower, "scene");
    member_start(follower);
    play_join(follower, leader);
    EXPECT(play_reads(leader, "f", "old!"));
}

/* ---- Reads go on ---- */

static void reads_go_on_while_the_disks_of_both_followers_hang(void)
{
    struct member *leader = begin(3);

    for (unsigned i = 0; i < 2; i++)
        play_other(leader, i)->disk.delay = (uint64_t)HANG_MS * MS;
    (void)play_append(play_other(leader, 0), "f", "!", 1);
    WITHIN(10, n_offers > 0);
    for (struct member *m = members; m < members + 3; m++) {
        const struct call *read = play_barrier(m);

        WITHIN(200, read->answered);
        EXPECT(read->err == 0 && play_has(m, "f", "old"));
    }
}

static void reads_do_not_wait_for_slow_followers_again(void)
{
    struct member *leader = begin(3), *follower = play_other(leader, 0);
    const struct call *read;

    for (unsigned i = 0; i < 2; i++)
        play_other(leader, i)->disk.delay = 30 * MS;
    EXPECT(play_wait(play_append(follower, "f", "!", 1)) == 0 && n_offers == 1);
    play_run(60 * MS);
    (void)play_append(follower, "f", "!", 1);
    play_run(5 * MS);
    read = play_barrier(leader);
    WITHIN(5, read->answered);
    play_run(1100 * MS);
    EXPECT(play_wait(play_append(follower, "f", "!", 1)) == 0 && n_offers == 2);
}

/* Nobody could confirm a withdrawal here, nor commit the entry. */
static void reads_go_on_if_the_writer_fails_beside_a_hanging_disk(void)
{
    struct member *leader = begin(3), *follower = play_other(leader, 0);

    play_other(leader, 1)->disk.delay = (uint64_t)HANG_MS * MS;
    EXPECT(play_put(leader, "g", "") == 0);
    play_run(150 * MS);
    (void)append_unheard(follower, leader);
    play_pause(follower);
    play_run(5 * MS);
    EXPECT(play_reads(leader, "f", "old"));
}

const struct scene scenes_offers[] = {
    SCENE(a_follower_waits_for_one_flush_and_one_round_trip),
    SCENE(so_it_does_while_all_have_read_leases),
    SCENE(a_lost_offer_costs_a_round_trip),
    SCENE_OF_RULE(a_lease_can_be_renewed_before_the_leader_knows_it, "replica.keepalive.hasty"),
    SCENE_OF_RULE(an_offer_waits_for_the_disk_of_the_leader, "replica.offer.without.stored"),
    SCENE_OF_RULE(two_of_five_voters_are_no_pair, "replica.offer.without.pair"),
    SCENE_OF_RULE(a_standby_and_the_leader_are_no_pair, "replica.offer.without.pair"),
    SCENE(the_next_leader_has_what_a_follower_has_committed),
    SCENE_OF_RULE(a_holder_of_a_read_lease_hears_of_the_entry_first, "replica.offer.without.noted"),
    SCENE_OF_RULE(the_read_lease_of_the_leader_does_not_pass_an_offer,
                  "replica.offer.without.leader"),
    SCENE_OF_RULE(a_barrier_waits_for_what_is_offered, "replica.offer.without.barrier"),
    SCENE(a_withdrawal_leaves_what_the_follower_has_stored),
    SCENE_OF_RULE(reads_go_on_while_the_disks_of_both_followers_hang,
                  "replica.offer.without.withdrawal"),
    SCENE_OF_RULE(reads_do_not_wait_for_slow_followers_again, "replica.offer.without.slow"),
    SCENE_OF_RULE(reads_go_on_if_the_writer_fails_beside_a_hanging_disk,
                  "replica.offer.without.laggard"),
    {},
};
