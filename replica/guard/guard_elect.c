/* The rules of elections: whom a member votes for, and when it stands.
 *
 *   vote          by whoever is asked; not twice; not kept back for a leader that is silent or gone
 *   promise       no vote and no candidacy while a leader relies on that
 *   candidacy     not while the log is being written; early if no leader is to be expected
 *   timeout_now   held back while this member must not stand */
#include "replica/guard/guard_peer.h"

#include "store/base/clock.h"
#include "store/base/failpoint.h"

enum { GONE_TICKS = 3 }; /* so many ticks, at most, until a candidate follows a leader that is gone */

static bool installing(const struct guard *g)
{
    return g->holding || guard_install_busy(g);
}

/* A follower in the middle of writing entries or installing a snapshot has a log in memory that
 * its disk does not have yet; libraft as a candidate then meets callbacks that it only
 * understands as a follower. (Raft 5.4.1: a vote speaks for a log in stable storage.) */
static bool must_wait(const struct guard *g)
{
    return rule(g, GUARD_PATIENCE) && (g->appends > 0 || installing(g));
}

/* A transferring leader that has stepped down would vote for the chosen one although it has
 * voted in this term. (Raft 5.2: each server votes for at most one candidate in a given term.) */
static bool votes_twice(const struct guard *g, const struct raft_request_vote *rv)
{
    const struct raft *r = g->raft;

    return rule(g, GUARD_ONE_VOTE) && !rv->pre_vote && r->transfer != NULL && rv->term == r->current_term && r->voted_for != 0 &&
           r->voted_for != rv->candidate_id;
}

/* libraft's follower refuses its vote until its own timer has made a candidate of it, so that an
 * election waits for the slower of two timers, each up to twice the timeout. (Dissertation
 * 4.2.3: within the minimum election timeout of hearing from a current leader.) */
static void forget_silent_leader(struct guard *g)
{
    struct raft *r = g->raft;

    if (rule(g, GUARD_LEADER) && r->state == RAFT_FOLLOWER && r->io->time(r->io) - r->election_timer_start >= r->election_timeout)
        r->follower_state.current_leader.id = 0;
}

/* A follower stands in `wait` ms, unless it hears of a leader or would stand sooner. */
static void stand_in(struct raft *r, raft_time wait)
{
    raft_time now = r->io->time(r->io), timeout = r->follower_state.randomized_election_timeout;

    if (wait < timeout && now - r->election_timer_start < timeout - wait)
        r->election_timer_start = now - (timeout - wait); /* differences only: it may be before the beginning of time */
}

static void set_own_role(struct raft *r, int role)
{
    for (unsigned i = 0; i < r->configuration.n; i++)
        if (r->configuration.servers[i].id == r->id)
            r->configuration.servers[i].role = role;
}

/* raft_start makes the only voter the leader. If that is an old copy, its new entries would hide from
 * the standbys that it has lost others. So it passes for a standby until guard_started. */
void guard_elect_start(struct guard *g)
{
    g->defers_lead = g->hooks.abstains && guard_sole_voter(g) && g->raft->configuration.n > 1 && !FAILPOINT("replica.sole.unasked");
    if (g->defers_lead)
        set_own_role(g->raft, RAFT_STANDBY);
}

/* A leader is heard within a heartbeat of a start, so there is no need to wait for a timeout.
 * Members that start together stand one after the other, or they would split their votes. If there
 * is a leader after all, the others refuse the pre-vote. */
void guard_started(struct guard *g)
{
    struct raft *r = g->raft;

    if (g->defers_lead)
        set_own_role(r, RAFT_VOTER);
    for (unsigned i = 0; r->state == RAFT_FOLLOWER && i < r->configuration.n; i++) {
        raft_time turn = (i + r->current_term + g->cluster_id[0]) % r->configuration.n;

        if (r->configuration.servers[i].id == r->id)
            stand_in(r, GUARD_PROMISE_LONG_MS + (1 + 2 * turn) * r->heartbeat_timeout);
    }
}

/* A leader whose process has ended leads no more, so the timeout need not pass: the next
 * candidate gets its votes at once, and will be found within a few ticks, by chance who. If it
 * is not true the others, who still hear of the leader, refuse the pre-vote. */
void guard_member_gone(struct guard *g, raft_id id)
{
    struct raft *r = g->raft;

    if (!rule(g, GUARD_LEADER) || g->failed || r->state != RAFT_FOLLOWER || r->follower_state.current_leader.id != id || id == 0)
        return;
    r->follower_state.current_leader.id = 0;
    stand_in(r, (raft_time)r->io->random(r->io, 0, (int)r->heartbeat_timeout * GONE_TICKS));
}

/* A leader that a majority has promised this knows without asking again that nobody was elected
 * after it (rounds.h). Only a follower promises: a candidate may have pre-votes already. What
 * was promised before a restart is not known any more; it counts no longer than from the start.
 * (Dissertation 6.4.1: a leader's lease; its servers' clocks may differ in rate, but only so
 * much.) */
static bool has_promised(const struct guard *g)
{
    return rule(g, GUARD_PROMISE) && clock_boottime_ns() < g->promised_ns;
}

static bool abstains(const struct guard *g)
{
    return has_promised(g) || (g->hooks.abstains && g->hooks.abstains(g->hooks.data));
}

bool guard_promise(struct guard *g, raft_id leader, unsigned ms)
{
    const struct raft *r = g->raft;

    if (g->failed || r->state != RAFT_FOLLOWER || leader == 0 || r->follower_state.current_leader.id != leader)
        return false;
    g->stand.type = 0; /* the leader has given that up: it is asked for promises again */
    guard_elect_promise(g, ms < GUARD_PROMISE_LONG_MS ? ms : GUARD_PROMISE_LONG_MS);
    return true;
}

void guard_bind(struct guard *g, int64_t until_ns)
{
    if (until_ns > g->promised_ns)
        g->promised_ns = until_ns;
}

void guard_elect_promise(struct guard *g, unsigned ms)
{
    guard_bind(g, clock_boottime_ns() + ms * INT64_C(1000000));
}

/* A candidacy that has come due waits until the promise is over, and not for another timeout. */
static void hold_candidacy(struct guard *g)
{
    struct raft *r = g->raft;
    raft_time now = r->io->time(r->io), timeout = r->follower_state.randomized_election_timeout;

    if (now - r->election_timer_start >= timeout)
        r->election_timer_start = now - timeout + 1;
}

/* libraft gives no vote if it is not a voter by its own newest configuration, which may be old,
 * or never have been committed: then the cluster may find no leader ever again. For this call it
 * is told that it is one. (Dissertation 4.1: a server that is not part of its own latest
 * configuration still grants votes; RPCs are processed without consulting the configuration.) */
bool guard_elect_vote(struct guard *g, struct raft_message *m)
{
    struct raft *r = g->raft;
    struct raft_configuration own = r->configuration;
    struct raft_server self = {.id = r->id, .address = r->address, .role = RAFT_VOTER};

    if (votes_twice(g, &m->request_vote) || abstains(g))
        return false;
    forget_silent_leader(g);
    if (!rule(g, GUARD_VOTER) || guard_votes(g))
        return true;
    r->configuration = (struct raft_configuration){.servers = &self, .n = 1};
    g->recv(r->io, m);
    r->configuration = own;
    return false;
}

/* A leader says this as soon as it has sent its last entry, so under load that is still being
 * written. And it waits for the end of promises (rounds_free), but counts from when it asked for
 * them. It would take no writes for an election timeout if the message were dropped. */
bool guard_elect_timeout_now(struct guard *g, const struct raft_message *m)
{
    if (!has_promised(g) && !must_wait(g))
        return true;
    g->stand = *m;
    g->stand.server_address = NULL;
    return false;
}

/* libraft looks whether it is still of this term, of the leader that we follow, and for this very log. */
void guard_elect_step(struct guard *g)
{
    struct raft_message m = g->stand;

    if (m.type == 0 || has_promised(g) || must_wait(g))
        return;
    g->stand.type = 0;
    if (m.timeout_now.term == g->raft->current_term)
        g->recv(g->raft->io, &m);
}

void guard_step_down(struct guard *g)
{
    g->steps_down = true;
}

/* libraft has no call for stepping down. It does so when no majority has answered for a timeout. */
static void lose_contact(struct raft *r)
{
    for (unsigned i = 0; i < r->configuration.n; i++)
        r->leader_state.progress[i].recent_recv = false;
    r->election_timer_start = r->io->time(r->io) - r->election_timeout;
}

void guard_elect_tick(struct guard *g)
{
    if (g->steps_down && g->raft->state == RAFT_LEADER)
        lose_contact(g->raft);
    g->steps_down = false;
    g->defers_lead = g->defers_lead && g->raft->state == RAFT_FOLLOWER && guard_sole_voter(g);
    if (g->raft->state == RAFT_FOLLOWER && must_wait(g))
        g->raft->election_timer_start = g->raft->io->time(g->raft->io);
    else if (g->defers_lead && !g->hooks.abstains(g->hooks.data))
        stand_in(g->raft, 0);
    else if (g->raft->state == RAFT_FOLLOWER && abstains(g))
        hold_candidacy(g);
}
