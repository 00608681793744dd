/* Glances into libraft's log and configuration: part of the guard, and changes nothing in libraft. */
#include "replica/dir/log_io.h"
#include "replica/guard/guard_peer.h"

const struct raft_entry *guard_entry_at(const struct guard *g, uint64_t index)
{
    const struct raft_log *log = &g->raft->log;
    size_t n = log->front <= log->back ? log->back - log->front : log->size - log->front + log->back;

    if (index <= log->offset || index > log->offset + n)
        return NULL;
    return &log->entries[(log->front + (size_t)(index - 1 - log->offset)) % log->size];
}

uint64_t guard_log_offset(const struct guard *g)
{
    return g->raft->log.offset;
}

uint64_t guard_term_of(const struct guard *g, uint64_t index)
{
    const struct raft_entry *e = guard_entry_at(g, index);

    if (e)
        return e->term;
    return index == g->raft->log.snapshot.last_index ? g->raft->log.snapshot.last_term : 0;
}

bool guard_sole_voter(const struct guard *g)
{
    unsigned voters;

    guard_servers(g, &voters);
    return voters == 1 && guard_votes(g);
}

bool guard_install_busy(const struct guard *g)
{
    return g->raft->last_stored == 0 && g->raft->snapshot.put.data != NULL;
}

static int copy(const struct raft_configuration *conf, struct raft_configuration *out)
{
    int rv = 0;

    raft_configuration_init(out);
    for (unsigned i = 0; i < conf->n && rv == 0; i++)
        rv = raft_configuration_add(out, conf->servers[i].id, conf->servers[i].address, conf->servers[i].role);
    if (rv)
        raft_configuration_close(out);
    return rv;
}

int guard_configuration_at(const struct guard *g, uint64_t index, struct raft_configuration *out, uint64_t *out_index)
{
    uint64_t last = raft_last_index(g->raft);
    const struct raft_entry *e;

    for (uint64_t i = index < last ? index : last; (e = guard_entry_at(g, i)) != NULL; i--) {
        if (e->type != RAFT_CHANGE)
            continue;
        *out_index = i;
        return log_io_decode_configuration(&e->buf, out);
    }
    *out_index = g->base_index;
    return copy(&g->base, out);
}

int guard_base_set(struct guard *g, const struct raft_configuration *conf, uint64_t index)
{
    struct raft_configuration new;
    int rv = copy(conf, &new);

    if (rv)
        return rv;
    raft_configuration_close(&g->base);
    g->base = new;
    g->base_index = index;
    return 0;
}

/* ---- For everybody ------------------------------------------------------------------------------------------------------- */

uint64_t guard_commit(const struct guard *g)
{
    return g->raft->commit_index;
}

uint64_t guard_snapshot_index(const struct guard *g)
{
    return g->raft->log.snapshot.last_index;
}

uint64_t guard_term(const struct guard *g)
{
    return g->raft->current_term;
}

unsigned guard_servers(const struct guard *g, unsigned *voters)
{
    *voters = 0;
    for (unsigned i = 0; i < g->raft->configuration.n; i++)
        *voters += g->raft->configuration.servers[i].role == RAFT_VOTER;
    return g->raft->configuration.n;
}

static uint64_t silent_ms(const struct guard *g, raft_id id)
{
    if (id == g->raft->id)
        return 0;
    for (unsigned i = 0; g->told_term == g->raft->current_term && i < g->n_told; i++)
        if (g->told[i].id == id && g->told[i].heard)
            return g->raft->io->time(g->raft->io) - g->told[i].heard_at;
    return UINT64_MAX;
}

unsigned guard_configuration(const struct guard *g, struct guard_server out[GUARD_MEMBERS_MAX])
{
    const struct raft *r = g->raft;
    unsigned n = 0;

    for (unsigned i = 0; i < r->configuration.n && n < GUARD_MEMBERS_MAX; i++) {
        const struct raft_server *s = &r->configuration.servers[i];
        struct guard_server *to = &out[n++];

        *to = (struct guard_server){.id = (uint32_t)s->id, .role = s->role, .silent_ms = UINT64_MAX};
        if (r->state != RAFT_LEADER)
            continue;
        to->match = s->id == r->id ? r->last_stored : r->leader_state.progress[i].match_index;
        to->silent_ms = silent_ms(g, s->id);
        for (unsigned k = 0; g->told_term == r->current_term && k < g->n_told; k++)
            if (g->told[k].id == s->id)
                to->acknowledged = g->told[k].acknowledged;
    }
    return n;
}

uint64_t guard_configuration_index(const struct guard *g)
{
    return g->raft->configuration_uncommitted_index ? g->raft->configuration_uncommitted_index : g->raft->configuration_index;
}

bool guard_votes(const struct guard *g)
{
    for (unsigned i = 0; i < g->raft->configuration.n; i++)
        if (g->raft->configuration.servers[i].id == g->raft->id)
            return g->raft->configuration.servers[i].role == RAFT_VOTER;
    return false;
}

bool guard_changing(const struct guard *g)
{
    const struct raft *r = g->raft;

    return r->configuration_uncommitted_index != 0 ||
           (r->state == RAFT_LEADER && (r->leader_state.change != NULL || r->leader_state.promotee_id != 0));
}

unsigned guard_voters(const struct guard *g, raft_id *out, unsigned max)
{
    unsigned n = 0;

    for (unsigned i = 0; i < g->raft->configuration.n && n < max; i++)
        if (g->raft->configuration.servers[i].role == RAFT_VOTER)
            out[n++] = g->raft->configuration.servers[i].id;
    return n;
}

bool guard_transferring(const struct guard *g)
{
    return g->raft->transfer != NULL;
}

uint64_t guard_stored(const struct guard *g)
{
    return g->raft->last_stored;
}

bool guard_may_snapshot(const struct guard *g)
{
    return !g->holding;
}

bool guard_settled(const struct guard *g)
{
    return g->raft->state == RAFT_LEADER && guard_term_of(g, g->raft->commit_index) == g->raft->current_term;
}
