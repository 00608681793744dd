/* One pass of the log for all watchers that are behind.
 *
 * A round takes the whole queue. It scans a window of the log, and notes for each range where its
 * events are. Then behind.c reads only those places for each watcher. So the work grows with the
 * log and with what is sent, and not with the log times the watchers.
 *
 * Every other window begins at the watcher that is farthest behind, which gathers the others as it
 * comes along. The windows between them begin at the one that has waited longest. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "fs/etcd/keys/watchers_parts.h"

enum {
    WINDOW_MIN = 8 * LOOP_ROWS, /* events */
    WINDOW_A_WATCHER = 8,       /* so many more, since each round has work for each watcher */
    RUNS_MAX = 1000000,         /* beyond it, runs get longer and take in events of others */
    GAP_MAX = 4,                /* so many events are passed as quickly as a new run is found */
    ROWS_TO_ENLIST = 2,
};

struct log_scan {
    struct watchers *all;
    int64_t rows_left;
    bool is_paused;
    int err;
};

static void begin(struct watchers *all)
{
    struct round *round = &all->round;
    const bool takes_oldest = all->n_rounds++ % 2 == 0;
    const struct watcher *chosen = all->behind, *w;

    assert(chosen);
    DL_FOREACH(all->behind, w) {
        if (takes_oldest ? w->next_rev < chosen->next_rev : w->waits_since < chosen->waits_since)
            chosen = w;
        round->n_to_enlist++;
    }
    round->first_rev = chosen->next_rev <= all->rev ? chosen->next_rev : all->rev + 1;
    round->last_rev = round->first_rev - 1;
    round->position = store_kv_position(round->first_rev);
    round->allowance = WINDOW_MIN + WINDOW_A_WATCHER * (int64_t)round->n_to_enlist;
}

/* A watcher from before the window gets no interest, and nothing in this round. */
static void enlist(struct watchers *all, struct watcher *w)
{
    struct round *round = &all->round;
    const bool is_served = w->next_rev >= round->first_rev;

    DL_DELETE(all->behind, w);
    DL_APPEND(round->watchers, w);
    w->state = WATCHER_IN_ROUND;
    w->interest = is_served ? interests_get(&round->interests, &w->range) : NULL;
    if (is_served && !w->interest)
        watcher_fail(all, w, QE_NOMEM, 0);
}

static void note_event(void *data, struct interest *interest)
{
    struct log_scan *scan = data;
    struct round *round = &scan->all->round;
    const bool goes_on = interest->n_runs && (round->n_events - interest->last_event <= GAP_MAX ||
                                              round->n_runs >= RUNS_MAX);

    interest->last_event = round->n_events;
    if (goes_on) {
        interest->runs[interest->n_runs - 1].last = round->position;
    } else if (ARRAY_RESERVE(interest->runs, interest->cap_runs, interest->n_runs + 1)) {
        scan->err = QE_NOMEM;
    } else {
        interest->runs[interest->n_runs++] = (struct run){round->position, round->position};
        round->n_runs++;
    }
}

static int scan_event(void *data, const struct store_kv_event *e)
{
    struct log_scan *scan = data;
    struct round *round = &scan->all->round;
    size_t n_found;

    if (e->now.mod_rev > scan->all->rev)
        return STORE_KV_STOP;
    if (e->now.mod_rev != round->event_rev &&
        round->n_events + (int64_t)round->n_runs >= round->allowance) {
        round->last_rev = e->now.mod_rev - 1;
        round->is_closed = true;
        return STORE_KV_STOP;
    }
    round->position = e->position;
    scan->is_paused = scan->rows_left <= 0;
    if (scan->is_paused)
        return STORE_KV_STOP;
    round->event_rev = e->now.mod_rev;
    round->n_events++;
    n_found = interests_find(&round->interests, e->now.key, note_event, scan);
    scan->rows_left -= 1 + (int64_t)(n_found / FINDS_A_ROW);
    return scan->err;
}

/* The window follows the current watchers while its allowance lasts. So a watcher can become
 * current although the cluster writes all the time. */
static int scan_log(struct watchers *all, int64_t *rows_left)
{
    struct round *round = &all->round;
    struct log_scan scan = {.all = all, .rows_left = *rows_left};
    int err;

    if (round->is_closed || round->last_rev >= all->rev)
        return 0;
    err = store_kv_events(all->server->reader, round->position, scan_event, &scan);
    *rows_left = scan.rows_left;
    if (err || scan.is_paused)
        return err ? err : QE_AGAIN;
    if (!round->is_closed) {
        round->last_rev = all->rev;
        round->position = store_kv_position(all->rev + 1);
    }
    return 0;
}

static struct store_bytes copy_to(uint8_t **to, struct store_bytes bytes)
{
    const struct store_bytes copy = {*to, bytes.len};

    if (bytes.len)
        memcpy(*to, bytes.data, bytes.len);
    *to += bytes.len;
    return copy;
}

static int note_regrant(void *data, const struct store_kv_regrant *found)
{
    struct round *round = data;
    struct regrant *copy =
        malloc(sizeof *copy + found->range.key.len + found->range.end.len + found->lowest_key.len);
    uint8_t *to;

    if (!copy)
        return QE_NOMEM;
    to = copy->bytes;
    copy->is = *found;
    copy->is.range.key = copy_to(&to, found->range.key);
    copy->is.range.end = copy_to(&to, found->range.end);
    copy->is.lowest_key = copy_to(&to, found->lowest_key);
    LL_PREPEND(round->regrants, copy);
    return 0;
}

static int find_regrants(struct watchers *all, const struct store_kv_span *span, int64_t *rows_left)
{
    struct round *round = &all->round;
    const int64_t first =
        store_kv_position(round->first_rev > span->kept ? round->first_rev : span->kept + 1);

    if (round->regrants_position < first)
        round->regrants_position = first;
    return store_kv_regrants(all->server->reader, &round->regrants_position, round->last_rev,
                             rows_left, note_regrant, round);
}

int round_prepare(struct watchers *all, const struct store_kv_span *span, int64_t *rows_left)
{
    struct round *round = &all->round;
    int err;

    if (!round->watchers) {
        round_end(round);
        begin(all);
    }
    for (; round->n_to_enlist && all->behind; round->n_to_enlist--) {
        if (*rows_left <= 0)
            return QE_AGAIN;
        *rows_left -= ROWS_TO_ENLIST;
        enlist(all, all->behind);
    }
    round->n_to_enlist = 0;
    err = scan_log(all, rows_left);
    return err || !all->n_restricted ? err : find_regrants(all, span, rows_left);
}

void round_end(struct round *round)
{
    struct regrant *regrant, *next;

    assert(!round->watchers);
    LL_FOREACH_SAFE(round->regrants, regrant, next)
        free(regrant);
    interests_clear(&round->interests);
    *round = (struct round){0};
}
