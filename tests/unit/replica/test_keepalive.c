/* Until when a member believes in its locks, and when it renews leases. The clock and the leader
 * are fakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { SESSION = 5, LEASE = 7, UNANSWERED = 1 };

static const int64_t TTL_NS = 10 * SECOND;

static struct replica member;
static int64_t now_ns;
static uint64_t last_question;
static size_t n_renewals, n_losses, n_lapses;
static bool sending_fails;

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"
void __wrap_loop_wake(struct replica *r)
{
}

bool __wrap_replica_alone(struct replica *r)
{
    return false;
}

void __wrap_store_glance(struct store *s, struct store_glance *out)
{
    *out = (struct store_glance){.session_ttl_ns = TTL_NS};
}

void __wrap_submit_internal(struct replica *r, struct replica_request *req,
                            const struct store_command *cmd)
{
    n_lapses++;
}

static int64_t read_clock(void *data)
{
    return now_ns;
}

static uint64_t read_term(struct replica *r)
{
    return 1;
}

static bool note_question(struct replica *r, Qfs__KeepAlive *m)
{
    last_question = m->id;
    n_renewals += m->n_renew;
    return !sending_fails;
}

static void count_loss(void *data)
{
    n_losses++;
}

static void note_result(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    *(int *)req->data = err;
}
#pragma GCC diagnostic pop

/* Returns the id of the newest question. */
static uint64_t pass(int64_t ns)
{
    now_ns += ns;
    keepalive_beat(&member, now_ns);
    return last_question;
}

static void confirm(uint64_t question, uint64_t applied)
{
    const Qfs__KeepAliveAnswer answer = {.id = question,
                                         .session = true,
                                         .applied = applied,
                                         .n_renewed = 1,
                                         .renewed = &(uint64_t){LEASE}};

    keepalive_answered(&member, &answer);
}

static void assert_holds_for(int64_t ns)
{
    now_ns += ns - 1;
    assert_true(replica_session_holds(&member));
    now_ns++;
    assert_false(replica_session_holds(&member));
}

static void assert_asks_after(int64_t ns)
{
    const uint64_t before = last_question;

    assert_int_equal(pass(ns - 1), before);
    assert_int_equal(pass(1), before + 1);
}

static void keep(uint64_t lease, int64_t ttl_ns)
{
    const struct store_life_event grant = {.kind = STORE_LIFE_LEASE, .id = lease, .ttl_ns = ttl_ns};

    assert_int_equal(lessor_take(&member.lessor, &grant, now_ns), 0);
    assert_int_equal(replica_lease_keep(&member, lease, true), 0);
}

static int setup(void **state)
{
    static const struct clock_source fake = {read_clock, read_clock, NULL};
    static const struct upstream leader = {.term = read_term, .keep_alive = note_question};

    (void)state;
    memset(&member, 0, sizeof member);
    member.up = &leader;
    member.submit.leader = 1;
    member.opt.lapsed = count_loss;
    member.opt.timeout_ms = 3000;
    member.lessor.session_ttl_ns = TTL_NS;
    pthread_mutex_init(&member.keepalive.lock, NULL);
    now_ns = 1000 * SECOND;
    n_renewals = n_losses = n_lapses = 0;
    sending_fails = false;
    clock_set(&fake);
    keepalive_session(&member, SESSION, now_ns - SECOND);
    return keepalive_open(&member);
}

static int teardown(void **state)
{
    (void)state;
    keepalive_fini(&member);
    lessor_fini(&member.lessor);
    clock_set(NULL);
    return 0;
}

static void a_session_counts_from_when_its_newest_keepalive_was_sent(void **state)
{
    const uint64_t first = pass(0), second = pass(TTL_NS / 5);

    (void)state;
    now_ns += SECOND;
    confirm(second, 0);
    confirm(first, 0);
    assert_holds_for(TTL_NS - SECOND);
}

static void a_refusal_or_a_forgotten_question_extends_no_session(void **state)
{
    const uint64_t first = pass(0);

    (void)state;
    keepalive_answered(&member, &(Qfs__KeepAliveAnswer){.id = first});
    for (uint64_t i = 1; i <= KEEPALIVE_SENT; i++) {
        member.submit.leader++;
        assert_int_equal(pass(0), first + i);
    }
    confirm(first, 0);
    assert_holds_for(TTL_NS - SECOND);
}

static void a_session_in_doubt_needs_a_new_answer_and_the_leaders_state(void **state)
{
    const uint64_t early = pass(TTL_NS / 2);

    (void)state;
    now_ns += TTL_NS / 2;
    confirm(early, 0);
    assert_int_equal(n_losses, 1);
    assert_false(replica_session_holds(&member));
    confirm(pass(0), 9);
    member.applier.applied = 8;
    pass(0);
    assert_false(replica_session_holds(&member));
    member.applier.applied = 9;
    pass(0);
    assert_holds_for(TTL_NS);
}

static void a_session_that_the_store_has_ended_is_lost_for_good(void **state)
{
    struct store_life_event end = {.kind = STORE_LIFE_SESSION_GONE, .id = SESSION + 1};

    (void)state;
    keepalive_news(&member, &end);
    assert_true(replica_session_holds(&member));
    end.id = SESSION;
    keepalive_news(&member, &end);
    confirm(pass(0), 0);
    assert_false(replica_session_holds(&member));
    assert_int_equal(n_losses, 1);
}

static void a_lease_is_renewed_each_third_of_its_ttl_until_nobody_keeps_it(void **state)
{
    const struct store_life_event ttl = {
        .kind = STORE_LIFE_LEASE, .id = LEASE, .ttl_ns = 3 * SECOND};

    (void)state;
    assert_int_equal(lessor_take(&member.lessor, &ttl, now_ns), 0);
    assert_int_equal(replica_lease_keep(&member, LEASE, true), 0);
    assert_int_equal(replica_lease_keep(&member, LEASE, true), 0);
    confirm(pass(0), 0);
    assert_int_equal(replica_lease_keep(&member, LEASE, false), 0);
    pass(SECOND - 1);
    assert_int_equal(n_renewals, 1);
    /* The store may still refuse this end. */
    keepalive_answered(
        &member, &(Qfs__KeepAliveAnswer){.id = pass(1), .n_gone = 1, .gone = &(uint64_t){LEASE}});
    keepalive_news(&member, &ttl);
    pass(0);
    assert_int_equal(n_renewals, 3);
    assert_int_equal(replica_lease_keep(&member, LEASE, false), 0);
    pass(SECOND);
    assert_int_equal(n_renewals, 3);
}

static void a_renewal_takes_no_earlier_answer_and_fails_with_its_cause(void **state)
{
    int result = UNANSWERED;
    struct replica_request renewal = {.cb = note_result, .data = &result};
    const uint64_t earlier = pass(0);

    (void)state;
    replica_lease_renew(&member, &renewal, LEASE);
    confirm(earlier, 0);
    pass(0);
    confirm(earlier, 0);
    assert_int_equal(result, UNANSWERED);
    pass(4 * SECOND);
    assert_int_equal(result, QE_TIMEDOUT);
    replica_lease_renew(&member, &renewal, LEASE);
    keepalive_news(&member, &(struct store_life_event){.kind = STORE_LIFE_LEASE_GONE, .id = LEASE});
    assert_int_equal(result, QE_NOENT);
    member.submit.read_only = true;
    replica_lease_renew(&member, &renewal, LEASE);
    assert_int_equal(result, QE_ROFS);
    assert_int_equal(replica_lease_keep(&member, LEASE, true), QE_ROFS);
}

static void a_keepalive_that_is_refused_or_cannot_be_sent_is_repeated_soon(void **state)
{
    (void)state;
    keepalive_answered(&member, &(Qfs__KeepAliveAnswer){.id = pass(0)});
    sending_fails = true;
    assert_asks_after(300 * MS);
    sending_fails = false;
    assert_asks_after(300 * MS);
    assert_asks_after(TTL_NS / 5);
}

static void a_raised_session_ttl_counts_only_when_the_leader_has_confirmed_it(void **state)
{
    uint64_t question;

    (void)state;
    member.lessor.session_ttl_ns = 2 * TTL_NS;
    question = pass(0);
    assert_asks_after(TTL_NS / 5);
    member.lessor.session_ttl_ns = 100 * TTL_NS;
    confirm(question, 0);
    assert_asks_after(2 * TTL_NS / 5);
    assert_holds_for(2 * TTL_NS - 3 * TTL_NS / 5);
}

static void a_member_never_ends_its_own_locks(void **state)
{
    (void)state;
    pass(TTL_NS);
    pass(TTL_NS);
    assert_int_equal(n_lapses, 0);
    assert_int_equal(n_losses, 1);
}

/* During a gap the leader may have ended the session once more. */
static void a_lost_session_needs_the_state_of_the_first_answer_after_the_last_gap(void **state)
{
    (void)state;
    pass(TTL_NS);
    confirm(pass(0), 10);
    confirm(pass(TTL_NS), 20);
    member.applier.applied = 10;
    confirm(pass(TTL_NS / 2), 30);
    assert_false(replica_session_holds(&member));
    member.applier.applied = 20;
    pass(0);
    assert_holds_for(TTL_NS);
}

static void a_kept_lease_is_renewed_again_if_no_answer_comes(void **state)
{
    static const struct {
        int64_t ttl_ns, unanswered_ns, answered_ns;
    } rows[] = {{6 * SECOND, 600 * MS, 2 * SECOND}, {3600 * SECOND, SECOND, 100 * SECOND}};

    (void)state;
    member.keepalive.session = 0; /* so that each question is about the lease */
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        keep(LEASE, rows[i].ttl_ns);
        pass(0);
        assert_asks_after(rows[i].unanswered_ns);
        confirm(last_question, 0);
        assert_asks_after(rows[i].answered_ns);
    }
}

static void more_leases_than_one_question_holds_are_renewed_at_once(void **state)
{
    (void)state;
    for (uint64_t lease = 1; lease <= KEEPALIVE_IDS + 1; lease++)
        keep(lease, TTL_NS);
    assert_int_equal(pass(0), 2);
    assert_int_equal(n_renewals, KEEPALIVE_IDS + 1);
}

static void asking_for_the_time_left_renews_nothing_and_fails_with_its_cause(void **state)
{
    int result = UNANSWERED;
    struct replica_request request = {.cb = note_result, .data = &result};

    (void)state;
    member.submit.read_only = true;
    replica_lease_remaining(&member, &request, LEASE);
    pass(0);
    pass(4 * SECOND);
    assert_int_equal(result, QE_TIMEDOUT);
    replica_lease_remaining(&member, &request, LEASE);
    keepalive_news(&member, &(struct store_life_event){.kind = STORE_LIFE_LEASE_GONE, .id = LEASE});
    assert_int_equal(result, QE_NOENT);
    replica_lease_remaining(&member, &request, LEASE);
    member.submit.leaderless = true;
    pass(0);
    assert_int_equal(result, QE_TIMEDOUT);
    member.submit.leaderless = false;
    replica_lease_remaining(&member, &request, LEASE);
    keepalive_answered(
        &member, &(Qfs__KeepAliveAnswer){.id = pass(0), .n_gone = 1, .gone = &(uint64_t){LEASE}});
    assert_int_equal(result, QE_NOENT);
    assert_int_equal(n_renewals, 0);
}

static void a_member_that_stops_fails_waiting_and_later_renewals(void **state)
{
    int result = UNANSWERED;
    struct replica_request renewal = {.cb = note_result, .data = &result};

    (void)state;
    replica_lease_renew(&member, &renewal, LEASE);
    keepalive_refuse(&member, QE_SHUTDOWN);
    assert_int_equal(result, QE_SHUTDOWN);
    result = UNANSWERED;
    replica_lease_renew(&member, &renewal, LEASE);
    assert_int_equal(result, QE_SHUTDOWN);
}

static struct replica_saved_session *find_saved(void *data, const uint8_t *cluster, uint32_t id)
{
    (void)cluster, (void)id;
    return data;
}

static void start_again(struct replica_saved_session *saved)
{
    replica_save_session(&member, saved);
    pass(0);
    keepalive_fini(&member);
    memset(&member.keepalive, 0, sizeof member.keepalive);
    pthread_mutex_init(&member.keepalive.lock, NULL);
    member.opt.resume = find_saved;
    member.opt.data = saved;
    last_question = 0;
    assert_int_equal(keepalive_open(&member), 0);
}

static void
a_resumed_session_keeps_its_deadline_and_is_renewed_once_the_store_has_answered(void **state)
{
    struct replica_saved_session saved = {0};

    (void)state;
    start_again(&saved);
    assert_int_equal(pass(TTL_NS / 2), 0);
    keepalive_session(&member, SESSION, now_ns);
    assert_int_equal(pass(0), 1);
    assert_true(replica_saved_session_holds(&saved));
    assert_holds_for(TTL_NS / 2 - SECOND);
    assert_false(replica_saved_session_holds(&saved));
}

static void a_new_session_does_not_vouch_for_the_locks_of_the_saved_one(void **state)
{
    struct replica_saved_session saved = {0};

    (void)state;
    start_again(&saved);
    keepalive_session(&member, SESSION + 1, now_ns);
    confirm(pass(0), 0);
    assert_int_equal(n_losses, 1);
    assert_true(replica_session_holds(&member));
    assert_int_equal(saved.id, SESSION + 1);
    assert_false(replica_saved_session_holds(&saved));
}

static void note_stall(void *data, bool is_stalled)
{
    *(bool *)data = is_stalled;
}

static void only_a_store_that_is_behind_and_applies_nothing_is_stalled(void **state)
{
    static const struct {
        uint64_t own, leader;
        bool is_stalled;
    } rows[] = {{1, 1, false}, {1, 1, false}, {1, 1, false}, {1, 9, false}, {1, 9, false},
                {2, 9, false}, {2, 9, false}, {2, 9, true},  {3, 9, false}};
    static bool is_stalled;

    (void)state;
    member.opt.stalled = note_stall;
    member.opt.data = &is_stalled;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        member.applier.applied = rows[i].own;
        confirm(pass(TTL_NS / 2), rows[i].leader);
        assert_int_equal(is_stalled, rows[i].is_stalled);
        assert_true(replica_session_holds(&member));
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(a_session_counts_from_when_its_newest_keepalive_was_sent),
        TEST(a_refusal_or_a_forgotten_question_extends_no_session),
        TEST(a_session_in_doubt_needs_a_new_answer_and_the_leaders_state),
        TEST(a_session_that_the_store_has_ended_is_lost_for_good),
        TEST(a_lease_is_renewed_each_third_of_its_ttl_until_nobody_keeps_it),
        TEST(a_renewal_takes_no_earlier_answer_and_fails_with_its_cause),
        TEST(a_keepalive_that_is_refused_or_cannot_be_sent_is_repeated_soon),
        TEST(a_raised_session_ttl_counts_only_when_the_leader_has_confirmed_it),
        TEST(a_member_never_ends_its_own_locks),
        TEST(a_resumed_session_keeps_its_deadline_and_is_renewed_once_the_store_has_answered),
        TEST(a_new_session_does_not_vouch_for_the_locks_of_the_saved_one),
        TEST(only_a_store_that_is_behind_and_applies_nothing_is_stalled),
        TEST(a_lost_session_needs_the_state_of_the_first_answer_after_the_last_gap),
        TEST(a_kept_lease_is_renewed_again_if_no_answer_comes),
        TEST(more_leases_than_one_question_holds_are_renewed_at_once),
        TEST(asking_for_the_time_left_renews_nothing_and_fails_with_its_cause),
        TEST(a_member_that_stops_fails_waiting_and_later_renewals),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
