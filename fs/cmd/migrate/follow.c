/* Watches all keys of the old side. */
#include <poll.h>

#include "fs/cmd/migrate/migrate_parts.h"
#include "store/base/clock.h"

enum { LOOK_MS = 200 };

Etcdserverpb__WatchResponse *follow_watch(struct remote *watch, int64_t after, bool with_old)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchResponse *response;

    create.key = create.range_end = REMOTE_LOWEST_KEY;
    create.start_revision = after + 1;
    create.prev_kv = with_old;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    if (watch->logins[0].name && !remote_log_in(watch)) /* etcd only cancels for an old token */
        return NULL;
    response = remote_stream(watch, REMOTE_METHOD("Watch/Watch", watch), &request);
    if (!response || !response->canceled || response->compact_revision)
        return response;
    watch->outcome.code = RPC_FAILED_PRECONDITION;
    snprintf(watch->outcome.text, sizeof watch->outcome.text, "%s", response->cancel_reason);
    remote_free(response);
    return NULL;
}

static enum channel_event next(struct remote *watch, int quiet_ms, Etcdserverpb__WatchResponse **r)
{
    remote_free(*r);
    return remote_next(watch, &etcdserverpb__watch_response__descriptor, quiet_ms, r);
}

static bool deletes(const Etcdserverpb__Event *event)
{
    return event->type == ETCDSERVERPB__EVENT__EVENT_TYPE__DELETE;
}

/* A response has whole revisions. */
static int copy_events(struct move_batch *batch, const Etcdserverpb__WatchResponse *response)
{
    int status = response->canceled ? MOVE_COMPACTED : 0;

    for (size_t i = 0; !status && i < response->n_events; i++) {
        const Etcdserverpb__Event *event = response->events[i];

        if (!event->kv)
            continue;
        if (deletes(event))
            status = batch_add(batch, event->kv, BATCH_DELETE);
        else
            status =
                batch_add(batch, event->kv, event->kv->version == 1 ? BATCH_CREATE : BATCH_UPDATE);
        batch->move->revision = event->kv->mod_revision;
    }
    return status;
}

static int flush(struct move_batch *batch, int status)
{
    status = batch_flush(batch, status);
    if (!status)
        batch->move->mirrored = batch->move->revision;
    return status;
}

/* Changes are collected while more of them are there at once. Returns 0 when the stream ends. */
static int follow_stream(struct move *m, const volatile sig_atomic_t *stop)
{
    struct remote watch = remote_twin(&m->old);
    Etcdserverpb__WatchResponse *response = follow_watch(&watch, m->revision, false);
    struct move_batch batch = {.move = m};
    int status = response ? 0 : remote_fail(&watch, "watch the keys");

    while (!status && !*stop) {
        status = response ? copy_events(&batch, response) : flush(&batch, 0);
        if (!status && clock_boottime_ns() > m->sweep_ns && !(status = flush(&batch, 0)))
            status = leases_sweep(m);
        if (!status && next(&watch, batch.n ? 0 : LOOK_MS, &response) == CHANNEL_END)
            break;
    }
    remote_free(response);
    remote_hang_up(&watch);
    status = flush(&batch, status);
    return !status && remote_said(&watch, "answer is larger than") ? MOVE_COMPACTED : status;
}

int follow_until(struct move *m, const volatile sig_atomic_t *stop)
{
    int status = 0;

    while (!*stop && !(status = follow_stream(m, stop)))
        poll(NULL, 0, *stop ? 0 : LOOK_MS);
    return status;
}
