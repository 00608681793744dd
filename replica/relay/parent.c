/* A reader's parent: what its beats say, and the reports to it. search.c finds one. */
#include <inttypes.h>
#include <string.h>

#include "replica/relay/parts.h"
#include "store/base/log.h"

bool relay__parent_speaks(const struct relay *n)
{
    return n->parent.link && (relay__now_ms() - n->parent.heard_ms <= RELAY_SILENT_MS ||
                              !relay__rule(n, RELAY_SILENCE));
}

bool relay_has_way(const struct relay *n)
{
    return relay__parent_speaks(n) && n->parent.rooted && n->news.leader;
}

bool relay__is_on_way(const struct relay *n, uint32_t id)
{
    for (unsigned i = 0; i < n->parent.n_way; i++)
        if (n->parent.way[i] == id)
            return true;
    return false;
}

uint64_t relay_lag(const struct relay *n)
{
    const uint64_t applied = n->host->applied(n->data);

    return n->news.upto > applied ? n->news.upto - applied : 0;
}

/* The age of the mark says for how long the stream has been behind. */
void relay__note_progress(struct relay *n)
{
    struct relay_parent *p = &n->parent;

    if (n->upto < p->mark)
        return;
    p->is_up_to_it = true;
    p->mark = n->news.upto;
    p->mark_ms = relay__now_ms();
}

void relay__lose_parent(struct relay *n)
{
    n->parent.link = NULL;
    n->parent.n_way = 0;
    n->parent.rooted = n->parent.advises = false;
    relay_questions_lost(n);
    relay__beat(n);
}

void relay__leave_parent(struct relay *n, const char *why)
{
    log_warn("relay",
             "this reader stops getting its changes from machine %" PRIu32
             " at \"%s\", and looks for another: %s",
             n->parent.peer.id, n->parent.peer.address, why);
    n->host->close(n->data, n->parent.link);
    relay__lose_parent(n);
    n->search.reason = RELAY_LOST; /* with a pause: the same one may be found again */
    n->search.until_ms = relay__now_ms() + RELAY_TICK_MS + relay__random(n, RELAY_SILENT_MS / 2);
    if (n->search.list)
        relay__search_end(n);
}

static void take_news(struct relay *n, const Qfs__Beat *beat)
{
    n->news.leader = beat->leader;
    n->news.may_be_old = beat->may_be_old;
    if (beat->rooted || beat->upto > n->news.upto)
        n->news.upto = beat->upto; /* a parent that pauses still hears how far the top is */
    if (!beat->rooted)
        return;
    n->news.term = beat->term;
    n->news.writable = beat->writable;
    if (beat->point)
        n->news.point =
            (struct relay_point){beat->point->index, beat->point->rev, beat->point->hash};
}

void relay__take_beat(struct relay *n, const Qfs__Beat *beat)
{
    struct relay_parent *p = &n->parent;
    bool moved;

    if (beat->n_way == 0 || beat->n_way >= RELAY_WAY_MAX) {
        relay__leave_parent(n, "it is too many hops away from a member");
        return;
    }
    moved = beat->n_way != p->n_way || memcmp(p->way, beat->way, p->n_way * sizeof *p->way) != 0;
    memcpy(p->way, beat->way, beat->n_way * sizeof *p->way);
    p->n_way = (unsigned)beat->n_way;
    if (relay__is_on_way(n, n->id) && relay__rule(n, RELAY_NO_LOOP)) {
        relay__leave_parent(n, "it gets its own changes through this reader");
        return;
    }
    if (moved || (beat->rooted && (!beat->leader || beat->term != n->news.term)))
        p->judged_ms = relay__now_ms();
    p->rooted = beat->rooted;
    p->advises = beat->advises;
    p->children = beat->n_way == 2 ? beat->children : 0;
    take_news(n, beat);
    if (relay_has_way(n))
        p->way_ms = relay__now_ms();
    if (p->n_way > 1)
        relay__take_peer(&n->search.first, p->way[p->n_way - 2], beat->above);
    relay__note_progress(n);
    relay__beat(n);
    if (moved)
        n->host->moved(n->data);
}

/* The old parent has served until now, so nothing is missed in between. */
void relay__adopt(struct relay *n, struct relay_link *link, const struct relay_peer *peer,
                  const Qfs__Beat *beat)
{
    const int64_t now = relay__now_ms();

    if (n->parent.link)
        n->host->close(n->data, n->parent.link);
    n->parent = (struct relay_parent){.link = link,
                                      .peer = *peer,
                                      .is_member = beat->rooted && beat->n_way == 1,
                                      .heard_ms = now,
                                      .way_ms = now,
                                      .mark = beat->upto,
                                      .mark_ms = now};
    n->search.first.id = 0;
    n->doubts = n->last > beat->upto;
    log_info("relay", "%s %" PRIu32 " at \"%s\" relays changes to this reader",
             n->parent.is_member ? "member" : "reader", peer->id, peer->address);
    relay_questions_lost(n);
    relay__stream_resume(n);
    relay__take_beat(n, beat);
    relay__questions_send(n);
}

void relay__parent_tick(struct relay *n, int64_t now_ms)
{
    char address[STORE_ADDRESS_MAX + 1] = "";
    Qfs__Report report;

    if (!n->parent.link)
        return;
    relay__make_report(n, &report);
    if (now_ms - n->report_ms < RELAY_REPORT_MS && report.fed == n->told_fed &&
        report.free == n->told_free)
        return;
    if (n->places > 0 && n->told_free == RELAY_FULL && report.free != RELAY_FULL)
        n->host->address(n->data, n->parent.link, address, sizeof address);
    report.address = address;
    n->report_ms = now_ms;
    n->told_fed = report.fed;
    n->told_free = report.free;
    relay__send(n, n->parent.link, MESSAGE(REPORT, report, &report));
}
