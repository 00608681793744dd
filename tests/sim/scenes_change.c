/* Scenes of changes: roles, removal, handing over, and what is refused. wishes.c checks that each
 * answer is true. */
#include "play.h"

enum { NOTICED_MS = ELECTION_MS + 20 /* by then a leader knows that a member is silent */ };

/* ---- Roles and removal ---- */

static void a_voter_becomes_a_standby_and_votes_again(void)
{
    struct member *leader = play_begin(3), *at = play_other(leader, 0), *m = play_other(leader, 1);
    struct writer *w = play_writer(at, 1);

    EXPECT(play_role(at, m, STORE_MEMBER_STANDBY) == 0 && play_voters() == 2);
    EXPECT(play_put(m, "b", "x") == 0);
    EXPECT(play_role(at, m, STORE_MEMBER_VOTER) == 0 && play_voters() == 3);
    EXPECT(play_role(at, m, STORE_MEMBER_VOTER) == 0);
    play_writer_end(w, m);
}

static void a_leader_that_is_removed_hands_over_first(void)
{
    struct member *leader = play_begin(3), *at = play_other(leader, 0);
    struct writer *w = play_writer(at, 1);

    EXPECT(play_remove(at, leader) == 0 && play_voters() == 2);
    EXPECT(play_remove(at, leader) == 0); /* asked again: it is out */
    play_writer_end(w, play_other(leader, 1));
}

/* The leader crashes as soon as the other has stored the new configuration. A member without a
 * vote gets that entry only in return for an answer. */
static void a_crash_while_one_of_two_voters_is_demoted_leaves_a_leader(void)
{
    struct member *leader = play_begin(2), *m = play_other(leader, 0);

    leader->disk.delay = 30 * MS;
    world.knobs.net_min = world.knobs.net_max = 9 * MS; /* an answer is on its way */
    (void)wishes_ask(leader, REPLICA_CHANGE_ROLE, (uint32_t)m->id, STORE_MEMBER_STANDBY);
    for (int i = 0; i < 500 && play_voters() == 2; i++) {
        (void)play_append(leader, "file", "x", 1);
        play_run(2 * MS);
    }
    WITHIN(2000, !guard_votes(m->guard) && !m->guard->writes);
    leader->disk.failed = true; /* so the crash keeps no write that is under way */
    member_crash(leader, "scene");
    member_start(leader);
    WITHIN(10000, member_leader() == leader);
}

/* Neither can be waited for. As long as the first one votes, a third failure is the end. */
static void two_dead_of_five_are_removed_one_after_the_other(void)
{
    struct member *at = play_begin(5), *first = play_other(at, 0), *second = play_other(at, 1);

    member_crash(first, "scene");
    member_crash(second, "scene");
    EXPECT(play_remove(at, first) == 0 && play_voters() == 4);
    EXPECT(play_role(at, second, STORE_MEMBER_STANDBY) == 0 && play_voters() == 3);
    EXPECT(play_role(at, second, STORE_MEMBER_VOTER) == QE_BUSY);
    EXPECT(play_remove(at, second) == 0);
    EXPECT(play_put(at, "after", "x") == 0);
}

/* Two of three are left. Neither of them can go, but the dead one can. */
static void what_would_leave_no_healthy_majority_is_busy(void)
{
    struct member *leader = play_begin(3), *at = play_other(leader, 0),
                  *dead = play_other(leader, 1), *stranger = &members[8];

    member_crash(dead, "scene");
    EXPECT(play_remove(at, at) == QE_BUSY);
    EXPECT(play_role(at, at, STORE_MEMBER_STANDBY) == QE_BUSY);
    EXPECT(play_hand_over(at, dead) == QE_BUSY);
    EXPECT(play_remove(at, stranger) == QE_NOENT);
    EXPECT(play_hand_over(at, stranger) == QE_NOENT);
    EXPECT(play_remove(at, dead) == 0 && play_voters() == 2);
}

static void without_a_leader_a_wish_times_out(void)
{
    struct member *leader = play_begin(3), *at = play_other(leader, 0),
                  *dead = play_other(leader, 1);

    member_crash(dead, "scene");
    member_crash(leader, "scene");
    EXPECT(play_remove(at, dead) == QE_TIMEDOUT);
}

/* ---- Handing over ---- */

static void a_handover_loses_no_command(void)
{
    struct member *leader = play_begin(3), *a = play_other(leader, 0), *b = play_other(leader, 1);
    struct writer *writers[3];

    for (unsigned i = 0; i < 3; i++)
        writers[i] = play_writer(&members[i], 1);
    EXPECT(play_hand_over(a, b) == 0 && member_leader() == b);
    play_run(20 * MS);
    EXPECT(play_hand_over(a, a) == 0 && member_leader() == a);
    EXPECT(play_hand_over(a, a) == 0 && member_leader() == a);
    for (unsigned i = 0; i < 3; i++)
        play_writer_end(writers[i], &members[(i + 1) % 3]);
}

/* Nobody acknowledges the entry. The leadership is handed to a member that stands still, and more
 * is written. When the handover has come to nothing, the entry is still on its way. */
static void nobody_takes_over_while_an_entry_is_on_its_way(void)
{
    struct member *leader = play_begin(3), *a = play_other(leader, 0), *b = play_other(leader, 1);
    const struct operator_wish *handover;
    struct writer *w;

    play_timeouts(1000, 10); /* promises end before the leader misses the others */
    play_pause(a);
    play_pause(b);
    w = play_writer(leader, 90);
    WITHIN(1, raft_last_index(leader->raft) > guard_commit(leader->guard));
    handover = wishes_ask(leader, REPLICA_CHANGE_LEADER, (uint32_t)a->id, 0);
    WITHIN(500, guard_transferring(leader->guard));
    WITHIN(2500, raft_state(leader->raft) != RAFT_LEADER);
    play_resume(a);
    play_resume(b);
    play_answer(handover);
    play_writer_end(w, a);
    EXPECT(play_put(leader, "after", "x") == 0);
}

/* libraft's own choice would be the first of the others, which stands still. */
static void a_leader_that_stops_hands_over_to_one_that_is_there(void)
{
    struct member *leader = play_begin(3), *there = play_other(leader, 1);

    play_pause(play_other(leader, 0));
    play_run(3 * NOTICED_MS * MS);
    lives_stop(leader);
    WITHIN(ELECTION_MS / 2, member_leader() == there);
    WITHIN(20, lives_replica(leader)->transfer.over);
    member_crash(leader, "stopped");
}

const struct scene scenes_change[] = {
    SCENE(a_voter_becomes_a_standby_and_votes_again),
    SCENE(a_leader_that_is_removed_hands_over_first),
    SCENE(a_crash_while_one_of_two_voters_is_demoted_leaves_a_leader),
    SCENE(two_dead_of_five_are_removed_one_after_the_other),
    SCENE(what_would_leave_no_healthy_majority_is_busy),
    SCENE(without_a_leader_a_wish_times_out),
    SCENE(a_handover_loses_no_command),
    SCENE(nobody_takes_over_while_an_entry_is_on_its_way),
    SCENE(a_leader_that_stops_hands_over_to_one_that_is_there),
    {},
};
