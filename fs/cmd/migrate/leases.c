/* Leases keep their ids. While the move runs, they last for a year on the new side, since their
 * owners renew them on the old one. At the end each gets its TTL and the time that it has left.
 * etcd cannot change a TTL. So there each lease is granted anew at the end, and gets its keys
 * again. */
#include <inttypes.h>
#include <search.h>
#include <stdlib.h>

#include "fs/cmd/migrate/migrate_parts.h"
#include "store/base/clock.h"

#define SET_LEASE "/quorumfs.Move/SetLease", &etcdserverpb__set_lease_response__descriptor
#define NOT_FOUND "requested lease not found"
#define FIRST_ID_OF_MOUNTS INT64_C(0x7ffff80000000000)
enum { HELD_FOR_S = 365 * 86400, SWEEP_REST_NS = 1000000000, SWEEP_REST_TIMES = 20 };

struct lease {
    int64_t id;
    bool is_held;
    bool is_spared;        /* the new side had it before the move */
    int64_t revoked_at;    /* the revision of the new side at which the move did that */
    bool is_final;         /* the next grant has `ttl_s` */
    bool is_listed;        /* by the old side, in the sweep that is under way */
    int64_t ttl_s, left_s; /* on the old side; ttl_s 0: it is gone */
};

static int by_id(const void *one, const void *other)
{
    const struct lease *a = one, *b = other;

    return (a->id > b->id) - (a->id < b->id);
}

static struct lease *note(struct move *m, int64_t id)
{
    struct lease *const *known = tfind(&(struct lease){.id = id}, &m->leases, by_id), *lease;

    if (known)
        return *known;
    lease = client_memory(calloc(1, sizeof *lease));
    lease->id = id;
    client_memory(tsearch(lease, &m->leases, by_id));
    return lease;
}

void leases_free(struct move *m)
{
    tdestroy(m->leases, free);
}

static int fail(struct remote *side, const char *verb, int64_t id)
{
    return remote_fail(side,
                       client_format(side->c, "%s the lease %016" PRIx64, verb, (uint64_t)id));
}

static bool set_time(struct move *m, int64_t id, int64_t ttl_s, int64_t left_s)
{
    Etcdserverpb__SetLeaseRequest request = ETCDSERVERPB__SET_LEASE_REQUEST__INIT;

    request.id = id;
    request.ttl = ttl_s;
    request.remaining = left_s;
    return remote_do(&m->new, SET_LEASE, &request, NULL);
}

static int for_each_listed(struct move *m, struct remote *side,
                           void (*visit)(struct move *m, int64_t id))
{
    const Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    Etcdserverpb__LeaseLeasesResponse *response =
        remote_read(side, REMOTE_METHOD("Lease/LeaseLeases", lease_leases), &request);

    if (!response)
        return remote_fail(side, "list the leases");
    for (size_t i = 0; i < response->n_leases; i++)
        visit(m, response->leases[i]->id);
    remote_free(response);
    return 0;
}

static void add(struct move *m, int64_t id)
{
    note(m, id);
}

int leases_note_all(struct move *m, struct remote *side)
{
    return for_each_listed(m, side, add);
}

static int end_lease(struct move *m, int64_t id)
{
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    Etcdserverpb__LeaseRevokeResponse *response;
    int status = 0;

    request.id = id;
    response = remote_call(&m->new, REMOTE_METHOD("Lease/LeaseRevoke", lease_revoke), &request);
    if (response && response->header)
        note(m, id)->revoked_at = response->header->revision;
    else if (!remote_said(&m->new, NOT_FOUND))
        status = fail(&m->new, "revoke", id);
    remote_free(response);
    return status;
}

static bool grant(struct move *m, const struct lease *lease)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    request.id = lease->id;
    request.ttl = lease->is_final ? lease->ttl_s : HELD_FOR_S;
    return remote_do(&m->new, REMOTE_METHOD("Lease/LeaseGrant", lease_grant), &request, NULL);
}

/* On an etcd such a lease has no keys: leases_clear has run, or there were no keys at all. */
static bool take_over(struct move *m, const struct lease *lease)
{
    if (!m->new.is_etcd)
        return set_time(m, lease->id, HELD_FOR_S, 0);
    return !end_lease(m, lease->id) && grant(m, lease);
}

int leases_hold(struct move *m, int64_t id)
{
    struct lease *lease = note(m, id);

    lease->is_spared = false;
    if (!lease->is_held)
        lease->is_held = grant(m, lease) ||
                         (remote_said(&m->new, "lease already exists") && take_over(m, lease));
    if (!lease->is_held && id >= FIRST_ID_OF_MOUNTS && !m->new.is_etcd)
        return client_fail(m->c,
                           "the lease %016" PRIx64 " has an id that quorumfs keeps for leases of "
                           "its mounts: revoke it on %s, and repeat the move with --replace",
                           (uint64_t)id, m->old.side);
    return lease->is_held ? 0 : fail(&m->new, "grant", id);
}

struct visitor {
    struct move *move;
    int (*visit)(struct move *m, struct lease *lease);
    int status;
};

static void visit_node(const void *node, VISIT order, void *data)
{
    struct visitor *v = data;

    if (!v->status && (order == postorder || order == leaf))
        v->status = v->visit(v->move, *(struct lease *const *)node);
}

/* `visit` must not add or remove a lease. */
static int for_each_noted(struct move *m, int (*visit)(struct move *m, struct lease *lease))
{
    struct visitor v = {m, visit, 0};

    twalk_r(m->leases, visit_node, &v);
    return v.status;
}

static int drop(struct move *m, struct lease *lease)
{
    lease->is_held = false;
    return end_lease(m, lease->id);
}

int leases_clear(struct move *m)
{
    const int status = leases_note_all(m, &m->new);

    return status ? status : for_each_noted(m, drop);
}

/* ---- Leases that have ended ---- */

static void mark_listed(struct move *m, int64_t id)
{
    struct lease *const *known = tfind(&(struct lease){.id = id}, &m->leases, by_id);

    if (known)
        (*known)->is_listed = true;
}

static void collect_unlisted(const void *node, VISIT visit, void *ended)
{
    struct lease *lease = *(struct lease *const *)node;

    if (visit != postorder && visit != leaf)
        return;
    if (!lease->is_listed && !lease->is_spared && buf_append(ended, &lease, sizeof(struct lease *)))
        client_memory(NULL);
    lease->is_listed = false;
}

/* The move learns of the deletion of its keys by itself. Until then the lease stays, so a member of
 * the old side that lags and does not list it yet does no harm. */
static int revoke_if_unused(struct move *m, struct lease *lease)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveResponse *response;
    int status;

    request.id = lease->id;
    request.keys = true;
    response =
        remote_read(&m->new, REMOTE_METHOD("Lease/LeaseTimeToLive", lease_time_to_live), &request);
    status = response ? 0 : fail(&m->new, "look at", lease->id);
    if (response && !response->n_keys) {
        status = end_lease(m, lease->id);
        tdelete(lease, &m->leases, by_id);
        free(lease);
    }
    remote_free(response);
    return status;
}

int leases_sweep(struct move *m)
{
    const int64_t began_ns = clock_boottime_ns();
    struct buf ended = {0};
    int status = m->leases ? for_each_listed(m, &m->old, mark_listed) : 0;
    const int64_t rest_ns = SWEEP_REST_NS + (clock_boottime_ns() - began_ns) * SWEEP_REST_TIMES;

    if (!status)
        twalk_r(m->leases, collect_unlisted, &ended);
    for (size_t i = 0; !status && i < ended.len / sizeof(struct lease *); i++)
        status = revoke_if_unused(m, ((struct lease **)ended.data)[i]);
    buf_fini(&ended);
    m->sweep_ns = clock_boottime_ns() + rest_ns;
    return status;
}

/* ---- The end ---- */

/* etcd cuts the time that is left to whole seconds. A lease must not end sooner for the move. */
static int ask_time(struct remote *side, struct lease *lease)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveResponse *response;

    request.id = lease->id;
    response =
        remote_read(side, REMOTE_METHOD("Lease/LeaseTimeToLive", lease_time_to_live), &request);
    lease->ttl_s = 0;
    if (!response)
        return remote_said(side, NOT_FOUND) ? 0 : fail(side, "look at", lease->id);
    lease->ttl_s = response->ttl < 0 ? 0 : response->grantedttl;
    lease->left_s = response->ttl < lease->ttl_s ? response->ttl + 1 : lease->ttl_s;
    remote_free(response);
    return 0;
}

static int settle(struct move *m, struct lease *lease)
{
    int status = m->is_live ? ask_time(&m->old, lease) : 0;

    if (lease->is_spared && lease->ttl_s <= 0) {
        m->n_spared_leases++;
        return status;
    }
    m->n_leases += lease->ttl_s > 0;
    lease->is_final = m->new.is_etcd;
    if (status || lease->ttl_s <= 0 || m->new.is_etcd)
        return status ? status : drop(m, lease);
    status = leases_hold(m, lease->id);
    if (!status && !set_time(m, lease->id, lease->ttl_s, lease->left_s))
        status = fail(&m->new, "set the time of", lease->id);
    return status;
}

bool leases_lives(struct move *m, int64_t id)
{
    return note(m, id)->ttl_s > 0;
}

static int hold_if_it_lives(struct move *m, struct lease *lease)
{
    return lease->ttl_s > 0 ? leases_hold(m, lease->id) : 0;
}

int leases_finish(struct move *m)
{
    int status = m->is_live ? leases_note_all(m, &m->old) : 0;

    for (size_t i = 0; i < m->image.leases.n; i++) {
        const Etcdserverpb__StoredLease *stored = m->image.leases.all[i];

        note(m, stored->id)->ttl_s = stored->ttl;
        note(m, stored->id)->left_s = stored->remainingttl;
    }
    if (!status)
        status = for_each_noted(m, settle);
    if (!status && m->n_spared_leases)
        client_warn("warning: %s keeps the leases that it had before the move (%zu); "
                    "--replace ends them",
                    m->new.side, m->n_spared_leases);
    if (!status && m->new.is_etcd)
        status = leased_put_anew(m);
    return status ? status : for_each_noted(m, hold_if_it_lives);
}

/* ---- What others have done ---- */

int leases_explain(struct move *m, struct remote *side, int64_t id, int64_t revision,
                   bool *has_ended)
{
    struct lease now = {.id = id};
    int status;

    *has_ended = side == &m->new &&note(m, id)->revoked_at == revision;
    if (*has_ended)
        return 0;
    status = ask_time(side, &now);
    *has_ended = !status && now.ttl_s <= 0;
    return *has_ended && side == &m->old ? end_lease(m, id) : status;
}

static void spare(struct move *m, int64_t id)
{
    note(m, id)->is_spared = true;
}

int leases_spare_own(struct move *m)
{
    return for_each_listed(m, &m->new, spare);
}

static void find_foreign(struct move *m, int64_t id)
{
    if (!tfind(&(struct lease){.id = id}, &m->leases, by_id))
        m->foreign_lease = id;
    mark_listed(m, id);
}

/* A lease that nobody renews ends on the old side first. */
static int check_has_not_ended(struct move *m, struct lease *lease)
{
    const int status =
        m->is_live && !lease->is_listed && lease->ttl_s > 0 ? ask_time(&m->old, lease) : 0;

    if (status || !m->is_live || lease->is_listed || lease->ttl_s <= 0 || lease->left_s <= 1)
        return status;
    return client_fail(m->c,
                       "the lease %016" PRIx64
                       " has expired on %s, and a client still renews it on "
                       "%s; stop that client, and repeat the move with --replace",
                       (uint64_t)lease->id, m->new.side, m->old.side);
}

int leases_check_new(struct move *m)
{
    const int status = for_each_listed(m, &m->new, find_foreign);

    if (status || !m->foreign_lease)
        return status ? status : for_each_noted(m, check_has_not_ended);
    return client_fail(m->c,
                       "somebody else writes to the new cluster: the lease %016" PRIx64 " was "
                       "granted; stop that client, and repeat the move with --replace",
                       (uint64_t)m->foreign_lease);
}
