/* Serves the watchers that are behind, one response at a time, in turn.
 *
 * A response has whole revisions, up to about LOOP_BYTES. A large revision takes several turns of
 * the loop; the first watcher of the queue keeps its place until the response is whole. */
#include "fs/etcd/keys/watchers_parts.h"

enum {
    ROWS_A_TURN = 8 * LOOP_ROWS,
    ROWS_AN_EVENT = 4, /* what an event counts that is encoded */
};

struct round {
    struct watchers *all;
    struct watcher *w;
    int64_t rows_left; /* of this turn */
    int64_t covered;   /* the response is whole up to this revision; 0: it goes on next turn */
};

/* Between two revisions. */
static bool response_is_due(const struct round *r)
{
    const size_t len = r->all->reading.events.bytes.len;

    return len >= LOOP_BYTES || (len && r->w->one_revision) || r->rows_left <= 0;
}

static int add_event(struct round *r, const struct store_kv_event *e)
{
    struct store_reader *reader = r->all->door->reader;
    struct encoder *events = &r->all->reading.events;
    const size_t len = events->bytes.len;
    struct store_kv_event seen = *e;
    int err = watcher_sees(r->all, r->w, &seen);

    if (err)
        return err == QE_NOENT ? 0 : err;
    encode_event(events, &seen, r->w->with_old, reader);
    r->rows_left -= ROWS_AN_EVENT + (int64_t)((events->bytes.len - len) / BYTES_A_ROW);
    return events->bytes.len > ANSWER_BYTES_MAX ? KEYS_ANSWER_TOO_LARGE : events->err;
}

static int take_event(void *data, const struct store_kv_event *e)
{
    struct round *r = data;
    struct watchers *all = r->all;
    const int64_t last_rev = all->reading.last_rev;

    if (e->now.mod_rev > all->rev)
        return STORE_KV_STOP;
    if (e->now.mod_rev != last_rev && last_rev && response_is_due(r)) {
        r->covered = last_rev;
        return STORE_KV_STOP;
    }
    if (r->rows_left <= 0) {
        all->reading.position = e->position;
        r->covered = 0;
        return STORE_KV_STOP;
    }
    all->reading.last_rev = e->now.mod_rev;
    r->rows_left--;
    return add_event(r, e);
}

/* The watcher has its new state before its owner hears of the events, and may stop it. */
static void respond(struct watchers *all, struct watcher *w, int64_t covered)
{
    const int64_t rev = w->one_revision ? all->reading.last_rev : covered;
    struct buf events = {0};
    int err = 0;

    buf_move(&events, &all->reading.events.bytes);
    if (w->next_rev <= covered)
        w->next_rev = covered + 1;
    if (w->next_rev > all->rev)
        err = watcher_make_current(all, w);
    else
        watcher_make_behind(all, w, true);
    if (err)
        watcher_fail(all, w, err, 0);
    else if (events.len)
        w->hooks->events(w, rev, bytes_in(&events));
    buf_fini(&events);
}

static void serve_first(struct round *r, const struct store_kv_span *span)
{
    struct watchers *all = r->all;
    struct watcher *w = r->w = all->behind;
    int64_t position = all->reading.position;
    int err = 0;

    if (!span_has_events(span, w->next_rev)) {
        watcher_fail(all, w, QE_COMPACTED, span->floor);
        return;
    }
    if (!position && !w->hooks->has_room(w)) {
        watcher_make_behind(all, w, false);
        return;
    }
    r->covered = all->rev;
    if (w->next_rev <= all->rev)
        err = store_kv_events(all->door->reader,
                              position ? position : store_kv_position(w->next_rev), take_event, r);
    if (err)
        watcher_fail(all, w, err, all->reading.last_rev + 1);
    else if (r->covered)
        respond(all, w, r->covered);
}

void behind_serve(struct watchers *all, const struct store_kv_span *span)
{
    struct round r = {.all = all, .rows_left = ROWS_A_TURN};

    for (; all->behind && r.rows_left > 0; r.rows_left--)
        serve_first(&r, span);
}
