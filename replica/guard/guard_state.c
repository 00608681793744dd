/* Answers questions about the log and the configuration, and changes nothing. */
#include <sys/param.h>

#include "replica/guard/guard_internal.h"

/* ---- The log ---- */

const struct raft_entry *guard_entry_at(const struct guard *g, uint64_t index)
{
    return entries_at(&g->log, index);
}

uint64_t guard_log_offset(const struct guard *g)
{
    return g->log.offset;
}

uint64_t guard_term_of(const struct guard *g, uint64_t index)
{
    const struct raft_entry *e = guard_entry_at(g, index);

    if (e)
        return e->term;
    return index == g->marker.at.index ? g->marker.at.term : 0;
}

uint64_t guard_snapshot_index(const struct guard *g)
{
    return g->marker.at.index;
}

uint64_t guard_stored(const struct guard *g)
{
    return g->raft->last_stored;
}

/* libraft commits what a majority has, which need not include this member. But after a crash, a
 * database that is ahead of its log shows damage, and a leader that lacks what it has called
 * committed is taken for an old copy. Nobody is told of more than this index, so reads need not
 * wait for more. */
uint64_t guard_commit(const struct guard *g)
{
    const uint64_t commit = raft_commit_index(g->raft);

    if (g->raft->snapshot.installing) /* nothing counts as stored */
        return g->applied;
    return rule(g, GUARD_STORED) ? MIN(commit, guard_stored(g)) : commit;
}

uint64_t guard_applied(const struct guard *g)
{
    return g->applied;
}

uint64_t guard_term(const struct guard *g)
{
    return raft_current_term(g->raft);
}

bool guard_busy(const struct guard *g)
{
    return g->writes || g->snapshotting;
}

bool guard_settled(const struct guard *g)
{
    return leads(g) && guard_term_of(g, guard_commit(g)) == guard_term(g);
}

bool guard_transferring(const struct guard *g)
{
    return raft_transferee(g->raft) != 0;
}

/* ---- The configuration ---- */

int guard__role_of(const struct guard *g, raft_id id)
{
    for (unsigned i = 0; i < g->raft->configuration.n; i++)
        if (g->raft->configuration.servers[i].id == id)
            return g->raft->configuration.servers[i].role;
    return GUARD_NO_ROLE;
}

bool guard__is_sole_voter(const struct raft_configuration *conf, raft_id id)
{
    for (unsigned i = 0; i < conf->n; i++)
        if ((conf->servers[i].role == RAFT_VOTER) != (conf->servers[i].id == id))
            return false;
    return conf->n > 0;
}

uint64_t guard__match_of(const struct guard *g, raft_id id)
{
    raft_index match;

    return raft_match_index(g->raft, id, &match) ? 0 : match;
}

static void add_progress(const struct guard *g, struct guard_server *s)
{
    s->match = guard__match_of(g, s->id);
    if (s->id == g->raft->id)
        s->silent_ms = 0;
    for (unsigned i = 0; i < g->n_followers; i++) {
        const struct guard_follower *f = &g->followers[i];

        if (f->id != s->id || !f->was_heard)
            continue;
        s->acknowledged = f->acknowledged;
        s->silent_ms = now_ms(g) - f->heard_at;
    }
}

unsigned guard_configuration(const struct guard *g, struct guard_server out[GUARD_MEMBERS_MAX])
{
    const struct raft_configuration *conf = &g->raft->configuration;
    unsigned n;

    for (n = 0; n < conf->n && n < GUARD_MEMBERS_MAX; n++) {
        out[n] = (struct guard_server){.id = (uint32_t)conf->servers[n].id,
                                       .role = conf->servers[n].role,
                                       .silent_ms = UINT64_MAX};
        if (leads(g))
            add_progress(g, &out[n]);
    }
    return n;
}

uint64_t guard_configuration_index(const struct guard *g)
{
    const uint64_t uncommitted = g->raft->configuration_uncommitted_index;

    return uncommitted ? uncommitted : g->raft->configuration_committed_index;
}

unsigned guard_servers(const struct guard *g, unsigned *voters)
{
    *voters = 0;
    for (unsigned i = 0; i < g->raft->configuration.n; i++)
        *voters += g->raft->configuration.servers[i].role == RAFT_VOTER;
    return g->raft->configuration.n;
}

unsigned guard_voters(const struct guard *g, raft_id *out, unsigned max)
{
    unsigned n = 0;

    for (unsigned i = 0; i < g->raft->configuration.n && n < max; i++)
        if (g->raft->configuration.servers[i].role == RAFT_VOTER)
            out[n++] = g->raft->configuration.servers[i].id;
    return n;
}

bool guard_votes(const struct guard *g)
{
    return guard__role_of(g, g->raft->id) == RAFT_VOTER;
}

bool guard_changing(const struct guard *g)
{
    return g->raft->configuration_uncommitted_index != 0 || g->promotion;
}
