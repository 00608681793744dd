/* The stream of entries, at both of its ends. A parent sends each child what follows the last thing
 * that it has sent. A child takes only what continues what it has. */
#include <assert.h>

#include <utlist.h>

#include "replica/relay/parts.h"

enum {
    WINDOW_BYTES = 1 << 20, /* wait to be sent to a child; then it gets no more for now */
    /* Each child gets its own copy of a large entry, which takes time and memory. */
    LARGE_AT_ONCE_BYTES = 8 << 20,   /* in one call */
    LARGE_WAITING_BYTES = 128 << 20, /* for all children that are heard of */
};

/* ---- Sending ---- */

struct entry_batch { /* one message, for all children that are equally far */
    bool made;
    int64_t large_room; /* bytes of large entries that may still be sent in this call */
    Qfs__Entries m;
    uint64_t index[RELAY_BATCH_ENTRIES], term[RELAY_BATCH_ENTRIES];
    uint32_t len[RELAY_BATCH_ENTRIES];
    struct buf bytes;
};

/* False: the entries after `after` cannot be had here. */
static bool make_batch(struct relay *n, struct entry_batch *b, uint64_t after)
{
    struct relay_entry e = {.index = after};
    size_t count = 0;
    int err = after < n->host->first(n->data) ? QE_STALE : 0;

    buf_clear(&b->bytes);
    while (!err && count < RELAY_BATCH_ENTRIES && b->bytes.len < RELAY_BATCH_BYTES) {
        const size_t before = b->bytes.len;

        err = e.index < n->cleared ? n->host->next(n->data, e.index, &e, &b->bytes) : QE_NOENT;
        if (!err && e.index > n->cleared) {
            b->bytes.len = before;
            err = QE_NOENT;
        }
        if (!err && count > 0 && b->bytes.len > RELAY_BATCH_BYTES) {
            b->bytes.len = before; /* a large entry fits into a frame only by itself */
            break;
        }
        if (err)
            break;
        b->index[count] = e.index;
        b->term[count] = e.term;
        b->len[count++] = (uint32_t)(b->bytes.len - before);
    }
    qfs__entries__init(&b->m);
    b->m.after = after;
    b->m.upto = err == QE_NOENT ? n->cleared : count ? b->index[count - 1] : after;
    b->m.n_index = b->m.n_term = b->m.n_len = count;
    b->m.index = b->index;
    b->m.term = b->term;
    b->m.len = b->len;
    b->made = !err || err == QE_NOENT;
    return b->made;
}

static void say_unfit(struct relay *n, struct relay_child *c, bool astray)
{
    Qfs__Unfit m = QFS__UNFIT__INIT;
    const uint64_t first = n->host->first(n->data);

    m.needed = first > c->sent ? first : c->sent + 1;
    m.astray = astray;
    c->follows = false;
    relay__send(n, c->link, MESSAGE(UNFIT, unfit, &m));
}

/* Whether the last entry of a new child is another one than ours at that index. */
static bool differs(struct relay *n, const struct relay_child *c)
{
    struct relay_entry e = {.index = 0};
    struct buf bytes = {0};
    uint32_t crc = 0;
    int err;

    if (!relay__rule(n, RELAY_COMPARE) || c->sent <= n->host->first(n->data))
        return false;
    err = n->host->next(n->data, c->sent - 1, &e, &bytes);
    if (!err)
        (void)store_entry_check(bytes.data, bytes.len, NULL, &crc);
    buf_fini(&bytes);
    return err == QE_NOENT || (!err && (e.index != c->sent || crc != c->crc));
}

static void send_batch(struct relay *n, struct relay_child *c, struct entry_batch *b)
{
    if (c->sent == n->large_after && b->large_room <= 0)
        return;
    if ((!b->made || b->m.after != c->sent) && !make_batch(n, b, c->sent)) {
        say_unfit(n, c, false);
        return;
    }
    assert(b->m.after == c->sent);
    assert(b->m.upto <= n->cleared);
    assert(b->bytes.len <= RELAY_BATCH_BYTES || b->m.n_index == 1);
    if (b->bytes.len > RELAY_BATCH_BYTES) {
        n->large_after = c->sent;
        if (b->large_room <= 0)
            return;
        b->large_room -= (int64_t)b->bytes.len;
    }
    if (b->m.n_index > 0 || relay__rule(n, RELAY_UPTO))
        n->host->send(n->data, c->link, MESSAGE(ENTRIES, entries, &b->m), b->bytes.data,
                      b->bytes.len);
    c->sent = b->m.upto;
}

bool relay__compare(struct relay *n, struct relay_child *c)
{
    if (!c->follows || !c->crc)
        return true;
    if (c->sent > n->upto)
        return false;
    if (differs(n, c))
        say_unfit(n, c, true);
    c->crc = 0;
    return true;
}

static void feed(struct relay *n, struct relay_child *c, struct entry_batch *b)
{
    if (relay__compare(n, c))
        relay__answer_child(n, c);
    if (c->follows && c->sent < n->cleared && !n->host->is_removed(n->data, c->peer.id) &&
        (n->host->queued(n->data, c->link) < WINDOW_BYTES || !relay__rule(n, RELAY_WINDOW)))
        send_batch(n, c, b);
    n->feeds_more = n->feeds_more || (c->follows && c->sent < n->upto);
}

/* What waits for a child that stands still does not count: it would delay the others. */
static int64_t room_for_large(const struct relay *n)
{
    const int64_t heard_ms = relay__now_ms() - 2 * (int64_t)RELAY_REPORT_MS;
    const struct relay_child *c;
    size_t waiting = 0;

    DL_FOREACH(n->children, c)
        waiting += c->heard_ms > heard_ms ? n->host->queued(n->data, c->link) : 0;
    return waiting < LARGE_WAITING_BYTES ? LARGE_AT_ONCE_BYTES : 0;
}

/* Moves `cleared` up to the first entry that may remove a reader and is not applied here. Only the
 * store can tell whom that entry removes. */
static void clear_entries(struct relay *n)
{
    const uint64_t applied = relay__rule(n, RELAY_REMOVAL) ? n->host->applied(n->data) : UINT64_MAX;
    struct buf bytes = {0};

    n->cleared = applied > n->cleared ? applied : n->cleared;
    n->cleared = n->cleared < n->upto ? n->cleared : n->upto;
    while (n->cleared < n->upto) {
        struct relay_entry e = {.index = 0};
        int err;

        buf_clear(&bytes);
        err = n->host->next(n->data, n->cleared, &e, &bytes);
        e.data = (struct store_bytes){bytes.data, bytes.len};
        if (err == QE_NOENT)
            n->cleared = n->upto;
        if (err || n->host->removes(n->data, &e))
            break;
        assert(e.index > n->cleared);
        n->cleared = e.index < n->upto ? e.index : n->upto;
    }
    buf_fini(&bytes);
}

void relay_feed(struct relay *n)
{
    struct relay_child *c;
    struct entry_batch b;

    if (n->n_seated > 0)
        clear_entries(n);
    n->feeds_more = b.made = false;
    b.large_room = room_for_large(n);
    b.bytes = (struct buf){0};
    DL_FOREACH(n->children, c)
        feed(n, c, &b);
    buf_fini(&b.bytes);
}

void relay__take_follow(struct relay *n, struct relay_child *c, const Qfs__Follow *follow)
{
    c->follows = !follow->pauses;
    c->sent = follow->last;
    c->crc = follow->crc;
    relay_feed(n);
}

/* ---- Receiving ---- */

static void say_follow(struct relay *n)
{
    Qfs__Follow m = QFS__FOLLOW__INIT;

    m.last = n->last;
    m.crc = n->crc;
    m.pauses = n->stream != RELAY_FOLLOWS;
    if (n->parent.link)
        relay__send(n, n->parent.link, MESSAGE(FOLLOW, follow, &m));
}

static void set_stream(struct relay *n, enum relay_stream to)
{
    n->stream = to;
    n->parent.judged_ms = relay__now_ms();
    say_follow(n);
    relay__beat(n);
}

/* Cuts the payload into entries, without those that are here already. False: it is malformed. */
static bool unpack(const struct relay *n, const Qfs__Entries *m, const uint8_t *payload, size_t len,
                   struct relay_entry *out, size_t *count)
{
    uint64_t before = m->after;

    *count = 0;
    if (m->n_index > RELAY_BATCH_ENTRIES || m->n_term != m->n_index || m->n_len != m->n_index)
        return false;
    for (size_t i = 0; i < m->n_index; i++) {
        if (m->index[i] <= before || m->len[i] == 0 || m->len[i] > len)
            return false;
        if (m->index[i] > n->upto || !relay__rule(n, RELAY_ONCE))
            out[(*count)++] = (struct relay_entry){m->index[i], m->term[i], {payload, m->len[i]}};
        before = m->index[i];
        payload += m->len[i];
        len -= m->len[i];
    }
    return len == 0 && m->upto >= before && m->upto <= INT64_MAX;
}

/* The members might name the same parent again and again, so one of them has to help. */
static void flee_damage(struct relay *n)
{
    if (!n->parent.is_member)
        n->stream = RELAY_NEEDS_MEMBER;
    relay__leave_parent(n, "it has sent damaged entries");
}

/* A gap comes after a pause, from what was on its way. The parent has been told where to go on. */
void relay__take_entries(struct relay *n, const Qfs__Entries *m, const uint8_t *payload, size_t len)
{
    struct relay_entry entries[RELAY_BATCH_ENTRIES];
    size_t count, taken = 0;
    int err;

    if (n->stream != RELAY_FOLLOWS || (m->after > n->upto && relay__rule(n, RELAY_CHAIN)))
        return;
    if (!unpack(n, m, payload, len, entries, &count))
        err = QE_CORRUPT;
    else if (!n->host->can_take(n->data))
        err = QE_AGAIN;
    else
        err = n->host->take(n->data, entries, count, &taken, &n->crc);
    assert(taken <= count);
    if (taken > 0)
        n->upto = n->last = entries[taken - 1].index;
    if (!err && m->upto > n->upto)
        n->upto = m->upto;
    assert(n->last <= n->upto);
    relay_feed(n);
    relay__note_progress(n);
    if (err == QE_CORRUPT)
        flee_damage(n);
    else if (err)
        set_stream(n, RELAY_PAUSES);
}

/* After a copy a reader has none of the entries that its children lack. And if it is astray, they
 * may have its wrong ones: another parent has to compare. So they go at once. */
static void need_copy(struct relay *n, uint64_t needed)
{
    const bool copies = n->parent.link && n->parent.is_member;

    if (copies || n->astray)
        relay__drop_children(n);
    relay_questions_lost(n);
    set_stream(n, copies ? RELAY_COPIES : RELAY_NEEDS_MEMBER);
    if (copies)
        n->host->needs_copy(n->data, needed, n->astray);
}

/* Two readers never judge each other: only a member's word makes a reader astray. */
void relay__take_unfit(struct relay *n, const Qfs__Unfit *unfit)
{
    if (n->stream != RELAY_FOLLOWS)
        return;
    n->astray = unfit->astray && n->parent.is_member;
    need_copy(n, unfit->needed);
}

void relay_go_astray(struct relay *n)
{
    if (n->astray || n->stream == RELAY_COPIES)
        return;
    n->astray = true;
    need_copy(n, 0);
}

void relay__stream_resume(struct relay *n)
{
    if (n->stream == RELAY_NEEDS_MEMBER && n->astray) {
        need_copy(n, 0);
        return;
    }
    if (n->stream == RELAY_NEEDS_MEMBER)
        n->stream = RELAY_FOLLOWS;
    say_follow(n);
}

void relay__stream_tick(struct relay *n)
{
    if (n->stream == RELAY_PAUSES && n->host->can_take(n->data))
        set_stream(n, RELAY_FOLLOWS);
}

void relay_copy_failed(struct relay *n)
{
    if (n->stream != RELAY_COPIES || !n->parent.link)
        return;
    n->search.copies_failed++;
    relay__leave_parent(n, "its copy of the database has not arrived");
}

void relay_installed(struct relay *n, uint64_t index)
{
    if (index > n->last || n->astray) {
        n->cleared = n->upto = n->last = index;
        n->crc = 0;
    }
    n->astray = false;
    n->search.copies_failed = 0;
    n->parent.is_up_to_it = false;
    n->parent.mark_ms = relay__now_ms();
    set_stream(n, RELAY_FOLLOWS);
    relay_feed(n);
}
