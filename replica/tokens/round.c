/* A round brings all active tokens and views to the newest revision of the store, in this order.
 * Only then are connections answered. So nothing of a revision is sent by a rule that this revision
 * has ended.
 */
#include "replica/member.h"
#include "replica/tokens/server.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { EVENTS_AT_ONCE = 4096, EVENTS_MAX = 200000 }; /* with more in a round, all views are woken */

static const int64_t WELCOMES_NS = SECOND / 2; /* of one round; each may walk a new view */
static const int64_t BARRIER_NS = 2 * SECOND;
static const int64_t STRANGER_NS = 30 * SECOND; /* for the handshake and the hello */
static const int64_t SILENT_NS = 3600 * SECOND; /* a follower says nothing during its check */

/* ---- Barriers ---- */

static void end_all(struct token_server *ts, const char *cause, int err)
{
    if (ts->n_connections)
        token_server_complain(
            ts,
            "the connections of %zu access tokens are closed, since %s: %s; see quorumfs status",
            ts->n_connections, cause, qfs_strerror(err));
    for (struct connection *conn = ts->connections; conn; conn = conn->next)
        connection_end(ts, conn);
}

/* A member that is cut off would keep its followers on an old state, so they are sent away. */
static void barrier_done(struct token_server_request *req)
{
    struct token_server *ts = req->token_server;

    ts->barriers_passed = ts->barriers_begun;
    ts->wants_round = ts->n_strangers > 0;
    if (req->err)
        end_all(ts, "this member cannot learn the newest state of the cluster", req->err);
}

static void begin_barrier(struct token_server *ts, int64_t now_ns)
{
    const bool is_for_request = ts->wants_barrier;

    if (ts->barriers_passed < ts->barriers_begun ||
        (!is_for_request && now_ns - ts->barrier_ns < BARRIER_NS))
        return;
    ts->wants_barrier = false;
    ts->barrier_ns = now_ns;
    ts->barriers_begun++;
    if (is_for_request ? replica_fresh(ts->r) : replica_fresh_in_background(ts->r))
        ts->barriers_passed++;
    else
        replica_barrier(ts->r, token_server_expect(ts, &ts->barrier, barrier_done));
}

/* The raft loop and the store thread answer a barrier, and both can hang on the disk. */
static bool is_barrier_overdue(const struct token_server *ts, int64_t now_ns)
{
    const int timeout_ms = ts->r->opt.timeout_ms;

    return ts->barriers_passed < ts->barriers_begun && timeout_ms > 0 &&
           now_ns - ts->barrier_ns > timeout_ms * MS + SECOND;
}

static void end_waiting_followers(struct token_server *ts)
{
    for (struct connection *conn = ts->connections; conn; conn = conn->next) {
        if (conn->stage != CONNECTION_SERVED || !conn->ask_until_ns)
            continue;
        connection_refuse(ts, conn, QFP__REFUSAL__CAUSE__OTHER,
                          "it cannot learn the newest state of the cluster");
        conn->ask_until_ns = 0;
    }
}

/* ---- Coming to the newest revision ---- */

struct reading {
    struct token_server *ts;
    int64_t rev;  /* of the last event */
    bool hurries; /* that revision was published with --now */
    size_t n;
};

static bool note_event(void *data, const struct store_event *e)
{
    struct reading *r = data;

    if (e->rev != r->rev)
        r->hurries = e->cause.len && view_is_hurried(r->ts->views.reader, e->rev);
    r->rev = e->rev;
    views_wake(&r->ts->views, e, r->hurries);
    active_tokens_doubt(r->ts, e);
    return ++r->n % EVENTS_AT_ONCE != 0;
}

/* Events behind `rev` are read again in the next round. */
static void read_events(struct token_server *ts, int64_t rev)
{
    struct reading r = {.ts = ts, .rev = ts->rev};
    int err = 0;

    for (size_t before = SIZE_MAX; !err && r.rev < rev && r.n != before;) {
        before = r.n;
        err = r.n > EVENTS_MAX ? QE_2BIG : store_events(ts->views.reader, r.rev, note_event, &r);
    }
    if (!err)
        return;
    views_wake(&ts->views, NULL, false);
    active_tokens_doubt(ts, NULL);
}

static int walk_views(struct token_server *ts, int64_t rev)
{
    int err = 0;

    for (struct view *v = ts->views.all; !err && v; v = v->hh.next) {
        bool differs = false;

        err = v->is_woken && !v->err ? view_walk(&ts->views, v, rev, &differs) : 0;
        if (!err)
            view_look_at_writers(&ts->views, v, rev);
        if (!differs)
            continue;
        pthread_mutex_lock(&ts->lock);
        v->changed_rev = rev;
        pthread_mutex_unlock(&ts->lock);
    }
    return err;
}

static int advance(struct token_server *ts)
{
    struct store_glance g;
    int err = ts->views.reader ? 0 : store_reader_open(ts->r->store, &ts->views.reader);

    store_glance(ts->r->store, &g);
    if (!err && (ts->views.all || ts->tokens) && g.rev > ts->rev)
        read_events(ts, g.rev);
    if (!err)
        err = active_tokens_check(ts, g.rev);
    for (struct connection *conn = ts->connections; conn; conn = conn->next)
        if (conn->token &&
            (conn->token->is_void || active_token_has_expired(ts, conn->secret->until_s)))
            connection_end(ts, conn);
    if (!err)
        err = walk_views(ts, g.rev);
    if (err)
        return err;
    pthread_mutex_lock(&ts->lock);
    ts->rev = g.rev;
    pthread_mutex_unlock(&ts->lock);
    return 0;
}

/* ---- Answering ---- */

static int error_of_views(const struct connection *conn)
{
    for (size_t i = 0; i < conn->n_views; i++)
        if (conn->views[i]->err)
            return conn->views[i]->err;
    return 0;
}

static int64_t timed_welcome(struct token_server *ts, struct connection *conn)
{
    const int64_t began_ns = clock_boottime_ns();

    active_token_welcome(ts, conn);
    return clock_boottime_ns() - began_ns;
}

/* A follower learns of the members when it connects. So those that know older ones have to connect
 * anew, a few at a time, while they only wait. */
static void renew_members(struct token_server *ts)
{
    enum { AT_ONCE = 20 };
    struct buf members = {0};
    const int err = replica_members_line(ts->r, &members);
    const uint64_t sum = err ? 0 : listing_hash(members.data, members.len);
    size_t n = 0;

    for (struct connection *conn = ts->connections; !err && conn && n < AT_ONCE;
         conn = conn->next) {
        if (conn->stage != CONNECTION_SERVED || !conn->ask_until_ns || conn->members_sum == sum)
            continue;
        connection_refuse(ts, conn, QFP__REFUSAL__CAUSE__OTHER,
                          "the members have changed, so this follower connects again");
        conn->ask_until_ns = 0;
        n++;
    }
    buf_fini(&members);
}

/* Followers that have found their way back to the old cluster would miss all that is new. */
static void send_all_away(struct token_server *ts)
{
    for (struct connection *conn = ts->connections; conn; conn = conn->next)
        if (conn->stage == CONNECTION_SERVED)
            connection_end(ts, conn);
}

void token_server_round(struct token_server *ts)
{
    const int64_t now_ns = clock_boottime_ns();
    int64_t welcomes_ns = 0;
    uint64_t passed;
    int err;

    ts->wants_round = false;
    if (ts->n_connections == 0)
        return;
    views_forget(&ts->views, now_ns);
    if (atomic_load(&ts->r->members.has_met_heir))
        send_all_away(ts);
    if (is_barrier_overdue(ts, now_ns)) { /* the other connections hear nothing, and time out */
        end_waiting_followers(ts);
        return;
    }
    begin_barrier(ts, now_ns);
    passed = ts->barriers_passed;
    err = advance(ts);
    ts->is_whole = !err;
    if (err && err != QE_STALE) /* after a compaction the next round does it */
        end_all(ts, "the database cannot be read", err);
    for (struct connection *conn = ts->connections; conn; conn = conn->next) {
        if (now_ns - conn->heard_ns > (conn->stage == CONNECTION_SERVED ? SILENT_NS : STRANGER_NS))
            connection_end(ts, conn);
        else if (conn->stage == CONNECTION_SERVED && error_of_views(conn))
            active_token_refuse(ts, conn, error_of_views(conn));
        else if (conn->stage == CONNECTION_WAITS && conn->hello && conn->barrier <= passed &&
                 ts->is_whole)
            welcomes_ns += welcomes_ns < WELCOMES_NS ? timed_welcome(ts, conn) : 0;
        else if (conn->lock)
            lock_call_look(ts, conn->lock);
        else if (conn->job)
            job_tick(ts, conn, now_ns);
        else if (conn->stage == CONNECTION_SERVED)
            answer_ask(ts, conn, now_ns);
    }
    renew_members(ts);
}
