/* copy: hands copies of our database to members that are too far behind for the log, to guests
 * and to readers. A worker of libuv writes the copy to a file without a name; each of its askers
 * then reads it piece by piece. */
#include "replica/apply/copy.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/err.h"
#include "store/base/failpoint.h"
#include "store/base/log.h"
#include "store/base/units.h"

static int send_to(struct replica *r, const struct copy_asker *to, const Qfs__PeerMessage *m, const void *payload, size_t len)
{
    return to->guest ? peer_guest_send(to->guest, m, payload, len) : member_send(r, to->member, m, payload, len);
}

static bool same_asker(const struct copy_asker *a, const struct copy_asker *b)
{
    return a->guest == b->guest && a->member == b->member;
}

/* ---- Orders -------------------------------------------------------------------------------------------------------------- */

static bool is_recent(const struct copy *c, int64_t now_ns)
{
    return now_ns - c->begun_ns <= COPY_SHARE_MS * MS && !atomic_load(&c->r->copies.stop);
}

static bool is_unused(const struct copy *c)
{
    return c->at == COPY_READY && c->users == 0;
}

static void let_go(struct copy *c)
{
    assert(is_unused(c));
    if (c->fd >= 0)
        close(c->fd);
    replica_passing(c->r, -c->x.bytes);
    *c = (struct copy){.at = COPY_FREE};
}

/* Drops the copy if nobody uses it, and nobody is likely to. */
static void tidy(struct copy *c, int64_t now_ns)
{
    const bool kept = is_unused(c) && now_ns < c->kept_until_ns && !atomic_load(&c->r->copies.stop);

    if (is_unused(c) && !kept && (c->err || !c->of_readers || !is_recent(c, now_ns)))
        let_go(c);
}

static void detach(struct copy_order *o)
{
    struct copy *c = o->copy;

    o->copy = NULL;
    if (!c)
        return;
    if (o->midway && o->used_ns + COPY_IDLE_MS * MS > c->kept_until_ns)
        c->kept_until_ns = o->used_ns + COPY_IDLE_MS * MS;
    c->users--;
    tidy(c, clock_boottime_ns());
}

/* A read that is under way ends first. */
static void end_order(struct copy_order *o)
{
    o->at = o->piece ? COPY_ORDER_ENDING : COPY_ORDER_FREE;
    if (!o->piece)
        detach(o);
}

/* An asker has one order at most. */
static struct copy_order *order_of(struct copies *all, const struct copy_asker *who)
{
    for (unsigned i = 0; i < all->n_orders; i++)
        if (all->orders[i].at == COPY_ORDER_OPEN && same_asker(&all->orders[i].asker, who))
            return &all->orders[i];
    return NULL;
}

static struct copy_order *free_order(struct copies *all, bool reader)
{
    struct copy_order *found = NULL;
    unsigned readers = 0;

    for (unsigned i = 0; i < all->n_orders; i++) {
        if (all->orders[i].at != COPY_ORDER_FREE)
            readers += all->orders[i].reader;
        else if (!found)
            found = &all->orders[i];
    }
    if (reader && readers >= COPY_READERS_MAX)
        return NULL;
    return found || all->n_orders == COPY_ORDERS_MAX ? found : &all->orders[all->n_orders++];
}

/* `c`: a copy that is ready; NULL with an error. */
static void tell_info(struct replica *r, const struct copy_asker *to, uint64_t ticket, int err, const struct copy *c)
{
    Qfs__CopyInfo info = QFS__COPY_INFO__INIT;

    info.ticket = ticket;
    info.err = err;
    if (c) {
        info.copy = c->id;
        info.bytes = (uint64_t)c->x.bytes;
        info.applied = c->x.position.applied;
        info.term = c->x.position.term;
        info.rev = c->x.rev;
        info.hash = c->x.hash;
    }
    (void)send_to(r, to, MESSAGE(COPY_INFO, copy_info, &info), NULL, 0); /* lost: it asks again, or the copy is let go */
}

static void tell_ready(struct replica *r, struct copy_order *o)
{
    o->used_ns = clock_boottime_ns();
    tell_info(r, &o->asker, o->ticket, 0, o->copy);
}

static void refuse(struct replica *r, struct copy_order *o, int err)
{
    end_order(o);
    tell_info(r, &o->asker, o->ticket, err, NULL);
}

/* ---- Choosing a copy ----------------------------------------------------------------------------------------------------- */

/* Of a copy that is being made this is not known yet. */
static bool is_too_old(const struct copy *c, const struct copy_order *o)
{
    return c->at == COPY_READY && o->shares && c->id <= o->ids_before && c->x.position.applied < o->at_least;
}

/* Whether the order may use a copy that no reader has used yet. */
static bool may_use_another(const struct copies *all, const struct copy_order *o)
{
    int held = 0;

    for (int i = 0; i < COPIES_MAX; i++)
        held += all->list[i].of_readers && !is_unused(&all->list[i]);
    return !o->reader || held < COPIES_OF_READERS_MAX;
}

static bool may_join(const struct copies *all, const struct copy *c, const struct copy_order *o)
{
    return (c->of_readers && !is_unused(c)) || may_use_another(all, o);
}

static struct copy *find_resumed(struct copies *all, const struct copy_order *o, const Qfs__CopyBegin *m)
{
    for (struct copy *c = all->list; c < all->list + COPIES_MAX; c++)
        if (c->at == COPY_READY && !c->err && c->id == m->resumes && c->x.position.applied == m->resumes_applied && may_join(all, c, o))
            return c;
    return NULL;
}

/* The newest that will do, so that the older ones come to an end. */
static struct copy *find_shared(struct copies *all, const struct copy_order *o)
{
    const int64_t now_ns = clock_boottime_ns();
    struct copy *best = NULL;

    for (struct copy *c = all->list; c < all->list + COPIES_MAX; c++) {
        if (c->at == COPY_FREE || !is_recent(c, now_ns) || is_too_old(c, o))
            continue;
        if (may_join(all, c, o) && (!best || c->id > best->id))
            best = c;
    }
    return best;
}

/* A copy that only waits for more readers gives way. */
static struct copy *find_free(struct copies *all)
{
    struct copy *oldest = NULL;

    for (struct copy *c = all->list; c < all->list + COPIES_MAX; c++) {
        if (c->at == COPY_FREE)
            return c;
        if (is_unused(c) && (!oldest || c->id < oldest->id))
            oldest = c;
    }
    if (oldest)
        let_go(oldest);
    return oldest;
}

static void make(uv_work_t *work);
static void made(uv_work_t *work, int status);

static struct copy *begin_copy(struct replica *r, const struct copy_order *o)
{
    struct copy *c = may_use_another(&r->copies, o) ? find_free(&r->copies) : NULL;

    if (!c)
        return NULL;
    *c = (struct copy){.r = r, .at = COPY_MAKING, .id = ++r->copies.ids, .begun_ns = clock_boottime_ns(), .fd = -1, .work.data = c};
    if (uv_queue_work(&r->loop.uv, &c->work, make, made) == 0)
        return c;
    c->at = COPY_FREE;
    return NULL;
}

/* `c`: the copy that it resumes, or NULL. */
static void assign(struct replica *r, struct copy_order *o, struct copy *c)
{
    if (!c && o->shares)
        c = find_shared(&r->copies, o);
    if (!c)
        c = begin_copy(r, o);
    if (!c) {
        refuse(r, o, QE_BUSY);
        return;
    }
    o->copy = c;
    c->of_readers = o->reader || (c->of_readers && !is_unused(c));
    c->users++;
    if (c->at == COPY_READY)
        tell_ready(r, o);
}

/* ---- Making one ---------------------------------------------------------------------------------------------------------- */

static bool go_on(void *data)
{
    struct copy *c = data;

    return !atomic_load(&c->r->copies.stop) && !member_failed(c->r);
}

/* A worker. */
static void make(uv_work_t *work)
{
    struct copy *c = work->data;

    c->err = FAILPOINT("replica.copy.make") ? QE_IO : replica_passing_file(c->r, &c->fd);
    if (!c->err)
        c->err = replica_export(c->r, c->fd, go_on, c, &c->x);
}

static void made(uv_work_t *work, int status)
{
    struct copy *c = work->data;
    struct replica *r = c->r;
    struct copy_order *const orders = r->copies.orders, *const end = orders + r->copies.n_orders;

    (void)status;
    c->at = COPY_READY;
    if (c->err)
        log_warn("replica", "a copy of the database could not be made: %s; backups and machines that catch up need one, so check the disk of the data directory", qfs_strerror(c->err));
    for (int i = 0; c->err == QE_DISKFULL && i < COPIES_MAX; i++)
        r->copies.list[i].kept_until_ns = 0;
    c->users++; /* it stays until all have heard */
    for (struct copy_order *o = orders; o < end; o++) {
        if (o->copy != c)
            continue;
        if (c->err)
            refuse(r, o, c->err);
        else if (is_too_old(c, o))
            detach(o);
        else
            tell_ready(r, o);
    }
    c->users--;
    tidy(c, clock_boottime_ns());
    for (struct copy_order *o = orders; o < end; o++)
        if (o->at == COPY_ORDER_OPEN && !o->copy)
            assign(r, o, NULL);
}

static void note_question(struct copies *all, struct copy_order *o, const Qfs__CopyBegin *m)
{
    o->ticket = m->ticket;
    o->shares = m->shares;
    o->at_least = m->at_least;
    o->ids_before = all->ids;
}

/* With the same ticket the answer was lost, or it does not wait in silence; with another one a
 * copy that is ready is of no use to it. False: the order has ended. */
static bool asked_again(struct replica *r, struct copy_order *o, const Qfs__CopyBegin *m)
{
    if (o->copy->at == COPY_MAKING) {
        if (o->ticket != m->ticket)
            note_question(&r->copies, o, m);
        tell_info(r, &o->asker, o->ticket, QE_AGAIN, NULL);
    } else if (o->ticket == m->ticket) {
        tell_ready(r, o);
    } else {
        end_order(o);
        return false;
    }
    return true;
}

static void begin(struct replica *r, const struct copy_asker *from, const Qfs__CopyBegin *m)
{
    struct member_row row;
    const bool reader = from->guest ? m->shares : !member_table_get(&r->members, from->member, &row);
    struct copy_order *o = order_of(&r->copies, from);

    if (o && asked_again(r, o, m))
        return;
    o = free_order(&r->copies, reader);
    if (!o) {
        tell_info(r, from, m->ticket, QE_BUSY, NULL);
        return;
    }
    *o = (struct copy_order){.at = COPY_ORDER_OPEN, .asker = *from, .reader = reader};
    note_question(&r->copies, o, m);
    assign(r, o, find_resumed(&r->copies, o, m));
}

/* ---- Reading ------------------------------------------------------------------------------------------------------------- */

static void tell_piece(struct replica *r, const struct copy_asker *to, uint64_t copy, uint64_t offset, int err, const void *data, size_t len)
{
    Qfs__CopyPiece piece = QFS__COPY_PIECE__INIT;

    piece.copy = copy;
    piece.offset = offset;
    piece.err = err;
    (void)send_to(r, to, MESSAGE(COPY_PIECE, copy_piece, &piece), data, len); /* lost: it asks again */
}

static void read_cb(uv_fs_t *req)
{
    struct copy_order *o = req->data;
    uint8_t *piece = o->piece;
    ssize_t n = req->result;

    uv_fs_req_cleanup(req);
    o->piece = NULL;
    if (FAILPOINT("replica.copy.piece"))
        n = -EIO;
    if (o->at == COPY_ORDER_ENDING)
        end_order(o);
    else
        tell_piece(o->copy->r, &o->asker, o->copy->id, o->offset, n < 0 ? QE_IO : 0, piece, n < 0 ? 0 : (size_t)n);
    free(piece);
}

/* NULL: that copy is not the asker's, or not ready. */
static struct copy_order *order_for(struct copies *all, const struct copy_asker *who, uint64_t copy)
{
    struct copy_order *o = order_of(all, who);

    return o && o->copy->at == COPY_READY && o->copy->id == copy ? o : NULL;
}

static void read_piece(struct replica *r, const struct copy_asker *from, const Qfs__CopyRead *m)
{
    struct copy_order *o = order_for(&r->copies, from, m->copy);
    const unsigned bytes = m->most && m->most < COPY_PIECE_BYTES ? m->most : COPY_PIECE_BYTES;
    uv_buf_t buf;

    if (!o || m->offset > (uint64_t)o->copy->x.bytes) {
        tell_piece(r, from, m->copy, m->offset, QE_NOENT, NULL, 0);
        return;
    }
    o->used_ns = clock_boottime_ns();
    if (o->piece)
        return; /* one at a time: it asks again when it waits for too long */
    o->offset = m->offset;
    o->read.data = o;
    o->midway = m->offset + bytes < (uint64_t)o->copy->x.bytes;
    o->piece = malloc(bytes);
    buf = uv_buf_init((char *)o->piece, bytes);
    if (o->piece && uv_fs_read(&r->loop.uv, &o->read, o->copy->fd, &buf, 1, (int64_t)o->offset, read_cb) == 0)
        return;
    free(o->piece);
    o->piece = NULL;
    tell_piece(r, from, m->copy, m->offset, QE_NOMEM, NULL, 0);
}

/* ---- Messages and time --------------------------------------------------------------------------------------------------- */

bool copy_message(struct replica *r, const struct copy_asker *from, const Qfs__PeerMessage *m)
{
    switch (m->kind_case) {
    case QFS__PEER_MESSAGE__KIND_COPY_BEGIN:
        begin(r, from, m->copy_begin);
        return true;
    case QFS__PEER_MESSAGE__KIND_COPY_READ:
        read_piece(r, from, m->copy_read);
        return true;
    case QFS__PEER_MESSAGE__KIND_COPY_END:
        if (order_for(&r->copies, from, m->copy_end->copy))
            copy_asker_gone(r, from);
        return true;
    default:
        return false;
    }
}

void copy_asker_gone(struct replica *r, const struct copy_asker *who)
{
    struct copy_order *o = order_of(&r->copies, who);

    if (o)
        end_order(o);
}

void copy_guest_gone(struct replica *r, const struct peer_guest *g)
{
    for (unsigned i = 0; i < r->copies.n_orders; i++)
        if (r->copies.orders[i].asker.guest == g)
            end_order(&r->copies.orders[i]);
}

void copy_tick(struct replica *r, int64_t now_ns)
{
    for (unsigned i = 0; i < r->copies.n_orders; i++) {
        struct copy_order *o = &r->copies.orders[i];

        if (o->copy && o->copy->at == COPY_READY && now_ns - o->used_ns > COPY_SILENT_MS * MS)
            end_order(o);
    }
    for (int i = 0; i < COPIES_MAX; i++)
        tidy(&r->copies.list[i], now_ns);
}

bool copy_making(const struct replica *r)
{
    bool making = false;

    for (int i = 0; i < COPIES_MAX; i++)
        making = making || r->copies.list[i].at == COPY_MAKING;
    return making;
}

void copy_stop(struct replica *r)
{
    atomic_store(&r->copies.stop, true);
    for (unsigned i = 0; i < r->copies.n_orders; i++)
        end_order(&r->copies.orders[i]);
    copy_tick(r, clock_boottime_ns());
}
