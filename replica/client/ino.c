/* ino: hands out inode numbers without asking the cluster each time. Numbers are reserved in
 * blocks, by a command, before they are needed. Who finds none waits until the next block has come.
 * */
#include "replica/client/ino.h"

#include <string.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/log.h"

void ino_init(struct replica *r)
{
    pthread_mutex_init(&r->ino.lock, NULL);
    r->ino.want = INO_BLOCKS_MIN;
}

void ino_fini(struct replica *r)
{
    pthread_mutex_destroy(&r->ino.lock);
}

static const struct store_op reserve_op = {.kind = STORE_OP_RESERVE};
static const struct store_command reserve = {.comm = "quorumfs", .ops = &reserve_op, .n_ops = 1};

/* The first block has been used up. How long it lasted decides how many blocks to hold, so that
 * there are numbers while the cluster elects a leader. Under the lock. */
static void drop_block(struct ino *n)
{
    int64_t now = clock_boottime_ns();

    if (now - n->begun_ns > INO_FAST_MS * INT64_C(1000000))
        n->want = INO_BLOCKS_MIN;
    else if (n->want < INO_BLOCKS)
        n->want *= 2;
    n->begun_ns = now;
    memmove(n->blocks, n->blocks + 1, --n->n * sizeof n->blocks[0]);
}

static void ask(struct replica *r);

/* A block of numbers has come, or an error. The member can serve with the first block; more are
 * asked for until there are enough. After an error, the next number that is taken asks again. */
static void reserved_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct replica *r = req->data;
    struct ino *n = &r->ino;
    struct request_list waiting = {0};
    const bool was_too_early = err && n->is_early;
    bool more;

    (void)rev;
    pthread_mutex_lock(&n->lock);
    if (!err)
        n->blocks[n->n++] = (struct ino_block){ino, ino + STORE_INO_BLOCK};
    more = !err && n->n < n->want;
    n->asking = more;
    request_join(&waiting, &n->waiting);
    pthread_mutex_unlock(&n->lock);
    if (err && err != QE_SHUTDOWN)
        log_warn("replica", "cannot reserve inode numbers: %s; creating files may fail meanwhile", qfs_strerror(err));
    if (more)
        ask(r);
    /* A token can ask while the member starts. Its refusal says nothing about that start. */
    if (!was_too_early)
        serve_note(r, err);
    else if (submit_in_session(r)) /* the session has come meanwhile, and has found this under way */
        ino_want(r);
    request_answer_all(&waiting, err);
}

static void ask(struct replica *r)
{
    r->ino.is_early = !r->id.is_reader && !submit_in_session(r);
    r->ino.req.data = r;
    r->ino.req.cb = reserved_cb;
    submit_internal(r, &r->ino.req, &reserve);
}

uint64_t replica_new_ino(struct replica *r, enum store_kind kind)
{
    struct ino *n = &r->ino;
    uint64_t ino = 0;
    bool more;

    pthread_mutex_lock(&n->lock);
    if (n->n > 0) {
        ino = n->blocks[0].next++ * 4 + (uint64_t)kind;
        if (n->blocks[0].next == n->blocks[0].end)
            drop_block(n);
    }
    more = n->n < n->want && !n->asking;
    n->asking = n->asking || more;
    pthread_mutex_unlock(&n->lock);
    if (more)
        ask(r);
    return ino;
}

bool replica_has_ino(struct replica *r)
{
    bool has;

    pthread_mutex_lock(&r->ino.lock);
    has = r->ino.n > 0;
    pthread_mutex_unlock(&r->ino.lock);
    return has;
}

void replica_await_ino(struct replica *r, struct replica_request *req)
{
    struct ino *n = &r->ino;
    bool has, more = false;

    request_begin(req, r->opt.timeout_ms);
    pthread_mutex_lock(&n->lock);
    has = n->n > 0;
    if (!has) {
        request_push(&n->waiting, req);
        more = !n->asking;
        n->asking = true;
    }
    pthread_mutex_unlock(&n->lock);
    if (has)
        req->cb(req, 0, 0, 0);
    if (more)
        ask(r);
}

void ino_expire(struct replica *r, int64_t now_ns)
{
    struct request_list late = {0};

    pthread_mutex_lock(&r->ino.lock);
    request_take_late(&r->ino.waiting, now_ns, &late);
    pthread_mutex_unlock(&r->ino.lock);
    request_answer_all(&late, QE_TIMEDOUT);
}

void ino_want(struct replica *r)
{
    bool more;

    pthread_mutex_lock(&r->ino.lock);
    more = !r->ino.asking;
    r->ino.asking = true;
    pthread_mutex_unlock(&r->ino.lock);
    if (more)
        ask(r);
}
