/* A read lease has to end at its holder before the leader stops waiting for that holder, and before
 * another leader can be elected. These tests check each of those moments with a fake clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { LEADER = 1, HOLDER = 2, OTHER = 3, VOTERS = 5, TERM = 7, LAST_INDEX = 50 };

static struct replica leader, holder;
static int64_t now_ns;
static int64_t leader_bound_ns; /* until then the leader will not vote */
static enum { STEADY, UNSETTLED, CHANGING, TRANSFERRING } cluster;

static int64_t read_clock(void *data)
{
    (void)data;
    return now_ns;
}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"

int __wrap_raft_state(struct raft *r)
{
    return r == &leader.raft ? RAFT_LEADER : RAFT_FOLLOWER;
}

raft_index __wrap_raft_last_index(struct raft *r)
{
    return LAST_INDEX;
}

uint64_t __wrap_guard_term(const struct guard *g)
{
    return TERM;
}

bool __wrap_guard_settled(const struct guard *g)
{
    return cluster != UNSETTLED;
}

bool __wrap_guard_changing(const struct guard *g)
{
    return cluster == CHANGING;
}

bool __wrap_guard_transferring(const struct guard *g)
{
    return cluster == TRANSFERRING;
}

void __wrap_guard_bind(struct guard *g, int64_t until_ns)
{
    leader_bound_ns = until_ns;
}

void __wrap_loop_call_fresh(struct replica *r, int ms)
{
}

#pragma GCC diagnostic pop

/* With the leader itself, a majority of five has promised to elect nobody for 200 ms. */
static int setup(void **state)
{
    static const struct clock_source fake = {read_clock, read_clock, NULL};
    struct rounds *s = &leader.rounds;

    (void)state;
    now_ns = 100 * SECOND;
    cluster = STEADY;
    clock_set(&fake);
    memset(&leader, 0, sizeof leader);
    memset(&holder, 0, sizeof holder);
    leader.id.member_id = LEADER;
    holder.id.member_id = HOLDER;
    leader.fresh.on = holder.fresh.on = true;
    for (raft_id id = 1; id <= VOTERS; id++)
        s->voters[s->n_voters++] = id;
    s->confirmed[0] = (struct rounds_confirmed){.id = HOLDER, .promised_ns = now_ns + 230 * MS};
    s->confirmed[1] = (struct rounds_confirmed){.id = OTHER, .promised_ns = now_ns + 200 * MS};
    s->n_confirmed = 2;
    return 0;
}

static Qfs__BarrierAnswer grant(void)
{
    Qfs__BarrierAnswer answer = QFS__BARRIER_ANSWER__INIT;

    fresh_grant(&leader, HOLDER, &answer);
    return answer;
}

static bool holder_may_read(void)
{
    return replica_fresh_for(&holder, LAST_INDEX, NULL, 0);
}

static void a_lease_ends_with_the_promises_of_a_majority(void **state)
{
    (void)state;
    assert_int_equal(grant().lease_us, 200000);
    assert_int_equal(leader_bound_ns, now_ns + 200 * MS);
    now_ns += 200 * MS;
    assert_int_equal(grant().lease_us, 0);
    assert_int_equal(grant().pair_lease_us, 0);
}

static void a_lease_of_a_pair_is_a_fifth_shorter_than_the_promise(void **state)
{
    (void)state;
    leader.rounds.n_voters = 3;
    now_ns += SECOND;
    assert_int_equal(grant().pair_lease_us, GUARD_PROMISE_LONG_MS * 800);
    now_ns += GUARD_PROMISE_LONG_MS * MS;
    assert_false(rounds_free(&leader));
    now_ns++;
    assert_true(rounds_free(&leader));
    assert_int_equal(grant().pair_lease_us, 0); /* a handover is about to begin */
}

static void the_holder_counts_from_its_question_and_a_fifth_less(void **state)
{
    const int64_t asked_ns = now_ns - 10 * MS;
    const Qfs__BarrierAnswer answer = grant();

    (void)state;
    now_ns += 50 * MS;
    assert_false(holder_may_read());
    fresh_take(&holder, &answer, asked_ns);
    assert_false(replica_fresh_for(&holder, LAST_INDEX - 1, NULL, 0));
    now_ns = asked_ns + 160 * MS - 1;
    assert_true(holder_may_read());
    now_ns++;
    assert_false(holder_may_read());
}

static void an_answer_of_an_earlier_term_gives_no_lease(void **state)
{
    Qfs__BarrierAnswer answer = grant();

    (void)state;
    answer.term--;
    fresh_take(&holder, &answer, now_ns);
    assert_false(holder_may_read());
}

static void a_write_waits_for_a_silent_holder_until_its_lease_ends(void **state)
{
    (void)state;
    grant();
    now_ns += 200 * MS - 1;
    assert_int_equal(fresh_counts(&leader, OTHER, LAST_INDEX + 1), LAST_INDEX);
    now_ns++;
    assert_int_equal(fresh_counts(&leader, OTHER, LAST_INDEX + 1), LAST_INDEX + 1);
}

static void no_lease_is_granted_while_the_leader_or_the_voters_change(void **state)
{
    (void)state;
    for (cluster = TRANSFERRING; cluster != STEADY; cluster--)
        assert_int_equal(grant().lease_us, 0);
    assert_int_not_equal(grant().lease_us, 0);
}

static void a_write_waits_for_what_each_holder_has_noted_in_this_term(void **state)
{
    (void)state;
    grant();
    fresh_grant(&leader, OTHER, &(Qfs__BarrierAnswer){0});
    fresh_asked(&leader, OTHER, &(Qfs__BarrierAsk){.term = TERM, .noted = LAST_INDEX + 1});
    fresh_asked(&leader, OTHER, &(Qfs__BarrierAsk){.term = TERM - 1, .noted = LAST_INDEX + 9});
    assert_int_equal(fresh_counts(&leader, HOLDER, LAST_INDEX + 2), LAST_INDEX + 1);
    assert_int_equal(fresh_counts(&leader, OTHER, LAST_INDEX + 3), LAST_INDEX + 2);
}

static void a_lease_ends_when_its_holder_hears_of_a_later_term(void **state)
{
    const Qfs__BarrierAnswer answer = grant();

    (void)state;
    fresh_take(&holder, &answer, now_ns);
    assert_true(holder_may_read());
    fresh_heard(&holder, OTHER, &(struct raft_append_entries){.term = TERM + 1});
    assert_false(holder_may_read());
}

static void a_holder_that_stops_ends_its_lease_and_takes_no_other(void **state)
{
    const Qfs__BarrierAnswer answer = grant();

    (void)state;
    fresh_take(&holder, &answer, now_ns);
    assert_true(holder_may_read());
    holder.stopping = true;
    fresh_take(&holder, &answer, now_ns);
    assert_false(holder_may_read());
}

static void entries_that_the_holder_has_missed_may_have_changed_any_file(void **state)
{
    const struct raft_append_entries later = {.term = TERM, .prev_log_index = LAST_INDEX + 1};
    const Qfs__BarrierAnswer answer = grant();
    const uint64_t file = 9;

    (void)state;
    fresh_take(&holder, &answer, now_ns);
    assert_false(replica_fresh_for(&holder, LAST_INDEX - 1, &file, 1));
    assert_true(replica_fresh_for(&holder, LAST_INDEX, &file, 1));
    fresh_heard(&holder, LEADER, &later);
    assert_false(replica_fresh_for(&holder, LAST_INDEX, &file, 1));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_lease_ends_with_the_promises_of_a_majority, setup),
        cmocka_unit_test_setup(a_lease_of_a_pair_is_a_fifth_shorter_than_the_promise, setup),
        cmocka_unit_test_setup(the_holder_counts_from_its_question_and_a_fifth_less, setup),
        cmocka_unit_test_setup(an_answer_of_an_earlier_term_gives_no_lease, setup),
        cmocka_unit_test_setup(a_write_waits_for_a_silent_holder_until_its_lease_ends, setup),
        cmocka_unit_test_setup(no_lease_is_granted_while_the_leader_or_the_voters_change, setup),
        cmocka_unit_test_setup(a_write_waits_for_what_each_holder_has_noted_in_this_term, setup),
        cmocka_unit_test_setup(a_lease_ends_when_its_holder_hears_of_a_later_term, setup),
        cmocka_unit_test_setup(a_holder_that_stops_ends_its_lease_and_takes_no_other, setup),
        cmocka_unit_test_setup(entries_that_the_holder_has_missed_may_have_changed_any_file, setup),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
