/* Leases keep their ids. While the move runs, they last for a year on the new side, since their
 * owners renew them on the old one. At the end each gets its TTL and the time that it has left. */
#include <inttypes.h>
#include <search.h>
#include <stdlib.h>

#include "fs/cmd/migrate/migrate_parts.h"

#define SET_LEASE "/quorumfs.Move/SetLease", &etcdserverpb__set_lease_response__descriptor
#define NOT_FOUND "requested lease not found"
enum { HELD_FOR_S = 365 * 86400 };

struct lease {
    int64_t id;
    bool is_held;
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

int leases_note_all(struct move *m, struct remote *side)
{
    const Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    Etcdserverpb__LeaseLeasesResponse *response =
        remote_call(side, REMOTE_METHOD("Lease/LeaseLeases", lease_leases), &request);

    if (!response)
        return remote_fail(side, "list the leases");
    for (size_t i = 0; i < response->n_leases; i++)
        note(m, response->leases[i]->id);
    remote_free(response);
    return 0;
}

int leases_hold(struct move *m, int64_t id)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    struct lease *lease = note(m, id);

    request.id = id;
    request.ttl = HELD_FOR_S;
    if (!lease->is_held)
        lease->is_held =
            remote_do(&m->new, REMOTE_METHOD("Lease/LeaseGrant", lease_grant), &request, NULL) ||
            (remote_said(&m->new, "lease already exists") && set_time(m, id, HELD_FOR_S, 0));
    return lease->is_held ? 0 : fail(&m->new, "grant", id);
}

/* ---- The end ---- */

/* etcd cuts the time that is left to whole seconds. A lease must not end sooner for the move. */
static int ask_time(struct move *m, struct lease *lease)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    Etcdserverpb__LeaseTimeToLiveResponse *response;

    request.id = lease->id;
    response =
        remote_call(&m->old, REMOTE_METHOD("Lease/LeaseTimeToLive", lease_time_to_live), &request);
    if (!response)
        return remote_said(&m->old, NOT_FOUND) ? 0 : fail(&m->old, "look at", lease->id);
    lease->ttl_s = response->ttl < 0 ? 0 : response->grantedttl;
    lease->left_s = response->ttl < lease->ttl_s ? response->ttl + 1 : lease->ttl_s;
    remote_free(response);
    return 0;
}

static int finish(struct move *m, struct lease *lease)
{
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    int status = m->is_live ? ask_time(m, lease) : 0;

    revoke.id = lease->id;
    if (status)
        return status;
    if (lease->ttl_s <= 0)
        return remote_do(&m->new, REMOTE_METHOD("Lease/LeaseRevoke", lease_revoke), &revoke,
                         NOT_FOUND)
                   ? 0
                   : fail(&m->new, "revoke", lease->id);
    m->n_leases++;
    status = leases_hold(m, lease->id);
    if (!status && !set_time(m, lease->id, lease->ttl_s, lease->left_s))
        status = fail(&m->new, "set the time of", lease->id);
    return status;
}

int leases_finish(struct move *m)
{
    int status = m->is_live ? leases_note_all(m, &m->old) : 0;

    for (size_t i = 0; i < m->image.leases.n; i++) {
        const Etcdserverpb__StoredLease *stored = m->image.leases.all[i];

        note(m, stored->id)->ttl_s = stored->ttl;
        note(m, stored->id)->left_s = stored->remainingttl;
    }
    while (!status && m->leases) {
        struct lease *lease = *(struct lease **)m->leases; /* the one at the root of the tree */

        status = finish(m, lease);
        tdelete(lease, &m->leases, by_id);
        free(lease);
    }
    return status;
}
