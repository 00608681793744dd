#include "replica/client/life_news.h"

#include <stdlib.h>
#include <string.h>

#include "replica/member.h"

/* ---- The store thread ---- */

static int feed_add(struct life_news *f, const struct store_life_event *e, size_t n)
{
    if (ARRAY_RESERVE(f->list, f->cap, f->n + n))
        return QE_NOMEM;
    memcpy(f->list + f->n, e, n * sizeof *e);
    f->n += n;
    return 0;
}

void life_news_feed(struct replica *r, const struct store_life_event *e, size_t n)
{
    struct life_news *f = &r->life_news;
    int err;

    pthread_mutex_lock(&f->lock);
    err = feed_add(f, e, n);
    pthread_mutex_unlock(&f->lock);
    if (err)
        member_fail(r, "out of memory: the daemon can no longer keep track of leases; start it "
                       "again with more memory");
    loop_wake(r);
}

struct loading { /* all lives of a database */
    struct life_news *feed;
    int err;
};

static bool load_lease(void *data, const struct store_lease *l)
{
    struct loading *in = data;
    struct store_life_event e = {
        .kind = STORE_LIFE_LEASE, .id = l->id, .ttl_ns = l->ttl_ns, .left_ns = l->left_ns};

    in->err = feed_add(in->feed, &e, 1);
    return !in->err;
}

static bool load_session(void *data, uint64_t id, uint32_t member)
{
    struct loading *in = data;
    struct store_life_event e = {.kind = STORE_LIFE_SESSION, .id = id, .member = member};

    in->err = feed_add(in->feed, &e, 1);
    return !in->err;
}

static int load(struct life_news *f, struct store_reader *reader)
{
    struct loading in = {.feed = f};
    int err = store_read_begin(reader, NULL);

    if (err)
        return err;
    err = store_leases(reader, "", load_lease, &in);
    if (!err)
        err = store_sessions(reader, load_session, &in);
    store_read_end(reader);
    return err ? err : in.err;
}

void life_news_feed_anew(struct replica *r, struct store_reader *reader)
{
    struct life_news *f = &r->life_news, all = {0}, old;
    int err = load(&all, reader);

    pthread_mutex_lock(&f->lock);
    old = *f;
    f->list = all.list;
    f->n = all.n;
    f->cap = all.cap;
    f->anew = true;
    pthread_mutex_unlock(&f->lock);
    free(old.list);
    if (err)
        member_fail(r, "cannot read the leases of the database that was fetched: %s",
                    qfs_strerror(err));
    loop_wake(r);
}

/* ---- The loop ---- */

/* The two arrays change places, so that nothing is allocated in the long run. */
static size_t feed_take(struct life_news *f, bool *anew)
{
    struct store_life_event *list;
    size_t n, cap;

    pthread_mutex_lock(&f->lock);
    list = f->list;
    cap = f->cap;
    n = f->n;
    *anew = f->anew;
    f->list = f->out;
    f->cap = f->out_cap;
    f->n = 0;
    f->anew = false;
    pthread_mutex_unlock(&f->lock);
    f->out = list;
    f->out_cap = cap;
    return n;
}

/* All entries up to the index that is looked at first have told what they did by then. */
void life_news_take(struct replica *r, int64_t now_ns)
{
    uint64_t applied = atomic_load(&r->applier.applied);
    struct store_glance glance;
    bool anew;
    size_t n = feed_take(&r->life_news, &anew);
    int err = 0;

    store_glance(r->store, &glance);
    if (glance.session_ttl_ns != r->lessor.session_ttl_ns)
        lessor_set_session_ttl(&r->lessor, glance.session_ttl_ns, now_ns);
    if (anew)
        lessor_forget(&r->lessor);
    for (size_t i = 0; i < n && !err; i++) {
        err = lessor_take(&r->lessor, &r->life_news.out[i], now_ns);
        keepalive_news(r, &r->life_news.out[i]);
    }
    if (err)
        member_fail(r, "out of memory: the daemon can no longer keep track of leases; start it "
                       "again with more memory");
    r->life_news.seen = applied;
}

int life_news_open(struct replica *r)
{
    struct store_reader *reader;
    int err = store_reader_open(r->store, &reader);

    if (err)
        return err;
    err = load(&r->life_news, reader);
    store_reader_close(reader);
    return err;
}

void life_news_fini(struct replica *r)
{
    lessor_fini(&r->lessor);
    free(r->life_news.list);
    free(r->life_news.out);
    pthread_mutex_destroy(&r->life_news.lock);
}
