#include "fs/etcd/keys/queue.h"

#include <stdlib.h>

enum {
    SHORT_ROWS = 128, /* a longer queue gets a roster */
    RECENT_REVISIONS = 8,
    RECENT_EVENTS = 64,
};

struct store_range queue_range(const struct queue_call *q)
{
    return (struct store_range){bytes_in(&q->prefix), bytes_in(&q->end)};
}

void *queue_for_call(struct rpc_call *call, size_t size, ProtobufCBinaryData name)
{
    struct queue_call *q = task_for_call(call, size);

    if (!q)
        return NULL;
    if (name.len > STORE_KV_KEY_MAX) {
        queue_finish(q, QE_2BIG, NULL);
        return NULL;
    }
    if (buf_append(&q->prefix, name.data, name.len) || buf_append(&q->prefix, "/", 1) ||
        buf_append(&q->end, name.data, name.len) || buf_append(&q->end, "0", 1)) {
        queue_finish(q, QE_NOMEM, NULL);
        return NULL;
    }
    q->roster =
        roster_ref(q->task.server, &(struct store_range){bytes_in(&q->prefix), bytes_in(&q->end)});
    if (q->roster)
        return q;
    queue_finish(q, QE_NOMEM, NULL);
    return NULL;
}

/* In etcd these services are clients of the others, and pass their errors on as text. */
void queue_finish(struct queue_call *q, int err, struct buf *answer)
{
    struct rpc_call *call = q->task.call;

    if (err)
        rpc_finish(call, RPC_UNKNOWN, rpc_error_of(q->task.server, err).text);
    else if (answer)
        rpc_reply_encoded(call, answer);
    else
        keys_reply_header(call, q->task.rev);
    roster_unref(q->roster);
    buf_fini(&q->prefix);
    buf_fini(&q->end);
    buf_fini(&q->key);
    buf_fini(&q->found);
    free(q);
}

/* ---- Reading ---- */

struct queue_search {
    struct queue_call *q;
    int64_t before;
    struct store_kv *best;
};

static int consider(void *data, const struct store_kv *kv)
{
    struct queue_search *f = data;
    const bool is_better = f->before
                               ? kv->create_rev < f->before && kv->create_rev > f->best->create_rev
                               : !f->best->seq || kv->create_rev < f->best->create_rev;

    if (!is_better)
        return 0;
    *f->best = *kv;
    buf_clear(&f->q->found);
    return buf_append(&f->q->found, kv->key.data, kv->key.len);
}

/* QE_2BIG: the queue is long. */
static int find_in_store(struct queue_call *q, int64_t rev, struct store_kv *out)
{
    const struct store_range range = queue_range(q);
    struct store_kv_view view = {.rev = rev, .user = &q->search.user, .rows_left = SHORT_ROWS};
    struct queue_search f = {q, q->search.before, out};
    int err;

    *out = (struct store_kv){0};
    err = store_kv_range(q->task.server->reader, &view, &range, (struct store_bytes){0}, consider,
                         &f);
    keys_spend(q->task.server, SHORT_ROWS - view.rows_left);
    return err;
}

/* Whether there is no such key, if the roster has none. For the first key that holds only as of
 * the roster's revision, and only if the keys that it has are all hidden from the user. */
static bool roster_is_enough(const struct queue_call *q)
{
    const int64_t rev = roster_revision(q->roster);

    if (q->search.before)
        return rev >= q->search.before;
    return rev >= q->asked_rev && !roster_has_lost_keys(q->roster);
}

/* QE_NOENT: the roster cannot tell. */
static int find_in_roster(struct queue_call *q, const struct store_kv_span *span, int64_t *rev,
                          struct store_kv *out)
{
    const struct store_range range = queue_range(q);
    int err = roster_revision(q->roster) ? 0 : QE_NOENT;

    if (!err) {
        keys_spend(q->task.server, rows_of_rights(&q->search.user, range.key));
        err = store_kv_may_watch(q->task.server->reader, &q->search.user, &range);
    }
    if (!err)
        err = roster_find(q->roster, &q->task, span, &q->search, out);
    if (err == QE_NOENT && roster_is_enough(q)) {
        *rev = q->search.before ? span->rev : roster_revision(q->roster);
        *out = (struct store_kv){0};
        return 0;
    }
    if (err)
        return err;
    *rev = span->rev;
    buf_clear(&q->found);
    return buf_append(&q->found, out->key.data, out->key.len);
}

int queue_find(struct queue_call *q, const struct store_kv_span *span, int64_t *rev, int64_t before,
               struct store_kv *out, task_cb again)
{
    int err;

    q->search.user = user_of(api_client(q->task.call));
    q->search.before = before;
    if (!q->asked_rev)
        q->asked_rev = span->rev;
    /* An observer that is behind gets each change while the queue is short. */
    err = *rev < span->rev ? find_in_store(q, *rev, out) : QE_2BIG;
    if (err == QE_2BIG)
        err = find_in_roster(q, span, rev, out);
    if (err == QE_NOENT) {
        *rev = span->rev;
        err = find_in_store(q, *rev, out);
    }
    out->key = bytes_in(&q->found);
    if (err == QE_AGAIN)
        task_defer(&q->task, again);
    else if (err == QE_2BIG)
        roster_renew(q->roster, &q->task, again);
    else
        q->asked_rev = 0;
    return err == QE_2BIG ? QE_AGAIN : err;
}

struct recent_search {
    struct queue_search finding;
    int events_left;
    int64_t rows_left; /* for checks of rights */
};

static int consider_event(void *data, const struct store_kv_event *e)
{
    struct recent_search *r = data;
    struct queue_call *q = r->finding.q;
    const struct store_user user = user_of(api_client(q->task.call));
    const struct store_range range = queue_range(q);
    struct store_kv_event seen = *e;

    if (e->now.mod_rev >= r->finding.before || r->events_left-- == 0)
        return STORE_KV_STOP;
    if (!store_range_has(&range, e->now.key))
        return 0;
    if (rows_of_rights(&user, e->now.key) > r->rows_left)
        return STORE_KV_STOP;
    r->rows_left -= rows_of_rights(&user, e->now.key);
    if (store_kv_event_for(q->task.server->reader, &user, &range, &seen))
        return 0;
    return consider(&r->finding, &seen.now);
}

static int note_if_same(void *data, const struct store_kv *kv)
{
    struct store_kv *candidate = data;

    if (kv->create_rev == candidate->create_rev)
        candidate->seq = kv->seq;
    return 0;
}

int queue_find_recent(struct queue_call *q, const struct store_kv_span *span, int64_t create_rev,
                      struct store_kv *out)
{
    struct store_reader *reader = q->task.server->reader;
    struct store_kv_view view = {.rev = span->rev, .rows_left = LOOP_ROWS};
    struct recent_search r = {{q, create_rev, out}, RECENT_EVENTS, LOOP_ROWS};
    const int64_t first =
        create_rev - RECENT_REVISIONS > span->kept ? create_rev - RECENT_REVISIONS : span->kept + 1;
    int err;

    *out = (struct store_kv){0};
    err = store_kv_events(reader, store_kv_position(first), consider_event, &r);
    keys_spend(q->task.server, RECENT_EVENTS - r.events_left + LOOP_ROWS - r.rows_left);
    if (err || !out->seq)
        return err;
    out->key = bytes_in(&q->found);
    out->seq = 0;
    return store_kv_range(reader, &view, &(struct store_range){.key = out->key},
                          (struct store_bytes){0}, note_if_same, out);
}

/* ---- Waiting ---- */

static void wake(struct queue_call *q, int err, int64_t rev)
{
    struct replica_request *request = task_request(&q->task, q->woken);

    watcher_stop(q->task.server->keyspace->watchers, &q->watcher);
    request->cb(request, err, rev, 0);
}

static bool has_room(struct watcher *w)
{
    (void)w;
    return true;
}

static void on_events(struct watcher *w, int64_t rev, struct store_bytes events)
{
    (void)events;
    wake(API_OWNER(w, struct queue_call, watcher), 0, rev);
}

static void on_failed(struct watcher *w, int err, int64_t floor)
{
    const bool looks_anew = err == QE_COMPACTED || err == QE_PERM;

    (void)floor;
    wake(API_OWNER(w, struct queue_call, watcher), looks_anew ? 0 : err, 0);
}

void queue_await(struct queue_call *q, struct store_range range, int64_t rev, task_cb woken)
{
    static const struct watcher_hooks hooks = {has_room, on_events, on_failed, NULL};
    struct api_server *server = q->task.server;
    int err;

    q->woken = woken;
    q->watcher = (struct watcher){.hooks = &hooks,
                                  .range = range,
                                  .user = user_of(api_client(q->task.call)),
                                  .next_rev = rev + 1,
                                  .one_revision = true};
    err = watcher_start(server->keyspace->watchers, &q->watcher, rev);
    if (err)
        wake(q, err, 0);
}

/* A call that waits for anything else sees by itself that it was canceled. */
void queue_on_canceled(struct rpc_call *call)
{
    struct queue_call *q = rpc_data(call);

    if (q->watcher.state != WATCHER_STOPPED)
        wake(q, 0, 0);
}

/* ---- Writing ---- */

void queue_submit_if(struct queue_call *q, struct store_bytes key, int64_t create_rev,
                     const struct store_step *then_step, const struct buf *else_steps, task_cb then)
{
    const struct store_step txn = {
        .kind = STORE_STEP_TXN, .n_compares = 1, .n_then = 1, .n_else = else_steps != NULL};
    const struct store_step compare = {.kind = STORE_STEP_COMPARE,
                                       .target = STORE_TARGET_CREATE,
                                       .compare = STORE_EQ,
                                       .range.key = key,
                                       .number = create_rev};
    struct buf steps = {0};

    if (key.len == 0)
        task_resume(&q->task, KEYS_NO_KEY, then);
    else if (store_step_encode(&txn, &steps) || store_step_encode(&compare, &steps) ||
             store_step_encode(then_step, &steps) ||
             (else_steps && buf_append(&steps, else_steps->data, else_steps->len)))
        task_resume(&q->task, QE_NOMEM, then);
    else
        task_submit_steps(&q->task, STORE_OP_KV, bytes_in(&steps), then);
    buf_fini(&steps);
}
