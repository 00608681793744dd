/* serve: gets a session and the first inode numbers. serve_begin submits the command for the
 * session; its answer asks for numbers; when those have come, the member is ready to write. */
#include "replica/client/serve.h"

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/log.h"

enum { AGAIN_MS = 1000 }; /* between two tries, when the leader has no room */
enum { TAKEN_TRIES = 15, TAKEN_AGAIN_MS = 30000 }; /* the locks of a reader's earlier run have outlived so many: it asks seldom then */

static const struct store_op session_op = {.kind = STORE_OP_SESSION};
static const struct store_command open_session = {.comm = "quorumfs", .ops = &session_op, .n_ops = 1};

void serve_init(struct replica *r)
{
    pthread_mutex_init(&r->serve.lock, NULL);
    cond_init(&r->serve.changed);
}

void serve_fini(struct replica *r)
{
    pthread_cond_destroy(&r->serve.changed);
    pthread_mutex_destroy(&r->serve.lock);
}

void serve_note(struct replica *r, int err)
{
    struct serve *s = &r->serve;
    bool first;

    pthread_mutex_lock(&s->lock);
    first = !s->ready && !err;
    s->ready = s->ready || !err;
    s->err = s->err ? s->err : err; /* numbers can come after the member has failed */
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    if (first)
        loop_wake(r); /* for introduce_step */
}

bool serve_is_ready(struct replica *r)
{
    bool ready;

    pthread_mutex_lock(&r->serve.lock);
    ready = r->serve.ready;
    pthread_mutex_unlock(&r->serve.lock);
    return ready;
}

bool replica_has_fenced(struct replica *r)
{
    return serve_is_ready(r);
}

/* Returns whether that is news. */
static bool note_room(struct serve *s, bool none)
{
    bool news;

    pthread_mutex_lock(&s->lock);
    news = atomic_exchange(&s->no_room, none) != none;
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    return news;
}

/* A refusal of the leader (its disk is full) is no reason to give up, also if it is QE_TIMEDOUT
 * because the command had been sent before; nor is a nonce below the last one, which tells of
 * numbers of starts that were lost. */
static void session_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct replica *r = req->data;
    bool raise = err == QE_STALE && ino != 0; /* 0: the member was removed */
    bool later = err == QE_DISKFULL || err == QE_NOMEM || err == QE_TIMEDOUT || (err == QE_BUSY && r->id.is_reader);
    bool news = note_room(&r->serve, err == QE_DISKFULL);

    (void)rev;
    if (err == QE_BUSY && atomic_fetch_add(&r->serve.taken, 1) == 0)
        log_warn("replica", "writes have to wait: an earlier run of this reader, or a copy of its directory, still holds locks; stop any such copy, and wait for session-ttl to pass");
    if (err == 0) {
        keepalive_session(r, ino, req->priv.submitted_ns);
        ino_want(r);
        return;
    }
    if ((raise && !r->id.is_reader) || err == QE_NOMEM || (err == QE_DISKFULL && news)) /* QE_TIMEDOUT is also what a member hears that stops without a quorum */
        log_warn("replica", "there is no session yet: %s; writes and locks on this machine have to wait for one", qfs_strerror(err));
    if (raise) {
        submit_raise_nonce(r, ino);
        serve_begin(r);
    } else if (later) {
        atomic_store(&r->serve.refused, true);
    } else {
        serve_note(r, err);
    }
}

void serve_tick(struct replica *r, int64_t now_ns)
{
    struct serve *s = &r->serve;
    const int again_ms = atomic_load(&s->taken) > TAKEN_TRIES ? TAKEN_AGAIN_MS : AGAIN_MS;

    if (now_ns - s->asked_ns < again_ms * INT64_C(1000000))
        return;
    if (atomic_exchange(&s->refused, false)) {
        s->asked_ns = now_ns;
        serve_begin(r);
    } else if (atomic_load(&r->keepalive.resumed) && !serve_is_ready(r)) { /* locks wait for replica_has_fenced */
        s->asked_ns = now_ns;
        ino_want(r);
    }
}

void serve_begin(struct replica *r)
{
    r->serve.request.data = r;
    r->serve.request.cb = session_cb;
    submit_internal(r, &r->serve.request, &open_session);
}

void serve_on_demand(struct replica *r, bool locks)
{
    if (locks && !atomic_exchange(&r->keepalive.locks, true))
        loop_wake(r);
    if (!atomic_exchange(&r->serve.begun, true))
        serve_begin(r);
}

/* Any thread. */
static void nudged_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    (void)err, (void)rev, (void)ino; /* the caller asks again while it needs one */
    atomic_store(&((struct replica *)req->data)->serve.nudging, false);
}

void serve_nudge(struct replica *r)
{
    const struct store_op op = {.kind = STORE_OP_RESERVE};
    const struct store_command cmd = {.comm = "quorumfs", .ops = &op, .n_ops = 1};

    if (!submit_in_session(r) || atomic_load(&r->stopping) || atomic_exchange(&r->serve.nudging, true))
        return;
    r->serve.nudge = (struct replica_request){.data = r, .cb = nudged_cb};
    submit_internal(r, &r->serve.nudge, &cmd);
}

void serve_introduced(struct replica *r)
{
    pthread_mutex_lock(&r->serve.lock);
    r->serve.introduced = true;
    pthread_cond_broadcast(&r->serve.changed);
    pthread_mutex_unlock(&r->serve.lock);
}

int serve_wait(struct replica *r, int64_t until_ns)
{
    struct serve *s = &r->serve;
    int err;

    pthread_mutex_lock(&s->lock);
    while (!s->introduced && !s->err && !atomic_load(&s->no_room)) {
        if (!cond_wait_until(&s->changed, &s->lock, until_ns))
            break;
    }
    err = s->ready ? 0 : s->err ? s->err : atomic_load(&s->no_room) ? QE_DISKFULL : QE_TIMEDOUT;
    pthread_mutex_unlock(&s->lock);
    return err;
}
