/* Scenes in which a wish meets a change of leader, a slow network or another wish. The answer
 * must be true all the same, and an answered wish must have no further effect. */
#include "play.h"

static struct operator_wish *wish_role(struct member *at, const struct member *m, int role)
{
    return wishes_ask(at, REPLICA_CHANGE_ROLE, (uint32_t)m->id, role);
}

/* The old leader is cut off while it writes the row. The next one refuses the wish.
 * When the old leader comes back, it must not send its row on. */
static void the_row_of_a_deposed_leader_is_not_written_later(void)
{
    struct member *old = play_begin(5), *at = play_other(old, 0), *m = play_other(old, 3);
    const struct operator_wish *w = wish_role(at, m, STORE_MEMBER_STANDBY);

    for (unsigned i = 0; i < 4; i++)
        net_cut(old->i, play_other(old, i)->i, true);
    WITHIN(ELECTION_MS, lives_replica(old)->change.writing);
    play_isolate(old);
    play_next_leader(old);
    play_run(ELECTION_MS * MS);
    EXPECT(play_answer(w) == QE_BUSY); /* the old leader is missed */
    net_heal();
    play_run(500 * MS);
    EXPECT(wishes_row((uint32_t)m->id) == STORE_MEMBER_VOTER && play_voters() == 5);
}

/* The row is written, and the leader dies. The next one cannot fulfil the wish yet. */
static void a_wish_that_is_in_the_table_is_not_refused(void)
{
    struct member *old = play_begin(3), *at = play_other(old, 0), *m = play_other(old, 1);
    const struct operator_wish *w = wish_role(at, m, STORE_MEMBER_STANDBY);

    WITHIN(ELECTION_MS, wishes_row((uint32_t)m->id) == STORE_MEMBER_STANDBY);
    member_crash(old, "scene");
    play_next_leader(old);
    play_run(300 * MS);
    EXPECT(!w->answered);
    member_start(old);
    EXPECT(play_answer(w) == 0 && play_voters() == 2);
}

static unsigned no_answers(int kind)
{
    return kind != QFS__PEER_MESSAGE__KIND_CHANGE_ANSWER;
}

/* The asker repeats the wish while the refusal is on its way. By then the cause is gone. */
static void a_repeated_wish_gets_the_same_answer(void)
{
    struct member *leader = play_begin(3), *at = play_other(leader, 0),
                  *away = play_other(leader, 1);
    const struct operator_wish *w;

    play_cut(leader, away);
    play_run(2 * ELECTION_MS * MS);
    w = wish_role(at, at, STORE_MEMBER_STANDBY);
    WITHIN(1, lives_replica(leader)->change.goals[0].from != 0);
    commands_copies = no_answers;
    play_run(CHANGE_STEP_MS * MS + 20 * MS);
    play_join(leader, away);
    play_run(500 * MS);
    EXPECT(!w->answered && wishes_row((uint32_t)at->id) == STORE_MEMBER_VOTER);
    commands_copies = NULL;
    EXPECT(play_answer(w) == QE_BUSY);
}

/* The refusal arrives when the next leader has the request already. */
static void a_late_refusal_of_the_old_leader_does_not_count(void)
{
    struct member *old = play_begin(3), *at = play_other(old, 0), *next = play_other(old, 1);
    Qfs__ChangeAnswer refusal = QFS__CHANGE_ANSWER__INIT;
    const struct operator_wish *w;

    EXPECT(play_hand_over(at, next) == 0);
    w = wish_role(at, at, STORE_MEMBER_STANDBY);
    play_run(100);
    refusal.ticket = w->req.priv.change.ticket;
    refusal.err = QE_BUSY;
    change_message(lives_replica(at), (uint32_t)old->id,
                   MESSAGE(CHANGE_ANSWER, change_answer, &refusal));
    EXPECT(play_answer(w) == 0 && play_voters() == 2);
}

/* The old leader does not know of the new one, which has changed the role. */
static void a_deposed_leader_confirms_no_role(void)
{
    struct member *old = play_begin(5), *next;

    play_pause(old);
    play_isolate(old);
    next = play_next_leader(old);
    play_run(20 * MS);
    EXPECT(play_role(next, old, STORE_MEMBER_STANDBY) == 0);
    raft_set_election_timeout(old->raft, 5000); /* it takes long to miss the others */
    raft_set_heartbeat_timeout(old->raft, 10);
    play_resume(old);
    EXPECT(play_role(old, old, STORE_MEMBER_VOTER) == QE_TIMEDOUT);
}

static void a_handover_to_a_dead_leader_does_not_succeed(void)
{
    struct member *leader = play_begin(3);

    member_crash(leader, "scene");
    EXPECT(play_hand_over(play_other(leader, 0), leader) == QE_BUSY);
}

/* Each wish alone is in order. A row that says "leaving" cannot be taken back. */
static void two_wishes_do_not_remove_the_last_voter(void)
{
    struct member *leader = play_begin(2), *other = play_other(leader, 0);
    const struct operator_wish *a, *b;

    a = wishes_ask(leader, REPLICA_CHANGE_REMOVE, (uint32_t)other->id, 0);
    b = wishes_ask(leader, REPLICA_CHANGE_REMOVE, (uint32_t)leader->id, 0);
    EXPECT(play_answer(a) == 0 && play_answer(b) == QE_BUSY);
}

/* The leader's disk fails, and the leader stops without having stored the change. If the other
 * member had stored it, that one would neither stand for election nor vote for a shorter log. */
static void two_voters_become_one_although_the_leader_dies(void)
{
    struct member *leader = play_begin(2), *other = play_other(leader, 0);
    const struct operator_wish *w = wish_role(other, other, STORE_MEMBER_STANDBY);
    const uint64_t before = guard_configuration_index(leader->guard);

    WITHIN(ELECTION_MS, wishes_row((uint32_t)other->id) == STORE_MEMBER_STANDBY);
    WITHIN(1000, rounds_free(lives_replica(leader)));
    leader->disk.busy_until = world.now + 100 * MS;
    leader->disk.fail_append = true;
    WITHIN(100, guard_configuration_index(leader->guard) > before);
    WITHIN(200, !leader->alive);
    member_start(leader);
    EXPECT(guard_configuration_index(leader->guard) == before);
    EXPECT(play_answer(w) == 0 && play_voters() == 1);
}

static void read_on(struct member *m, void *arg)
{
    if (!replica_fresh(lives_replica(m)))
        play_barrier(m);
    world_after(20 * MS, m, read_on, arg);
}

/* libraft appends a promotion when the standby has caught up. That takes longer here than the
 * second for which the leader has stopped granting leases. */
static void a_slow_promotion_meets_no_read_lease(void)
{
    struct member *leader = play_begin(4), *reader = play_other(leader, 0),
                  *m = play_other(leader, 1);
    const struct operator_wish *w;

    EXPECT(play_role(leader, m, STORE_MEMBER_STANDBY) == 0);
    play_timeouts(2000, 10);
    world_after(0, reader, read_on, NULL);
    play_pause(m);
    w = wish_role(leader, m, STORE_MEMBER_VOTER);
    WITHIN(500, leader->guard->promotee == m->id);
    play_run(1500 * MS);
    play_resume(m);
    EXPECT(play_answer(w) == 0 && play_voters() == 4);
}

const struct scene scenes_wishes[] = {
    SCENE(the_row_of_a_deposed_leader_is_not_written_later),
    SCENE(a_wish_that_is_in_the_table_is_not_refused),
    SCENE(a_repeated_wish_gets_the_same_answer),
    SCENE(a_late_refusal_of_the_old_leader_does_not_count),
    SCENE(a_deposed_leader_confirms_no_role),
    SCENE(a_handover_to_a_dead_leader_does_not_succeed),
    SCENE(two_wishes_do_not_remove_the_last_voter),
    SCENE(two_voters_become_one_although_the_leader_dies),
    SCENE(a_slow_promotion_meets_no_read_lease),
    {},
};
