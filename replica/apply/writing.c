#include "replica/apply/writing.h"

#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "replica/apply/late_ends.h"
#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/log.h"

enum {
    OPEN_MAX = 100000, /* further files count as finished */
    PAST_MAX = 16384,
    PAST_OF_FILE_MAX = 64,
};

struct open_writer {
    struct store_writing row;
    UT_hash_handle hh;
};

struct past_writers {
    uint64_t ino;
    struct store_writing *rows; /* owned; oldest first */
    size_t n;
    UT_hash_handle hh;
};

struct row_edit {
    struct store_writing row;
    bool removes;
};

/* The last revision at which the end was still to come. */
static int64_t last_waiting(const struct store_writing *s)
{
    return s->last < s->done ? s->done : s->done - 1;
}

/* ---- What the store has to be told ---- */

static void add_edit(struct writing *w, const struct store_writing *row, bool removes)
{
    const struct row_edit edit = {*row, removes};

    if (w->is_stored && buf_append(&w->edits, &edit, sizeof edit))
        w->lacks_edits = true;
}

static void put_row(struct writing *w, const struct store_writing *row)
{
    add_edit(w, row, false);
}

static void remove_row(struct writing *w, const struct store_writing *row)
{
    add_edit(w, row, true);
}

static void put_all_rows(struct writing *w)
{
    for (const struct past_writers *p = w->past; p; p = p->hh.next)
        for (size_t i = 0; i < p->n; i++)
            put_row(w, &p->rows[i]);
    for (const struct open_writer *o = w->open; o; o = o->hh.next)
        put_row(w, &o->row);
}

static int write_edits(const struct writing *w, struct store *s)
{
    const struct row_edit *edits = (const struct row_edit *)w->edits.data;
    int err = w->lacks_edits ? QE_NOMEM : 0;

    for (size_t i = 0; !err && i < w->edits.len / sizeof *edits; i++)
        err = (edits[i].removes ? store_writing_remove : store_writing_put)(s, &edits[i].row);
    return err;
}

/* ---- Writers that have ended. All is under the lock. ---- */

static void drop_past(struct writing *w, struct past_writers *p)
{
    HASH_DEL(w->past, p);
    w->n_past -= p->n;
    free(p->rows);
    free(p);
}

/* False: there is no memory. */
static bool add_past(struct writing *w, const struct store_writing *row)
{
    struct past_writers *p = calloc(1, sizeof *p), *old;

    HASH_FIND(hh, w->past, &row->ino, sizeof row->ino, old);
    if (!p)
        return false;
    p->ino = row->ino;
    p->n = !old ? 1 : old->n < PAST_OF_FILE_MAX ? old->n + 1 : old->n;
    p->rows = calloc(p->n, sizeof *p->rows);
    if (p->rows && old) {
        if (old->n == p->n)
            remove_row(w, old->rows);
        memcpy(p->rows, old->rows + old->n - (p->n - 1), (p->n - 1) * sizeof *p->rows);
        drop_past(w, old);
    }
    if (p->rows)
        HASH_ADD(hh, w->past, ino, sizeof p->ino, p);
    if (!p->hh.tbl) {
        free(p->rows);
        free(p);
        return false;
    }
    p->rows[p->n - 1] = *row;
    for (w->n_past += p->n; w->past && w->n_past > PAST_MAX; drop_past(w, w->past))
        for (size_t i = 0; i < w->past->n; i++)
            remove_row(w, &w->past->rows[i]);
    return true;
}

/* ---- Writers that go on. Likewise. ---- */

static struct open_writer *find_open(const struct writing *w, uint64_t ino)
{
    struct open_writer *o;

    HASH_FIND(hh, w->open, &ino, sizeof ino, o);
    return o;
}

/* Most writers end before any other file changes, and then no watcher can have passed them. */
static void note_passed(struct writing *w)
{
    if (w->fresh)
        late_ends_await(w->late, w->fresh->row.ino, w->fresh->row.first);
    w->fresh = NULL;
}

/* NULL: there is no room. */
static struct open_writer *add_open(struct writing *w, const struct store_writing *row)
{
    struct open_writer *o = HASH_COUNT(w->open) < OPEN_MAX ? calloc(1, sizeof *o) : NULL;

    if (!o)
        return NULL;
    o->row = *row;
    HASH_ADD(hh, w->open, row.ino, sizeof row->ino, o);
    if (!o->hh.tbl) {
        free(o);
        return NULL;
    }
    note_passed(w);
    w->fresh = o;
    return o;
}

/* `until` is as for late_ends_settle. */
static void drop_open(struct writing *w, struct open_writer *o, int64_t until)
{
    invariant(w->open);
    if (o == w->fresh)
        w->fresh = NULL;
    else
        late_ends_settle(w->late, o->row.ino, until);
    HASH_DEL(w->open, o);
    free(o);
}

static void end_open(struct writing *w, struct open_writer *o, int64_t rev)
{
    o->row.done = rev;
    if (o->row.first < rev && add_past(w, &o->row))
        put_row(w, &o->row);
    else
        remove_row(w, &o->row);
    drop_open(w, o, o->row.content < rev ? last_waiting(&o->row) : 0);
}

static void end_session(struct writing *w, uint64_t session, int64_t rev)
{
    for (struct open_writer *o = w->open, *next; o; o = next) {
        next = o->hh.next;
        if (o->row.session == session)
            end_open(w, o, rev);
    }
}

static void note_origin(struct store_writing *row, const struct store_change *c)
{
    if (c->made != STORE_MADE_NOTHING) {
        row->origin_kind = ORIGIN_NONE;
        row->origin_size = 0;
    } else if (c->grown_from < 0 && row->origin_kind == ORIGIN_PREFIX) {
        row->origin_kind = ORIGIN_UNKNOWN;
        row->origin_size = 0;
    } else if (c->grown_from >= 0 && !row->content) {
        row->origin_kind = ORIGIN_PREFIX;
        row->origin_size = (uint64_t)c->grown_from;
    }
}

static void follow(struct writing *w, const struct store_change *c)
{
    const bool goes_on = c->op == STORE_EV_PUT && c->is_unfinished;
    struct open_writer *o = find_open(w, c->ino);

    w->rev = c->rev;
    if (c->op != STORE_WRITER_DONE && o != w->fresh)
        note_passed(w);
    if (c->op == STORE_WRITER_DONE && !c->ino)
        end_session(w, c->session, c->rev);
    if (!o && goes_on)
        o = add_open(
            w, &(struct store_writing){c->ino, .first = c->rev, .began_ns = clock_boottime_ns()});
    if (!o)
        return;
    if (goes_on)
        note_origin(&o->row, c);
    if (c->op != STORE_WRITER_DONE)
        o->row.last = c->rev;
    if (c->op == STORE_EV_PUT || c->op == STORE_EV_DELETE)
        o->row.content = c->rev;
    if (goes_on)
        o->row.session = c->session;
    if (!goes_on && (c->op == STORE_EV_PUT || c->op == STORE_EV_DELETE ||
                     c->op == STORE_EV_RENAME || c->op == STORE_WRITER_DONE))
        end_open(w, o, c->rev);
    else
        put_row(w, &o->row);
}

/* A transaction that fails is repeated with the same entries. Then only the store is behind. */
int writing_follow(struct writing *w, struct store *s, const struct store_change *changes, size_t n)
{
    struct store_position position;

    store_position(s, &position);
    if (position.applied == w->followed)
        return write_edits(w, s);
    w->followed = position.applied;
    buf_clear(&w->edits);
    if (!w->is_stored && store_keeps_writing(s)) {
        w->is_stored = true;
        put_all_rows(w);
    }
    pthread_mutex_lock(&w->lock);
    for (size_t i = 0; i < n; i++)
        follow(w, &changes[i]);
    pthread_mutex_unlock(&w->lock);
    return write_edits(w, s);
}

/* ---- Questions ---- */

static struct replica_version unfinished_version(const struct store_writing *s)
{
    return (struct replica_version){.unfinished_ns = s->began_ns,
                                    .session = s->session,
                                    .origin = {s->origin_kind, s->origin_size}};
}

static struct replica_version past_version(const struct writing *w, uint64_t ino, int64_t rev)
{
    const struct past_writers *p;

    HASH_FIND(hh, w->past, &ino, sizeof ino, p);
    for (size_t i = p ? p->n : 0; i-- > 0;) {
        const struct store_writing *s = &p->rows[i];

        if (rev >= s->first && rev < s->content)
            return unfinished_version(s);
        if (rev >= s->first)
            return (struct replica_version){.was_finished_later = rev <= last_waiting(s)};
    }
    return (struct replica_version){.was_finished_later = late_ends_have(w->late, ino, rev)};
}

struct replica_version replica_version_of(struct replica *r, uint64_t ino, int64_t rev)
{
    struct writing *w = &r->applier.writing;
    struct replica_version version;
    const struct open_writer *o;

    pthread_mutex_lock(&w->lock);
    o = find_open(w, ino);
    version = o && rev >= o->row.first ? unfinished_version(&o->row) : past_version(w, ino, rev);
    pthread_mutex_unlock(&w->lock);
    return version;
}

void replica_open_writers(struct replica *r, void (*cb)(void *data, const struct store_writing *w),
                          void *data)
{
    struct writing *w = &r->applier.writing;

    pthread_mutex_lock(&w->lock);
    for (const struct open_writer *o = w->open; o; o = o->hh.next)
        cb(data, &o->row);
    pthread_mutex_unlock(&w->lock);
}

/* ---- Life ---- */

void writing_init(struct writing *w)
{
    *w = (struct writing){0};
    pthread_mutex_init(&w->lock, NULL);
}

static void forget_all(struct writing *w)
{
    while (w->open)
        drop_open(w, w->open, w->rev);
    while (w->past)
        drop_past(w, w->past);
}

void writing_fini(struct writing *w)
{
    late_ends_close(w->late); /* first, since the data directory has been given up */
    w->late = NULL;
    forget_all(w);
    buf_fini(&w->edits);
    pthread_mutex_destroy(&w->lock);
}

static int load_row(void *data, const struct store_writing *row)
{
    struct writing *w = data;

    if (row->done)
        return add_past(w, row) ? 0 : QE_NOMEM;
    return find_open(w, row->ino) || add_open(w, row) ? 0 : QE_NOMEM;
}

static int load_rows(struct writing *w, struct store *s)
{
    int err;

    store_state(s, &w->rev, &(uint64_t){0});
    w->followed = 0;
    w->is_stored = store_keeps_writing(s);
    err = store_writings(s, load_row, w);
    note_passed(w);
    return err;
}

int writing_load(struct writing *w, struct store *s, const char *dir, struct buf *why)
{
    int64_t rev;
    int err;

    store_state(s, &rev, &(uint64_t){0});
    pthread_mutex_lock(&w->lock);
    invariant(!w->late && !w->open);
    w->late = late_ends_open(dir, rev);
    err = load_rows(w, s);
    pthread_mutex_unlock(&w->lock);
    if (!err || err == QE_CORRUPT)
        return 0;
    buf_printf(why, "cannot read the database in \"%s\": %s", dir, qfs_strerror(err));
    return err;
}

void writing_flush(struct writing *w)
{
    late_ends_flush(w->late);
}

int writing_switch_store(struct writing *w, struct store *s, struct buf *why)
{
    int err;

    pthread_mutex_lock(&w->lock);
    forget_all(w);
    err = store_switch(s, why);
    if (!err)
        err = load_rows(w, s);
    pthread_mutex_unlock(&w->lock);
    return err;
}
