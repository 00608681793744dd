/* Configurations: which one holds at an index, and how a leader changes it. */
#include <stdio.h>

#include "replica/guard/guard_internal.h"

/* A copy in which `id` has that role. After an error `out` is empty. */
static int copy_with_role(const struct raft_configuration *conf, raft_id id, int role,
                          struct raft_configuration *out)
{
    bool is_new = role != GUARD_NO_ROLE;
    char address[24];
    int rv = 0;

    raft_configuration_init(out);
    for (unsigned i = 0; i < conf->n && !rv; i++) {
        const struct raft_server *s = &conf->servers[i];
        const int new_role = s->id == id ? role : s->role;

        is_new = is_new && s->id != id;
        if (new_role != GUARD_NO_ROLE)
            rv = raft_configuration_add(out, s->id, s->address, new_role);
    }
    if (!rv && is_new) {
        snprintf(address, sizeof address, "%llu", id);
        rv = raft_configuration_add(out, id, address, role);
    }
    if (rv) {
        raft_configuration_close(out);
        raft_configuration_init(out);
    }
    return rv;
}

int guard__copy_configuration(const struct raft_configuration *conf, struct raft_configuration *out)
{
    return copy_with_role(conf, 0, GUARD_NO_ROLE, out);
}

int guard__configuration_at(const struct guard *g, uint64_t index, struct raft_configuration *out,
                            raft_index *out_index)
{
    invariant(index >= g->marker.at.index && index <= entries_last(&g->log));
    for (*out_index = index; *out_index > g->marker.at.index; --*out_index) {
        const struct raft_entry *e = guard_entry_at(g, *out_index);

        if (e->type == RAFT_CHANGE)
            return raft_configuration_decode(&e->buf, out);
    }
    *out_index = g->marker.at.configuration_index;
    return guard__copy_configuration(&g->marker.at.configuration, out);
}

/* Makes the newest configuration of a follower's log the one that libraft uses. */
void guard__reload_configuration(struct guard *g)
{
    struct raft *r = g->raft;
    struct raft_configuration conf;
    raft_index index;
    int rv;

    if (has_stopped(g) || r->snapshot.installing)
        return;
    rv = guard__configuration_at(g, entries_last(&g->log), &conf, &index);
    if (rv) {
        guard__fail(g, "reading a configuration", rv);
        return;
    }
    raft_configuration_close(&r->configuration);
    r->configuration = conf;
    if (index > g->applied)
        r->configuration_uncommitted_index = index;
    else
        r->configuration_committed_index = index;
}

void guard__apply_configuration(struct guard *g, uint64_t index)
{
    struct raft_event event = {.type = RAFT_CONFIGURATION, .configuration.index = index};
    const int rv =
        raft_configuration_decode(&guard_entry_at(g, index)->buf, &event.configuration.conf);

    if (rv)
        guard__fail(g, "reading a configuration", rv);
    else
        guard__step(g, event);
}

/* ---- Changes ---- */

static int propose_role(struct guard *g, raft_id id, int role, struct guard_request *req)
{
    struct raft_configuration conf;
    struct raft_buffer payload;
    int rv = copy_with_role(&g->raft->configuration, id, role, &conf);

    if (!rv)
        rv = raft_configuration_encode(&conf, &payload);
    raft_configuration_close(&conf);
    return rv ? rv : guard_propose(g, RAFT_CHANGE, payload, req);
}

int guard_change(struct guard *g, raft_id id, int role, struct guard_request *req)
{
    const int old_role = guard__role_of(g, id);
    int rv;

    invariant(role != old_role && (old_role != GUARD_NO_ROLE || role == RAFT_SPARE));
    if (has_stopped(g) || !leads(g) || guard_transferring(g))
        return RAFT_NOTLEADER;
    if (guard_changing(g))
        return RAFT_CANTCHANGE;
    if (role != RAFT_VOTER || guard__match_of(g, id) == entries_last(&g->log))
        return propose_role(g, id, role, req);
    /* A voter that is far behind could hold up all commits (dissertation 4.2.1). */
    rv = guard__step(g, (struct raft_event){.type = RAFT_CATCH_UP, .catch_up.server_id = id});
    if (rv)
        return rv;
    g->promotion = req;
    g->promotee = id;
    return 0;
}

void guard__continue_promotion(struct guard *g)
{
    struct guard_request *req = g->promotion;
    int progress, rv;

    if (!req)
        return;
    if (has_stopped(g) || raft_catch_up(g->raft, g->promotee, &progress))
        rv = RAFT_LEADERSHIPLOST;
    else if (progress == RAFT_CATCH_UP_RUNNING)
        return;
    else if (progress == RAFT_CATCH_UP_FINISHED)
        rv = propose_role(g, g->promotee, RAFT_VOTER, req);
    else
        rv = RAFT_NOCONNECTION;
    g->promotion = NULL;
    g->promotee = 0;
    if (rv)
        req->cb(req, rv);
}
