/* A node as a whole: hands each event to the file that understands it. */
#include <stdio.h>

#include <utlist.h>

#include "replica/relay/parts.h"

enum { STOOD_STILL_MS = 5 * RELAY_TICK_MS };

unsigned relay__random(struct relay *n, unsigned below)
{
    n->random = n->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (unsigned)(n->random >> 33) % below;
}

void relay__take_peer(struct relay_peer *out, uint32_t id, const char *address)
{
    out->id = id;
    snprintf(out->address, sizeof out->address, "%s", store_address_ok(address) ? address : "");
}

static void message_of_child(struct relay *n, struct relay_child *c, const Qfs__PeerMessage *m,
                             const uint8_t *payload, size_t len)
{
    if (!c->seated) {
        if (m->kind_case == QFS__PEER_MESSAGE__KIND_SEEK)
            relay__seek(n, c, m->seek);
        return;
    }
    c->heard_ms = relay__now_ms();
    switch (m->kind_case) {
    case QFS__PEER_MESSAGE__KIND_FOLLOW:
        relay__take_follow(n, c, m->follow);
        break;
    case QFS__PEER_MESSAGE__KIND_REPORT:
        relay__take_report(c, m->report);
        break;
    case QFS__PEER_MESSAGE__KIND_BARRIER_ASK:
        c->asker.waiting = m->barrier_ask->id;
        relay__questions_send(n);
        break;
    case QFS__PEER_MESSAGE__KIND_MAIL:
        relay__mail_of_child(n, c, m->mail, payload, len);
        break;
    default: /* of a later release */
        break;
    }
}

static void message_of_parent(struct relay *n, const Qfs__PeerMessage *m, const uint8_t *payload,
                              size_t len)
{
    n->parent.heard_ms = relay__now_ms();
    switch (m->kind_case) {
    case QFS__PEER_MESSAGE__KIND_ENTRIES:
        relay__take_entries(n, m->entries, payload, len);
        break;
    case QFS__PEER_MESSAGE__KIND_BEAT:
        relay__take_beat(n, m->beat);
        break;
    case QFS__PEER_MESSAGE__KIND_UNFIT:
        relay__take_unfit(n, m->unfit);
        break;
    case QFS__PEER_MESSAGE__KIND_BARRIER_ANSWER:
        relay__take_answer(n, m->barrier_answer);
        break;
    case QFS__PEER_MESSAGE__KIND_MAIL:
        relay_mail_down(n, m->mail, payload, len);
        break;
    case QFS__PEER_MESSAGE__KIND_STATUS_POLL:
        relay_status_poll(n, m->status_poll);
        n->host->called(n->data, m->status_poll);
        break;
    default: /* of a later release */
        break;
    }
    relay__search(n);
}

void relay_message(struct relay *n, struct relay_link *link, const Qfs__PeerMessage *m,
                   const uint8_t *payload, size_t len)
{
    struct relay_child *c;

    if (link == n->parent.link)
        message_of_parent(n, m, payload, len);
    else if (link == n->search.link)
        relay__search_message(n, m);
    else if ((c = relay__child(n, link)) != NULL)
        message_of_child(n, c, m, payload, len);
}

/* Beats, reports and answers wait behind a large entry. With another parent it would begin anew. */
void relay_arriving(struct relay *n, struct relay_link *link, size_t bytes)
{
    struct relay_child *c = relay__child(n, link);

    if (c && c->seated)
        c->heard_ms = relay__now_ms();
    if (link != n->parent.link)
        return;
    n->parent.heard_ms = relay__now_ms();
    if (bytes > RELAY_BATCH_BYTES)
        n->parent.judged_ms = n->parent.heard_ms;
}

void relay_closed(struct relay *n, struct relay_link *link)
{
    struct relay_child *c;

    if (link == n->parent.link) {
        relay__lose_parent(n);
        relay__search(n);
    } else if (link == n->search.link) {
        relay__search_failed(n);
    } else if ((c = relay__child(n, link)) != NULL) {
        relay__drop_child(n, c);
    }
}

void relay_excuse_parent(struct relay *n)
{
    n->parent.judged_ms = relay__now_ms();
}

/* A process that did not run has messages to read first. That time is nobody's silence. */
static void excuse(struct relay *n, int64_t ms, int64_t now_ms)
{
    struct relay_child *c;

    DL_FOREACH(n->children, c)
        c->heard_ms = c->heard_ms + ms < now_ms ? c->heard_ms + ms : now_ms;
    if (n->parent.heard_ms + ms < now_ms)
        n->parent.heard_ms += ms;
    else
        n->parent.heard_ms = now_ms;
    n->parent.judged_ms = now_ms;
}

void relay_tick(struct relay *n)
{
    const int64_t now = relay__now_ms();

    if (n->tick_ms && now - n->tick_ms > STOOD_STILL_MS)
        excuse(n, now - n->tick_ms, now);
    n->tick_ms = now;
    relay__children_tick(n, now);
    if (!n->is_top) {
        relay__stream_tick(n);
        relay__parent_tick(n, now);
        relay__search(n);
    }
    if (n->feeds_more)
        relay_feed(n);
    relay__questions_send(n);
}

void relay_start(struct relay *n, uint64_t last, uint32_t crc, const struct relay_peer *parent)
{
    enum { RETURN_MS = 3000 }; /* for the last parent to start as well */

    n->upto = n->last = last;
    n->crc = crc;
    n->parent.way_ms = relay__now_ms();
    if (parent->id && relay__rule(n, RELAY_RETURN)) {
        n->search.first = *parent;
        n->search.returns_until_ms = relay__now_ms() + RETURN_MS;
    }
    relay__search(n);
}

void relay_fini(struct relay *n)
{
    relay__drop_children(n);
    relay__search_end(n);
    if (n->parent.link)
        n->host->close(n->data, n->parent.link);
    n->parent.link = NULL;
}
