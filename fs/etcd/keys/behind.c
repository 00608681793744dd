/* Serves the watchers of a round (round.c), with one response each.
 *
 * A response has whole revisions, up to about LOOP_BYTES. It may take several turns of the loop.
 * The first watcher of the round keeps its place until its response is whole. */
#include "fs/etcd/keys/watchers_parts.h"

enum {
    ROWS_A_TURN = 8 * LOOP_ROWS,
    ROWS_A_RUN = 4,    /* what it counts to find its first event */
    ROWS_AN_EVENT = 4, /* what an event counts that is encoded */
};

struct turn {
    struct watchers *all;
    struct watcher *w;
    int64_t rows_left;
    int64_t run_last; /* the position at which the run ends that is being read */
    bool stops;       /* before the watcher's runs have ended */
    int64_t covered;  /* the response is whole up to this revision; 0: it goes on next turn */
};

/* Between two revisions. */
static bool response_is_due(const struct turn *t)
{
    const size_t len = t->all->reading.events.bytes.len;

    return len >= LOOP_BYTES || (len && t->w->one_revision);
}

static int add_event(struct turn *t, const struct store_kv_event *e)
{
    struct store_reader *reader = t->all->server->reader;
    struct encoder *events = &t->all->reading.events;
    const size_t len = events->bytes.len;
    struct store_kv_event seen = *e;
    int err = watcher_sees(t->all, t->w, &seen, &t->rows_left);

    if (err)
        return err == QE_NOENT ? 0 : err;
    events->measures_from = t->all->reading.is_measured ? 0 : UNMEASURED_MAX;
    encode_event(events, &seen, t->w->with_old, reader);
    t->rows_left -= ROWS_AN_EVENT + (int64_t)((events->bytes.len - len) / BYTES_A_ROW);
    return events->bytes.len + events->measured > ANSWER_BYTES_MAX ? KEYS_ANSWER_TOO_LARGE
                                                                   : events->err;
}

static int stop(struct turn *t, int64_t covered)
{
    t->stops = true;
    t->covered = covered;
    return STORE_KV_STOP;
}

static int take_event(void *data, const struct store_kv_event *e)
{
    struct turn *t = data;
    struct watchers *all = t->all;
    int err;

    if (e->position > t->run_last)
        return STORE_KV_STOP;
    if (e->now.mod_rev != all->reading.last_rev && response_is_due(t))
        return stop(t, all->reading.last_rev);
    if (t->rows_left <= 0) {
        all->reading.position = e->position;
        return stop(t, 0);
    }
    if (e->now.mod_rev != all->reading.last_rev)
        all->reading.whole_len = all->reading.events.bytes.len;
    all->reading.last_rev = e->now.mod_rev;
    t->rows_left--;
    err = add_event(t, e);
    if (err == QE_AGAIN && e->now.mod_rev > t->w->next_rev && !all->reading.events.measured) {
        all->reading.events.bytes.len = all->reading.whole_len; /* those need not wait */
        return stop(t, e->now.mod_rev - 1);
    }
    return err || e->position < t->run_last ? err : STORE_KV_STOP;
}

/* The index of the first run that does not end before the position. */
static size_t find_run(const struct interest *interest, int64_t position)
{
    size_t at;

    ARRAY_SEARCH(at, interest->n_runs, interest->runs[at].last < position);
    return at;
}

/* QE_PERM: the watcher has to list anew, as of reading.last_rev. Its events before that are of no
 * use to it then. */
static int check_regrants(struct turn *t)
{
    const struct watcher *w = t->w;
    int err = 0;

    for (const struct regrant *r = t->all->round.regrants; !err && r && r->is.rev >= w->next_rev;
         r = r->next) {
        err = store_kv_regrant_for(t->all->server->reader, &w->user, &w->range, &r->is);
        t->rows_left -= ROWS_AN_EVENT + (int64_t)r->is.lowest_key.len;
        if (err)
            t->all->reading.last_rev = r->is.rev;
    }
    return err;
}

static int read_runs(struct turn *t)
{
    const struct interest *interest = t->w->interest;
    const int64_t paused_at = t->all->reading.position;
    const int64_t from = paused_at ? paused_at : store_kv_position(t->w->next_rev);
    int err = 0;

    t->stops = false;
    t->covered = t->all->round.last_rev;
    for (size_t i = find_run(interest, from); !err && !t->stops && i < interest->n_runs; i++) {
        const struct run *run = &interest->runs[i];

        t->run_last = run->last;
        err = store_kv_events(t->all->server->reader, run->first > from ? run->first : from,
                              take_event, t);
        t->rows_left -= ROWS_A_RUN;
    }
    return err;
}

/* False: it has failed. */
static bool leave_round(struct watchers *all, struct watcher *w)
{
    if (w->next_rev <= all->rev) {
        watcher_make_behind(all, w, true);
    } else if (watcher_make_current(all, w)) {
        watcher_fail(all, w, QE_NOMEM, 0);
        return false;
    }
    return true;
}

/* The watcher has its new state before its owner hears of the events, and may stop it. */
static void respond(struct watchers *all, struct watcher *w, int64_t covered)
{
    const int64_t rev = w->one_revision ? all->reading.last_rev : covered;
    struct buf events = {0};

    buf_move(&events, &all->reading.events.bytes);
    w->next_rev = covered + 1;
    w->waits_since = all->n_rounds;
    if (leave_round(all, w) && events.len) {
        if (events.len > LONG_EVENTS && w->hooks->long_events)
            w->hooks->long_events(w, rev, &events);
        else
            w->hooks->events(w, rev, bytes_in(&events));
    }
    buf_fini(&events);
}

/* The response has only been measured. It is not too large, so it is read once more. */
static void begin_again(struct watchers *all)
{
    buf_clear(&all->reading.events.bytes);
    all->reading.events.measured = 0;
    all->reading.position = 0;
    all->reading.is_measured = true;
}

static void serve_first(struct turn *t, const struct store_kv_span *span)
{
    struct watchers *all = t->all;
    struct watcher *w = t->w = all->round.watchers;
    int err;

    if (!span_has_events(span, w->next_rev))
        watcher_fail(all, w, QE_COMPACTED, span->floor);
    else if (!w->interest || w->next_rev > all->round.last_rev)
        leave_round(all, w);
    else if (!all->reading.position && !w->hooks->has_room(w))
        watcher_make_behind(all, w, false);
    else if ((err = read_runs(t)) == QE_AGAIN)
        watcher_hold(all, w, all->reading.last_rev);
    else if (err || (t->covered && (err = check_regrants(t)) != 0))
        watcher_fail(all, w, err, all->reading.last_rev + 1);
    else if (t->covered && all->reading.events.measured)
        begin_again(all);
    else if (t->covered)
        respond(all, w, t->covered);
}

void behind_serve(struct watchers *all, const struct store_kv_span *span)
{
    struct turn t = {.all = all, .rows_left = ROWS_A_TURN};

    while ((all->behind || all->round.watchers) && t.rows_left > 0) {
        const int err = round_prepare(all, span, &t.rows_left);

        if (err == QE_AGAIN)
            break;
        while (err && all->round.watchers)
            watcher_fail(all, all->round.watchers, err, 0);
        for (; all->round.watchers && t.rows_left > 0; t.rows_left -= 2)
            serve_first(&t, span);
    }
    if (!all->round.watchers)
        round_end(&all->round);
}
