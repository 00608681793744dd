/* inbox: the commands that others have sent to this member, the leader. inbox_take checks that
 * a frame continues its sender's stream, and that every command in it can be understood; propose.c
 * takes them out with inbox_pop. */
#include "replica/quorum/inbox.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "replica/client/submit.h"
#include "store/store.h"

static struct inbox_ring *ring_of(struct inboxes *in, const struct inbox *box)
{
    return box->of_reader ? &in->readers : &in->members;
}

/* Each inbox is in one list, which follows from `head` and `of_reader`. Whoever changes those takes
 * it out first. */
static void leave_list(struct inboxes *in, struct inbox *box)
{
    struct inbox_ring *ring = ring_of(in, box);
    struct inbox **list = box->head ? &ring->first : &in->empty;

    DL_DELETE2(*list, box, before, after);
    ring->n -= box->head != NULL;
}

static void join_list(struct inboxes *in, struct inbox *box)
{
    struct inbox_ring *ring = ring_of(in, box);
    struct inbox **list = box->head ? &ring->first : &in->empty;

    DL_APPEND2(*list, box, before, after);
    ring->n += box->head != NULL;
}

static size_t cost_of(size_t len)
{
    return sizeof(struct inbox_command) + len;
}

static void push(struct inboxes *in, struct inbox *box, struct inbox_command *c)
{
    if (box->head) {
        box->tail->next = c;
    } else {
        leave_list(in, box);
        box->head = c;
        join_list(in, box);
    }
    box->tail = c;
    box->n++;
    box->bytes += cost_of(c->len);
    ring_of(in, box)->bytes += cost_of(c->len);
}

struct inbox_command *inbox_pop(struct inboxes *in, struct inbox *box)
{
    struct inbox_command *c = box->head;

    if (!c)
        return NULL;
    leave_list(in, box);
    box->head = c->next;
    join_list(in, box);
    assert(box->n > 0 && box->bytes >= cost_of(c->len));
    box->n--;
    box->bytes -= cost_of(c->len);
    ring_of(in, box)->bytes -= cost_of(c->len);
    return c;
}

static void drop(struct inboxes *in, struct inbox *box)
{
    while (box->head)
        free(inbox_pop(in, box));
}

void inbox_lose(struct inboxes *in, struct inbox *box)
{
    drop(in, box);
    box->lost = true;
}

static void destroy(struct inboxes *in, struct inbox *box)
{
    drop(in, box);
    leave_list(in, box);
    HASH_DEL(in->all, box);
    free(box);
}

void inbox_reset(struct inboxes *in, uint64_t term)
{
    while (in->all)
        destroy(in, in->all);
    assert(in->members.bytes == 0 && in->readers.bytes == 0);
    *in = (struct inboxes){.term = term};
}

struct inbox *inbox_find(struct inboxes *in, uint32_t from)
{
    struct inbox *box;

    HASH_FIND(hh, in->all, &from, sizeof from, box);
    return box;
}

/* Senders come and go while one leads, so the place of the one that has been idle for longest goes
 * to the next. If that one does speak again, in the middle of its stream, it is told to begin a new
 * one. A member always gets a place. NULL: there is no place, or no memory. */
static struct inbox *create(struct inboxes *in, uint32_t from, bool reader)
{
    struct inbox *box;

    if (HASH_COUNT(in->all) >= INBOXES_MAX && in->empty)
        destroy(in, in->empty);
    else if (HASH_COUNT(in->all) >= INBOXES_MAX && reader)
        return NULL;
    box = calloc(1, sizeof *box);
    if (!box)
        return NULL;
    box->member = from;
    HASH_ADD(hh, in->all, member, sizeof box->member, box);
    if (!box->hh.tbl) {
        free(box);
        return NULL;
    }
    join_list(in, box);
    return box;
}

enum { DELETION_BYTES = 1024 }; /* a command that begins with a deletion and is larger does other things as well */

/* What is appended to the log must be understood by every member: one that cannot be would stop them all. */
static struct inbox_command *command_new(uint32_t from, const uint8_t *bytes, size_t len)
{
    struct store_command_head head;
    struct inbox_command *c;

    if (store_command_look(bytes, len, &head) || head.member != from)
        return NULL;
    c = malloc(sizeof *c + len);
    if (!c)
        return NULL;
    *c = (struct inbox_command){.member = from, .seq = head.seq, .len = len, .alone = head.kind == STORE_OP_SESSION};
    c->internal = c->alone || head.kind == STORE_OP_RESERVE || (head.gives_up && len <= DELETION_BYTES);
    memcpy(c->bytes, bytes, len);
    return c;
}

static bool sums_up(const Qfs__Forward *f, size_t len)
{
    size_t sum = 0;

    for (size_t i = 0; i < f->n_len; i++) {
        if (f->len[i] == 0 || f->len[i] > len - sum)
            return false;
        sum += f->len[i];
    }
    return sum == len && f->n_len > 0 && f->first <= UINT64_MAX - f->n_len;
}

static bool has_room(const struct inboxes *in, const struct inbox *box, size_t len)
{
    const size_t bytes = box->bytes + cost_of(len);
    const size_t budget = INBOX_READERS_BYTES - (bytes > INBOX_SMALL_BYTES ? INBOX_RESERVED_BYTES : 0);

    return box->n < INBOX_COMMANDS && bytes <= INBOX_BYTES && (!box->of_reader || in->readers.bytes + cost_of(len) <= budget);
}

static enum inbox_verdict append(struct inboxes *in, struct inbox *box, const Qfs__Forward *f, const uint8_t *payload, size_t skip)
{
    for (size_t i = 0; i < f->n_len; payload += f->len[i++]) {
        struct inbox_command *c;

        if (i < skip)
            continue;
        if (!has_room(in, box, f->len[i])) {
            inbox_lose(in, box);
            return INBOX_RESTART;
        }
        c = command_new(box->member, payload, f->len[i]);
        if (!c) { /* malformed, or no memory: in both cases the rest must not overtake it */
            inbox_lose(in, box);
            return INBOX_MALFORMED;
        }
        if (f->n_left_ms == f->n_len && f->left_ms[i])
            c->deadline_ns = in->now_ns + f->left_ms[i] * INT64_C(1000000);
        push(in, box, c);
        box->next++;
    }
    return INBOX_TAKEN;
}

/* A slow link delays a frame too, but unlike a cut it has delivered others meanwhile. */
static bool has_queued(const struct inboxes *in, const struct inbox *box, int64_t allowed_ms)
{
    return box->timely_ns && in->now_ns - box->timely_ns <= allowed_ms * 1000000;
}

static bool is_timely(const struct inboxes *in, const struct inbox *box, int64_t transit_ms, int64_t allowed_ms)
{
    return transit_ms <= box->transit_ms + allowed_ms || has_queued(in, box, allowed_ms);
}

void inbox_take_notice(struct inboxes *in, uint32_t from, bool reader, const Qfs__ForwardNotice *notice)
{
    struct inbox *box;

    if (notice->term != in->term || notice->sent_ms <= 0)
        return;
    box = inbox_find(in, from);
    if (!box)
        box = create(in, from, reader);
    if (box)
        box->is_announced = is_timely(in, box, in->wall_ms - notice->sent_ms, INBOX_LATE_MS);
}

/* Notes how long the frame has taken. Returns whether it has to be refused for that. */
static bool judge_transit(const struct inboxes *in, struct inbox *box, const Qfs__Forward *f, size_t len)
{
    const int64_t bytes_per_ms = box->is_announced ? INBOX_ANNOUNCED_BYTES_PER_MS : INBOX_BYTES_PER_MS;
    const int64_t allowed_ms = INBOX_LATE_MS + (int64_t)len / bytes_per_ms;
    int64_t transit_ms;

    box->is_announced = false;
    if (f->sent_ms <= 0)
        return false;
    transit_ms = in->wall_ms - f->sent_ms;
    if (box->was_late && f->is_requested) {
        box->was_late = false;
        box->transit_ms = transit_ms;
    }
    if (transit_ms < box->transit_ms)
        box->transit_ms = transit_ms;
    if (is_timely(in, box, transit_ms, allowed_ms)) {
        box->timely_ns = in->now_ns;
        return false;
    }
    box->was_late = box->was_late || f->refuse_if_late;
    return f->refuse_if_late;
}

enum inbox_verdict inbox_take(struct inboxes *in, uint32_t from, bool reader, const Qfs__Forward *f, const uint8_t *payload, size_t len)
{
    struct inbox *box;

    if (!sums_up(f, len))
        return INBOX_MALFORMED;
    if (f->term != in->term)
        return f->term < in->term ? INBOX_OLD : INBOX_RESTART;
    box = inbox_find(in, from);
    if (!box)
        box = create(in, from, reader);
    if (!box)
        return INBOX_RESTART;
    if (f->stream < box->stream)
        return INBOX_OLD;
    if (f->stream > box->stream) {
        drop(in, box);
        box->stream = f->stream;
        box->next = 0;
        box->lost = false;
    }
    if (!box->head) { /* it is the last of the empty ones to lose its place */
        leave_list(in, box);
        box->of_reader = reader;
        join_list(in, box);
    }
    if (box->lost)
        return INBOX_RESTART;
    if (f->first > box->next || judge_transit(in, box, f, len)) {
        inbox_lose(in, box);
        return INBOX_RESTART;
    }
    if (f->first + f->n_len <= box->next)
        return INBOX_OLD;
    assert(f->first <= box->next && box->next < f->first + f->n_len); /* the frame continues the stream */
    return append(in, box, f, payload, (size_t)(box->next - f->first));
}
