/* Hands new events to the current watchers, one revision at a time.
 *
 * First the keys of a revision are read, and the interests that they touch are noted. Then each
 * watcher of those gets its response. An event is encoded once, however many get it. A revision
 * that is too large for this makes its watchers fall behind, so that they read it one after the
 * other. */
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "fs/etcd/keys/watchers_parts.h"

enum {
    ENCODED_MAX = 8 << 20,  /* bytes of the events of one revision */
    OVERLAPS_MAX = 1000000, /* of one revision; beyond it all watchers fall behind */
};

struct held_event {
    struct store_kv_event event; /* its keys point nowhere */
    size_t key_at;               /* in `keys` */
    struct {
        size_t at, len; /* in `encoded`; len 0: not yet */
    } encoding[2];      /* without the old value, and with it */
};

struct tail {
    struct watchers *all;
    struct store_reader *reader;
    int64_t rows_left; /* of this turn */
    bool at_end;       /* of the log */
    /* The revision that is being read. */
    int64_t rev;
    struct interest *touched; /* a list */
    bool too_large;
    size_t n_overlaps;         /* how often an event has touched one more interest than its first */
    struct held_event *events; /* owned */
    size_t n_events, cap_events;
    struct buf keys;
    struct encoder encoded, response;
};

/* ---- Sending ---- */

static struct store_kv_event event_of(const struct tail *t, const struct held_event *held)
{
    struct store_kv_event event = held->event;

    event.now.key.data = event.was.key.data = t->keys.data + held->key_at;
    return event;
}

static void add_to_response(struct tail *t, struct held_event *held, bool with_old)
{
    size_t *at = &held->encoding[with_old].at, *len = &held->encoding[with_old].len;

    if (*len == 0) {
        const struct store_kv_event event = event_of(t, held);

        *at = t->encoded.bytes.len;
        encode_event(&t->encoded, &event, with_old, t->reader);
        *len = t->encoded.bytes.len - *at;
    }
    if (t->encoded.err || t->encoded.bytes.len > ENCODED_MAX)
        t->too_large = true;
    else
        encode_raw(&t->response, (struct store_bytes){t->encoded.bytes.data + *at, *len});
}

static void add_own_event(struct tail *t, const struct store_kv_event *event, bool with_old)
{
    encode_event(&t->response, event, with_old, t->reader);
    t->too_large = t->response.bytes.len > ENCODED_MAX;
}

static bool same_user(const struct store_user *a, const struct store_user *b)
{
    return a->uid == b->uid && a->gid == b->gid && a->n_groups == b->n_groups &&
           (!a->n_groups || !memcmp(a->groups, b->groups, a->n_groups * sizeof *a->groups));
}

/* Whether the next watcher of the same interest gets the same response. */
static bool is_alike(const struct watcher *a, const struct watcher *b, int64_t rev)
{
    return a->next_rev <= rev && b->next_rev <= rev && a->no_puts == b->no_puts &&
           a->no_deletes == b->no_deletes && a->with_old == b->with_old &&
           same_user(&a->user, &b->user);
}

static int make_response(struct tail *t, const struct watcher *w)
{
    int err = 0;

    buf_clear(&t->response.bytes);
    for (size_t i = 0; !err && !t->too_large && i < t->n_events; i++) {
        struct held_event *held = &t->events[i];
        struct store_kv_event event = event_of(t, held);

        err = watcher_sees(t->all, w, &event);
        if (err == QE_NOENT)
            err = 0;
        else if (!err && event.now.seq == held->event.now.seq)
            add_to_response(t, held, w->with_old && event.was.seq);
        else if (!err) /* to this user it is a deletion */
            add_own_event(t, &event, w->with_old);
    }
    return err ? err : t->response.err;
}

static void serve_interest(struct tail *t, struct interest *interest)
{
    struct watcher *w, *next;
    bool made = false;
    int err = 0;

    DL_FOREACH_SAFE(interest->watchers, w, next) {
        if (!made)
            err = make_response(t, w);
        made = next && is_alike(w, next, t->rev);
        if (err)
            watcher_fail(t->all, w, err, t->rev + 1);
        else if (t->too_large || (t->response.bytes.len && !w->hooks->has_room(w)))
            watcher_make_behind(t->all, w, true);
        else if (t->response.bytes.len)
            w->hooks->events(w, t->rev, bytes_in(&t->response.bytes));
        t->rows_left--;
    }
}

/* With `whole` the revision has been read to its end. Else it is forgotten. */
static void end_revision(struct tail *t, bool whole)
{
    while (t->touched) {
        struct interest *interest = t->touched;

        t->touched = interest->next_touched;
        if (whole)
            serve_interest(t, interest);
        interest->touched = false;
        interest_release(t->all, interest);
    }
    if (whole && t->rev)
        t->all->rev = t->rev;
    t->too_large = false;
    t->n_overlaps = 0;
    t->n_events = 0;
    buf_clear(&t->keys);
    buf_clear(&t->encoded.bytes);
}

/* ---- Reading ---- */

static void touch(struct tail *t, struct interest *interest)
{
    if (interest->touched)
        return;
    interest->touched = true;
    interest->next_touched = t->touched;
    t->touched = interest;
}

static void touch_range(void *data, struct range_node *node)
{
    touch(data, DOOR_OWNER(node, struct interest, node));
}

/* Returns how many interests have the key. */
static size_t touch_interests(struct tail *t, struct store_bytes key)
{
    struct interest *interest;

    HASH_FIND(hh, t->all->keys, key.data, key.len, interest);
    if (interest)
        touch(t, interest);
    return (interest != NULL) + range_tree_find(t->all->range_tree, key, touch_range, t);
}

static int hold(struct tail *t, const struct store_kv_event *e)
{
    int err = ARRAY_RESERVE(t->events, t->cap_events, t->n_events + 1);

    if (err)
        return err;
    t->events[t->n_events++] = (struct held_event){.event = *e, .key_at = t->keys.len};
    return buf_append(&t->keys, e->now.key.data, e->now.key.len);
}

static int take_event(void *data, const struct store_kv_event *e)
{
    struct tail *t = data;
    size_t n_touched;

    if (e->now.mod_rev != t->rev) {
        end_revision(t, true);
        if (t->rows_left <= 0) {
            t->at_end = false;
            return STORE_KV_STOP;
        }
        t->rev = e->now.mod_rev;
    }
    t->rows_left--;
    n_touched = touch_interests(t, e->now.key);
    if (n_touched == 0)
        return 0;
    t->n_overlaps += n_touched - 1;
    if (t->n_overlaps > OVERLAPS_MAX)
        return QE_2BIG;
    t->too_large = t->too_large || t->n_events == LOOP_ROWS;
    return t->too_large ? 0 : hold(t, e);
}

int tail_read(struct watchers *all, const struct store_kv_span *span)
{
    struct tail t = {
        .all = all, .reader = all->door->reader, .rows_left = 4 * LOOP_ROWS, .at_end = true};
    int err = store_kv_events(t.reader, store_kv_position(all->rev + 1), take_event, &t);

    end_revision(&t, !err);
    if (!err && t.at_end && span->rev > all->rev)
        all->rev = span->rev;
    free(t.events);
    buf_fini(&t.keys);
    buf_fini(&t.encoded.bytes);
    buf_fini(&t.response.bytes);
    return err;
}
