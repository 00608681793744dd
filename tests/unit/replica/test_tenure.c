/* When a leader answers keepalives, and when it ends leases and sessions. The clock and raft are
 * fakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/le.h"
#include "store/base/units.h"

enum { SESSION = 5, LEASE = 7, UNKNOWN = 8, INDEX = 20 };

static const int64_t TTL_NS = 10 * SECOND;

static struct replica member;
static int64_t now_ns;
static struct fake_raft {
    uint64_t term, applied;
    bool leads, is_settled, is_confirmed;
} raft;
static size_t n_answers, n_proposals;
static Qfs__KeepAliveAnswer answer;
static struct store_op proposal;
static uint8_t checkpoint[32]; /* of two leases: the id of each, and the time that it has left */
static struct replica_request *request;

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"
uint64_t __wrap_guard_term(const struct guard *g)
{
    return raft.term;
}

uint64_t __wrap_guard_commit(const struct guard *g)
{
    return INDEX;
}

uint64_t __wrap_guard_applied(const struct guard *g)
{
    return raft.applied;
}

bool __wrap_guard_settled(const struct guard *g)
{
    return raft.is_settled;
}

unsigned __wrap_guard_voters(const struct guard *g, raft_id *out, unsigned max)
{
    return max;
}

bool __wrap_rounds_lead(struct replica *r)
{
    return raft.leads;
}

bool __wrap_rounds_promised(struct replica *r)
{
    return false;
}

bool __wrap_rounds_confirmed(struct replica *r, const struct rounds_question *q)
{
    return raft.is_confirmed;
}

void __wrap_rounds_renew(struct replica *r)
{
}

void __wrap_rounds_wait(struct replica *r, const struct rounds_question *q)
{
}

void __wrap_life_news_take(struct replica *r, int64_t ns)
{
}

void __wrap_loop_wake(struct replica *r)
{
}

void __wrap_keepalive_answered(struct replica *r, const Qfs__KeepAliveAnswer *a)
{
    answer = *a;
    n_answers++;
}

void __wrap_submit_internal(struct replica *r, struct replica_request *req,
                            const struct store_command *cmd)
{
    request = req;
    proposal = cmd->ops[0];
    assert_true(proposal.bytes.len <= sizeof checkpoint);
    if (proposal.bytes.len)
        memcpy(checkpoint, proposal.bytes.data, proposal.bytes.len);
    n_proposals++;
}

static int64_t read_clock(void *data)
{
    return now_ns;
}
#pragma GCC diagnostic pop

/* Returns how many commands it proposes. */
static size_t pass(int64_t ns)
{
    now_ns += ns;
    n_proposals = 0;
    tenure_step(&member, now_ns);
    return n_proposals;
}

static void add(struct store_life_event life)
{
    assert_int_equal(lessor_take(&member.lessor, &life, now_ns), 0);
}

static void grant(uint64_t id, int64_t ttl_ns)
{
    add((struct store_life_event){.kind = STORE_LIFE_LEASE, .id = id, .ttl_ns = ttl_ns});
}

static void ask(Qfs__KeepAlive question)
{
    assert_true(tenure_keep_alive(&member, &question));
    tenure_confirm(&member);
}

static int setup(void **state)
{
    static const struct clock_source fake = {read_clock, read_clock, NULL};

    (void)state;
    memset(&member, 0, sizeof member);
    pthread_mutex_init(&member.readers.lock, NULL);
    member.lessor.session_ttl_ns = TTL_NS;
    member.applier.pushed = INDEX;
    member.life_news.seen = INDEX;
    raft = (struct fake_raft){
        .term = 3, .applied = INDEX, .leads = true, .is_settled = true, .is_confirmed = true};
    now_ns = 1000 * SECOND;
    n_answers = 0;
    clock_set(&fake);
    pass(0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    tenure_drop(&member);
    lessor_fini(&member.lessor);
    clock_set(NULL);
    return 0;
}

static void a_new_leader_answers_only_when_it_knows_all_of_earlier_terms(void **state)
{
    enum { UNSETTLED, UNAPPLIED, UNSEEN, CAUSES };

    (void)state;
    for (size_t cause = 0; cause < CAUSES; cause++) {
        raft.term++;
        raft.is_settled = cause != UNSETTLED;
        raft.applied -= cause == UNAPPLIED;
        member.life_news.seen -= cause == UNSEEN;
        pass(0);
        ask((Qfs__KeepAlive){0});
        assert_int_equal(n_answers, cause);
        raft.is_settled = true;
        raft.applied = member.life_news.seen = INDEX;
        pass(0);
        tenure_confirm(&member);
        assert_int_equal(n_answers, cause + 1);
    }
}

static void a_limited_number_of_keepalives_wait_for_a_quorum(void **state)
{
    const struct tenure_ask *asks = member.tenure.asks;

    (void)state;
    raft.is_confirmed = false;
    ask((Qfs__KeepAlive){.term = raft.term - 1});
    tenure_join(&member, 1);
    for (int i = 0; i < TENURE_ASKS; i++)
        ask((Qfs__KeepAlive){.term = raft.term});
    tenure_join(&member, 2);
    assert_true(!asks[0].question.vouched && asks[0].question.round == 1);
    assert_true(asks[1].question.vouched && asks[1].question.round == 2);
    assert_int_equal(n_answers, 0);
    raft.is_confirmed = true;
    tenure_confirm(&member);
    assert_int_equal(n_answers, TENURE_ASKS);
}

static void a_keepalive_with_too_many_leases_gets_no_answer(void **state)
{
    static uint64_t ids[KEEPALIVE_IDS + 1];

    (void)state;
    ask((Qfs__KeepAlive){.renew = ids, .n_renew = KEEPALIVE_IDS + 1});
    ask((Qfs__KeepAlive){.renew = ids, .n_renew = KEEPALIVE_IDS, .ask = ids, .n_ask = 1});
    assert_int_equal(n_answers, 0);
    ask((Qfs__KeepAlive){.renew = ids, .n_renew = KEEPALIVE_IDS});
    assert_int_equal(n_answers, 1);
}

static void a_lease_that_the_leader_has_not_applied_yet_is_not_gone(void **state)
{
    uint64_t id = UNKNOWN;
    Qfs__KeepAlive question = {
        .applied = INDEX, .renew = &id, .n_renew = 1, .ask = &id, .n_ask = 1};

    (void)state;
    ask(question);
    assert_int_equal(answer.n_gone, 2);
    question.applied++;
    ask(question);
    assert_int_equal(n_answers, 1); /* it waits a moment for the grant */
    now_ns += 50 * MS;
    tenure_confirm(&member);
    assert_int_equal(n_answers, 2);
    assert_int_equal(answer.n_gone, 0);
    id = LEASE;
    grant(LEASE, TTL_NS);
    assert_int_equal(pass(TTL_NS), 1);
    ask(question);
    assert_int_equal(answer.n_gone, 2);
}

static void a_session_lasts_an_hour_at_most_and_is_not_renewed_during_its_lapse(void **state)
{
    const Qfs__KeepAlive question = {.session = SESSION, .ttl_ns = 7200 * SECOND};

    (void)state;
    add((struct store_life_event){.kind = STORE_LIFE_SESSION, .id = SESSION});
    member.applier.applying = INDEX + 1;
    ask(question);
    assert_true(answer.session);
    assert_int_equal(answer.applied, INDEX + 1);
    assert_int_equal(pass(3600 * SECOND), 0);
    assert_int_equal(pass(360 * SECOND), 1);
    assert_int_equal(proposal.kind, STORE_OP_LAPSE);
    ask(question);
    assert_false(answer.session);
    request->cb(request, QE_NOENT, 0, 0);
    assert_int_equal(pass(0), 0);
    assert_int_equal(pass(TTL_NS), 0);
}

static void an_end_names_its_term_and_index_and_is_repeated_until_it_is_complete(void **state)
{
    (void)state;
    grant(LEASE, TTL_NS);
    assert_int_equal(pass(TTL_NS), 1);
    assert_int_equal(proposal.rev, raft.term);
    assert_int_equal(proposal.first, INDEX);
    request->cb(request, QE_TIMEDOUT, 0, 0);
    assert_int_equal(pass(0), 0);
    assert_int_equal(pass(SECOND), 1);
    request->cb(request, 0, 0, 1); /* it has more files */
    assert_int_equal(pass(0), 1);
    request->cb(request, 0, 0, 0);
    pass(0);
    assert_int_equal(member.tenure.n_expired, 1);
}

static void ends_come_in_groups_and_wait_for_none_of_an_earlier_term(void **state)
{
    (void)state;
    for (uint64_t id = 1; id <= TENURE_ENDS; id++)
        grant(id, TTL_NS);
    assert_int_equal(pass(TTL_NS), TENURE_GROUP);
    assert_int_equal(pass(SECOND), 0);
    raft.term++;
    assert_int_equal(pass(0), 0);
    assert_int_equal(pass(TTL_NS + SECOND), TENURE_ENDS - TENURE_GROUP);
}

static void a_leader_that_stops_or_is_deposed_ends_nothing(void **state)
{
    (void)state;
    grant(LEASE, TTL_NS);
    member.stopping = true;
    assert_int_equal(pass(TTL_NS), 0);
    member.stopping = false;
    raft.leads = false;
    assert_int_equal(pass(0), 0);
    assert_int_equal(pass(TTL_NS), 0);
}

static void a_leader_that_was_paused_reads_keepalives_first_but_only_once(void **state)
{
    (void)state;
    grant(LEASE, TTL_NS);
    tenure_beat(&member, now_ns);
    assert_int_equal(pass(TTL_NS), 0);
    tenure_beat(&member, now_ns);
    assert_int_equal(pass(500 * MS - 1), 0);
    assert_int_equal(pass(2 * SECOND), 1);
}

static void one_keepalive_renews_some_leases_and_only_asks_about_others(void **state)
{
    uint64_t renewed = LEASE, asked = LEASE + 1;

    (void)state;
    grant(renewed, TTL_NS);
    grant(asked, TTL_NS);
    pass(SECOND);
    ask((Qfs__KeepAlive){.renew = &renewed, .n_renew = 1, .ask = &asked, .n_ask = 1});
    assert_true(answer.n_renewed == 1 && answer.renewed[0] == renewed);
    assert_true(answer.n_asked == 1 && answer.asked[0] == asked);
    assert_int_equal(answer.left_ns[0], TTL_NS - SECOND);
    assert_int_equal(pass(TTL_NS - SECOND), 1);
    assert_int_equal(proposal.ino, asked);
}

static void a_checkpoint_has_the_time_left_and_a_renewal_waits_until_it_is_cleared(void **state)
{
    struct store_life_event life = {.kind = STORE_LIFE_LEASE, .id = LEASE, .ttl_ns = 3600 * SECOND};
    const Qfs__KeepAlive renewal = {.renew = &life.id, .n_renew = 1};

    (void)state;
    grant(LEASE + 1, 1000 * SECOND);
    add(life);
    assert_int_equal(pass(600 * SECOND), 1);
    assert_int_equal(proposal.flags, STORE_LEASE_CHECKPOINT);
    assert_int_equal(le64_get(checkpoint + 16), LEASE);
    assert_int_equal(le64_get(checkpoint + 24), 3000 * SECOND);
    life.left_ns = 3000 * SECOND;
    add(life);
    request->cb(request, 0, 0, 0);
    ask(renewal);
    assert_int_equal(answer.n_renewed + answer.n_gone, 0);
    assert_int_equal(pass(0), 1);
    assert_int_equal(le64_get(checkpoint), LEASE);
    assert_int_equal(le64_get(checkpoint + 8), 0);
    life.left_ns = 0;
    add(life);
    request->cb(request, 0, 0, 0);
    pass(0);
    ask(renewal);
    assert_int_equal(answer.n_renewed, 1);
}

static void the_result_of_an_earlier_terms_lapse_does_not_let_a_session_be_renewed(void **state)
{
    struct replica_request *earlier;

    (void)state;
    add((struct store_life_event){.kind = STORE_LIFE_SESSION, .id = SESSION});
    assert_int_equal(pass(2 * TTL_NS), 1);
    earlier = request;
    raft.term++;
    pass(0);
    assert_int_equal(pass(2 * TTL_NS), 1);
    earlier->cb(earlier, 0, 0, 0);
    pass(0);
    ask((Qfs__KeepAlive){.session = SESSION});
    assert_int_equal(n_answers, 1);
    assert_false(answer.session);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(a_new_leader_answers_only_when_it_knows_all_of_earlier_terms),
        TEST(a_limited_number_of_keepalives_wait_for_a_quorum),
        TEST(a_keepalive_with_too_many_leases_gets_no_answer),
        TEST(a_lease_that_the_leader_has_not_applied_yet_is_not_gone),
        TEST(a_session_lasts_an_hour_at_most_and_is_not_renewed_during_its_lapse),
        TEST(an_end_names_its_term_and_index_and_is_repeated_until_it_is_complete),
        TEST(ends_come_in_groups_and_wait_for_none_of_an_earlier_term),
        TEST(a_leader_that_stops_or_is_deposed_ends_nothing),
        TEST(a_leader_that_was_paused_reads_keepalives_first_but_only_once),
        TEST(one_keepalive_renews_some_leases_and_only_asks_about_others),
        TEST(a_checkpoint_has_the_time_left_and_a_renewal_waits_until_it_is_cleared),
        TEST(the_result_of_an_earlier_terms_lapse_does_not_let_a_session_be_renewed),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
