/* The last check: nobody has changed a key since the last walk, on either side. */
#include <inttypes.h>

#include "fs/cmd/migrate/migrate_parts.h"

enum { QUIET_MS = 5000 };

/* Leases end without a client. A key that goes while its lease lives on is an unlock. */
static int check_event(struct move *m, struct remote *side, const Etcdserverpb__Event *event)
{
    const Etcdserverpb__KeyValue *kv = event->kv;
    const bool is_deleted = event->type == ETCDSERVERPB__EVENT__EVENT_TYPE__DELETE;
    bool is_excused = side == &m->new && !foreign_has_written(m, kv);
    int status = 0;

    if (!is_excused && is_deleted && event->prev_kv && event->prev_kv->lease)
        status = leases_explain(m, side, event->prev_kv->lease, kv->mod_revision, &is_excused);
    if (status || is_excused)
        return status;
    if (side == &m->new)
        return foreign_fail(m, kv->key, is_deleted ? "was deleted" : "was put");
    return client_fail(m->c,
                       "clients still write to %s: \"%s\" has changed at revision %" PRId64
                       ", after the comparison; stop them, and repeat the move with --replace",
                       side->side, remote_key_text(m->c, kv->key), kv->mod_revision);
}

static int check_response(struct move *m, struct remote *side,
                          const Etcdserverpb__WatchResponse *response, int64_t *seen)
{
    int status = 0;

    for (size_t i = 0; !status && i < response->n_events; i++) {
        if (!response->events[i]->kv)
            continue;
        status = check_event(m, side, response->events[i]);
        *seen = response->events[i]->kv->mod_revision;
    }
    if (!response->n_events && !response->created && !response->canceled && response->header)
        *seen = response->header->revision;
    return status;
}

/* A quorumfs has revisions in which no key changes. Older releases of etcd report progress too
 * early, and have no such revisions. */
static void ask_for_progress(struct remote *watch)
{
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;

    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    if (!watch->is_etcd)
        channel_send(watch->channel, &request.base);
}

int quiet_check(struct move *m, struct remote *side, int64_t seen)
{
    struct remote watch;
    Etcdserverpb__WatchResponse *response;
    int64_t newest = 0;
    int status = keys_glance(side, &newest, &(bool){false});

    if (status || newest == seen)
        return status;
    watch = remote_twin(side);
    response = follow_watch(&watch, seen, true);
    if (!response)
        status = remote_fail(&watch, "watch the keys");
    while (response && !response->canceled &&
           !(status = check_response(m, side, response, &seen)) && seen < newest) {
        ask_for_progress(&watch);
        remote_free(response);
        remote_next(&watch, &etcdserverpb__watch_response__descriptor, QUIET_MS, &response);
    }
    if (!status && seen < newest)
        status = client_fail(m->c,
                             "%s has changed after the comparison, and does not report what has "
                             "changed; repeat the move with --replace",
                             side->side);
    remote_free(response);
    remote_hang_up(&watch);
    return status;
}
