#include "replica/apply/writing.h"

#include <inttypes.h>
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
    LINE_BYTES_MAX = 8 * 21,
};

struct span { /* what one writer has done to a file, in revisions */
    int64_t first;
    int64_t content; /* from here on the file is as the writer has left it */
    int64_t last;    /* the last event of the file */
    int64_t done;    /* the newest one when the writer was done */
    int64_t began_ns;
    struct origin origin;
};

struct open_writer {
    uint64_t ino, session;
    struct span span;
    UT_hash_handle hh;
};

struct past_writers {
    uint64_t ino;
    struct span *spans; /* owned; oldest first */
    size_t n;
    UT_hash_handle hh;
};

/* The last revision at which the end was still to come. */
static int64_t last_waiting(const struct span *s)
{
    return s->last < s->done ? s->done : s->done - 1;
}

/* ---- Writers that have ended. All is under the lock. ---- */

static void drop_past(struct writing *w, struct past_writers *p)
{
    HASH_DEL(w->past, p);
    w->n_past -= p->n;
    free(p->spans);
    free(p);
}

static void keep_span(struct writing *w, uint64_t ino, const struct span *span)
{
    struct past_writers *p = calloc(1, sizeof *p), *old;

    HASH_FIND(hh, w->past, &ino, sizeof ino, old);
    if (!p)
        return;
    p->ino = ino;
    p->n = !old ? 1 : old->n < PAST_OF_FILE_MAX ? old->n + 1 : old->n;
    p->spans = calloc(p->n, sizeof *p->spans);
    if (p->spans && old) {
        memcpy(p->spans, old->spans + old->n - (p->n - 1), (p->n - 1) * sizeof *p->spans);
        drop_past(w, old);
    }
    if (p->spans)
        HASH_ADD(hh, w->past, ino, sizeof ino, p);
    if (!p->hh.tbl) {
        free(p->spans);
        free(p);
        return;
    }
    p->spans[p->n - 1] = *span;
    for (w->n_past += p->n; w->past && w->n_past > PAST_MAX;)
        drop_past(w, w->past);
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
        late_ends_await(w->late, w->fresh->ino, w->fresh->span.first);
    w->fresh = NULL;
}

/* NULL: there is no room. */
static struct open_writer *add_open(struct writing *w, uint64_t ino, int64_t first)
{
    struct open_writer *o = HASH_COUNT(w->open) < OPEN_MAX ? calloc(1, sizeof *o) : NULL;

    if (!o)
        return NULL;
    *o = (struct open_writer){.ino = ino, .span = {first, .began_ns = clock_boottime_ns()}};
    HASH_ADD(hh, w->open, ino, sizeof ino, o);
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
        late_ends_settle(w->late, o->ino, until);
    HASH_DEL(w->open, o);
    free(o);
}

static void end_open(struct writing *w, struct open_writer *o, int64_t rev)
{
    o->span.done = rev;
    if (o->span.first < rev)
        keep_span(w, o->ino, &o->span);
    drop_open(w, o, o->span.content < rev ? last_waiting(&o->span) : 0);
}

static void end_session(struct writing *w, uint64_t session, int64_t rev)
{
    for (struct open_writer *o = w->open, *next; o; o = next) {
        next = o->hh.next;
        if (o->session == session)
            end_open(w, o, rev);
    }
}

static void note_origin(struct span *s, const struct store_change *c)
{
    if (c->made != STORE_MADE_NOTHING)
        s->origin = (struct origin){ORIGIN_NONE, 0};
    else if (c->grown_from < 0 && s->origin.kind == ORIGIN_PREFIX)
        s->origin = (struct origin){};
    else if (c->grown_from >= 0 && !s->content)
        s->origin = (struct origin){ORIGIN_PREFIX, (uint64_t)c->grown_from};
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
        o = add_open(w, c->ino, c->rev);
    if (!o)
        return;
    if (goes_on)
        note_origin(&o->span, c);
    if (c->op != STORE_WRITER_DONE)
        o->span.last = c->rev;
    if (c->op == STORE_EV_PUT || c->op == STORE_EV_DELETE)
        o->span.content = c->rev;
    if (goes_on)
        o->session = c->session;
    else if (c->op == STORE_EV_PUT || c->op == STORE_EV_DELETE || c->op == STORE_EV_RENAME ||
             c->op == STORE_WRITER_DONE)
        end_open(w, o, c->rev);
}

void writing_follow(struct writing *w, const struct store_change *changes, size_t n)
{
    pthread_mutex_lock(&w->lock);
    for (size_t i = 0; i < n; i++)
        follow(w, &changes[i]);
    pthread_mutex_unlock(&w->lock);
}

/* ---- Questions ---- */

static struct replica_version unfinished_version(const struct span *s)
{
    return (struct replica_version){.unfinished_ns = s->began_ns, .origin = s->origin};
}

static struct replica_version past_version(const struct writing *w, uint64_t ino, int64_t rev)
{
    const struct past_writers *p;

    HASH_FIND(hh, w->past, &ino, sizeof ino, p);
    for (size_t i = p ? p->n : 0; i-- > 0;) {
        const struct span *s = &p->spans[i];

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
    version = o && rev >= o->span.first ? unfinished_version(&o->span) : past_version(w, ino, rev);
    pthread_mutex_unlock(&w->lock);
    return version;
}

/* ---- Life ---- */

void writing_init(struct writing *w)
{
    *w = (struct writing){0};
    pthread_mutex_init(&w->lock, NULL);
}

void writing_forget(struct writing *w)
{
    pthread_mutex_lock(&w->lock);
    while (w->open)
        drop_open(w, w->open, w->rev);
    while (w->past)
        drop_past(w, w->past);
    pthread_mutex_unlock(&w->lock);
}

void writing_fini(struct writing *w)
{
    late_ends_close(w->late); /* first, since the data directory has been given up */
    w->late = NULL;
    writing_forget(w);
    pthread_mutex_destroy(&w->lock);
}

/* A line has the position, the inode, the session, three revisions of the span, and the origin. */
void writing_save(struct writing *w, const char *dir, uint64_t applied)
{
    struct buf text = {0}, why = {0};
    int err = 0;

    late_ends_flush(w->late);
    for (const struct open_writer *o = w->open; !err && o; o = o->hh.next)
        err = buf_printf(&text,
                         "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRId64 " %" PRId64 " %" PRId64
                         " %" PRIu32 " %" PRIu64 "\n",
                         applied, o->ino, o->session, o->span.first, o->span.content, o->span.last,
                         o->span.origin.kind, o->span.origin.size);
    if (!err && text.len)
        err = dir_write_file(dir, DIR_WRITERS, text.data, text.len, &why);
    if (err)
        log_warn("replica",
                 "watchers will take the files that are being written for finished: %s; check the "
                 "disk of the data directory",
                 why.len ? buf_cstr(&why) : qfs_strerror(err));
    buf_fini(&why);
    buf_fini(&text);
}

void writing_load(struct writing *w, const char *dir, uint64_t applied, int64_t rev)
{
    struct buf text = {0};
    const int err = dir_read_file(dir, DIR_WRITERS, (size_t)OPEN_MAX * LINE_BYTES_MAX, &text);
    char *p = !err && *buf_cstr(&text) ? (char *)text.data : NULL;

    pthread_mutex_lock(&w->lock);
    invariant(!w->late && !w->open);
    w->late = late_ends_open(dir, rev);
    w->rev = rev;
    while (p && strtoull(p, &p, 10) == applied && *p == ' ') {
        const uint64_t ino = strtoull(p, &p, 10), session = strtoull(p, &p, 10);
        const int64_t first = strtoll(p, &p, 10);
        struct open_writer *o = find_open(w, ino) ? NULL : add_open(w, ino, first);

        if (!o)
            break;
        o->session = session;
        o->span.content = strtoll(p, &p, 10);
        o->span.last = strtoll(p, &p, 10);
        o->span.origin.kind = (uint32_t)strtoul(p, &p, 10);
        o->span.origin.size = strtoull(p, &p, 10);
    }
    note_passed(w);
    pthread_mutex_unlock(&w->lock);
    if (err != QE_NOENT)
        dir_remove_file(dir, DIR_WRITERS);
    buf_fini(&text);
}
