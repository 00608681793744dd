/* The rules of elections: whom a member votes for, and when it stands. */
#include <sys/param.h>

#include "replica/guard/guard_internal.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum {
    GONE_TICKS = 3,   /* at most, until a candidate follows a leader that is gone */
    VOTE_VERSION = 2, /* of libraft's answer to a candidate, from which on `pre_vote` is valid */
    VOTE_ALLOWANCE_TIMEOUTS = 3,
    VOTE_ALLOWANCE_MAX_MS = 3000,
};

/* ---- Promises ---- */

/* A leader that has the promises of a majority knows without asking that nobody was elected after
 * it (rounds.h; dissertation 6.4.1). */
static bool has_promised(const struct guard *g)
{
    return rule(g, GUARD_PROMISE) && clock_boottime_ns() < g->promised_ns;
}

static bool abstains(const struct guard *g)
{
    return has_promised(g) || (g->hooks.abstains && g->hooks.abstains(g->hooks.data));
}

static bool follows(const struct guard *g, raft_id leader)
{
    return !has_stopped(g) && g->raft->state == RAFT_FOLLOWER && leader != 0 &&
           g->raft->follower_state.current_leader.id == leader;
}

void guard_bind(struct guard *g, int64_t until_ns)
{
    g->promised_ns = MAX(g->promised_ns, until_ns);
}

/* Only a follower promises, since a candidate may have pre-votes already. */
bool guard_promise(struct guard *g, raft_id leader, unsigned ms)
{
    if (!follows(g, leader))
        return false;
    g->stand.type = 0; /* a leader that asks for promises has given up its handover */
    guard_bind(g, clock_boottime_ns() + MIN(ms, GUARD_PROMISE_LONG_MS) * MS);
    return true;
}

/* ---- Voting ---- */

/* libraft's follower refuses its vote until its own timer has made a candidate of it, and that
 * timer starts anew all the time on a member without a vote. (Dissertation 4.2.3: it refuses within
 * the minimum election timeout of hearing from a leader.) */
static void forget_silent_leader(struct guard *g)
{
    struct raft *r = g->raft;

    if (rule(g, GUARD_LEADER) && r->state == RAFT_FOLLOWER &&
        clock_boottime_ns() - g->heard_ns >= r->election_timeout * MS)
        r->follower_state.current_leader.id = 0;
}

/* libraft gives no vote if it is no voter by its own newest configuration, which may be old or
 * uncommitted. The cluster might then never find a leader. So it passes for a voter during this
 * call. (Dissertation 4.1: requests are processed without consulting the configuration.) */
void guard__receive_vote_request(struct guard *g, struct raft_message *m)
{
    struct raft *r = g->raft;
    const struct raft_configuration own = r->configuration;
    struct raft_server self = {.id = r->id, .address = r->address, .role = RAFT_VOTER};

    if (abstains(g))
        return;
    forget_silent_leader(g);
    if (rule(g, GUARD_VOTER) && !guard_votes(g))
        r->configuration = (struct raft_configuration){.servers = &self, .n = 1};
    guard__deliver(g, m);
    r->configuration = own;
}

/* libraft refuses a pre-vote with the asker's own term, so that it never learns of a higher one. If
 * it has the longest log, nobody would be elected. (Raft, figure 2: the result has currentTerm.) */
void guard__send_vote(struct guard *g, struct raft_message m)
{
    struct raft_request_vote_result *result = &m.request_vote_result;

    if (rule(g, GUARD_PRE_VOTE) && result->pre_vote && !result->vote_granted)
        result->term = MAX(result->term, guard_term(g));
    guard__send(g, m);
}

/* Unless it is a candidate, libraft may take the term that a pre-vote has asked about for one that
 * has begun. That would depose the leader. */
void guard__receive_vote(struct guard *g, struct raft_message *m)
{
    struct raft_request_vote_result *result = &m->request_vote_result;

    result->version = VOTE_VERSION;
    if (!result->pre_vote && !result->vote_granted && result->term == guard_term(g))
        g->refused_term = result->term;
    if (g->raft->state == RAFT_CANDIDATE || !rule(g, GUARD_LATE_VOTE))
        guard__deliver(g, m);
}

/* ---- Standing ---- */

/* A follower stands in `wait` ms, unless it hears of a leader or would stand sooner. */
static void stand_in(struct guard *g, raft_time wait)
{
    struct raft *r = g->raft;
    const raft_time now = now_ms(g), timeout = r->follower_state.randomized_election_timeout;

    if (wait < timeout && now - r->election_timer_start < timeout - wait)
        r->election_timer_start = now - (timeout - wait); /* it may wrap around */
}

/* What was promised before a restart is not known, so the longest promise counts from now on. A
 * leader is heard within a heartbeat, so there is no need to wait for a timeout. Members that start
 * together stand one after the other, or they would split their votes. */
void guard__elect_start(struct guard *g)
{
    const struct raft *r = g->raft;

    g->heard_ns = clock_boottime_ns();
    guard_bind(g, g->heard_ns + GUARD_PROMISE_LONG_MS * MS);
    for (unsigned i = 0; r->state == RAFT_FOLLOWER && i < r->configuration.n; i++) {
        const raft_time turn = (i + r->current_term + g->cluster_id[0]) % r->configuration.n;

        if (r->configuration.servers[i].id == r->id)
            stand_in(g, GUARD_PROMISE_LONG_MS + (1 + 2 * turn) * r->heartbeat_timeout);
    }
}

/* If the leader's process has ended, the timeout need not pass. If it has not, the others still
 * hear the leader, and refuse the pre-vote. */
void guard_member_gone(struct guard *g, raft_id id)
{
    if (!rule(g, GUARD_LEADER) || !follows(g, id))
        return;
    g->raft->follower_state.current_leader.id = 0;
    stand_in(g, (raft_time)g->io->random(g->io, 0, (int)g->raft->heartbeat_timeout * GONE_TICKS));
}

/* Nothing was sent or heard during the write, so that time does not count for the election timer.
 */
void guard__elect_stored(struct guard *g, raft_time took)
{
    if (rule(g, GUARD_SLOW_VOTE) && !leads(g))
        g->raft->election_timer_start += took;
}

/* A voter is silent while it writes a new term, so it gets this much time beyond the election
 * timeout. That write and an append before it can each take two flushes of a second. */
raft_time guard__vote_allowance(const struct guard *g)
{
    if (!rule(g, GUARD_SLOW_VOTE))
        return 0;
    return MIN(VOTE_ALLOWANCE_TIMEOUTS * g->raft->election_timeout, VOTE_ALLOWANCE_MAX_MS);
}

/* Another term would only make slow voters write again. A refusal suggests a split vote, which
 * waiting does not resolve. */
static bool awaits_votes(const struct guard *g)
{
    const struct raft *r = g->raft;
    raft_time wait = r->candidate_state.randomized_election_timeout;

    if (!r->candidate_state.in_pre_vote && g->refused_term != guard_term(g))
        wait += guard__vote_allowance(g);
    return now_ms(g) < r->election_timer_start + wait;
}

/* After a lost election libraft begins the next term without a pre-vote, and keeps a handover's
 * permission to depose a leader. A member with a slow disk would depose one after the other. The
 * tick that follows forgets the votes of the lost election. */
static void retry_with_pre_vote(struct guard *g)
{
    struct raft *r = g->raft;

    if (!rule(g, GUARD_RETRY) || r->state != RAFT_CANDIDATE)
        return;
    r->candidate_state.in_pre_vote = true;
    r->candidate_state.disrupt_leader = false;
}

/* A follower that abstains, or is writing entries, gets no tick. So it stands as soon as it may,
 * and not a timeout later. */
void guard__elect_tick(struct guard *g)
{
    struct raft *r = g->raft;
    const bool is_follower = r->state == RAFT_FOLLOWER;

    g->defers_lead =
        g->defers_lead && is_follower && guard__is_sole_voter(&r->configuration, r->id);
    if (is_follower && g->holding) /* its database is about to be replaced */
        r->election_timer_start = now_ms(g);
    else if (g->defers_lead && !g->hooks.abstains(g->hooks.data))
        stand_in(g, 0);
    else if (is_follower ? abstains(g) || g->writes : awaits_votes(g))
        return;
    retry_with_pre_vote(g);
    guard__step(g, (struct raft_event){.type = RAFT_TIMEOUT});
    g->defers_lead = g->defers_lead && !leads(g);
}

/* A leader may ask us to take over while its last entries are still being written, or a moment
 * before our promise ends. libraft would drop the first request and obey the second. The leader
 * takes no writes for an election timeout if nobody stands, so the request waits here. */
void guard__elect_finish(struct guard *g)
{
    struct raft_message m = g->stand;

    if (m.type == 0 || has_promised(g) || g->holding ||
        guard_stored(g) < m.timeout_now.last_log_index)
        return;
    g->stand.type = 0;
    if (m.timeout_now.term == guard_term(g))
        guard__deliver(g, &m);
}
