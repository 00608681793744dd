#include "replica/fleet/reader_lag.h"

#include "replica/member.h"
#include "store/base/units.h"

enum { QUESTIONS_PER_LIMIT = 4 }; /* so an answer may take half of the limit without an alarm */

/* Entries that came before the answer may have delayed it, and later ones may still wait. */
static void take_answer(struct reader_lag *l, const struct replica *r)
{
    if (!l->question || r->barrier.answered_id < l->question)
        return;
    l->question = 0;
    l->unsure_ns = r->fleet.relay.upto == l->upto ? 0 : l->asked_ns;
}

static void note_doubts(struct reader_lag *l, const struct relay *n, int64_t now_ns)
{
    if (l->unsure_ns)
        return;
    if (now_ns / MS - n->parent.way_ms > RELAY_SILENT_MS)
        l->unsure_ns = n->parent.way_ms * MS;
    else if (n->upto != l->upto || n->news.may_be_old)
        l->unsure_ns = now_ns;
}

/* The next barrier serves, whoever asks it. It cannot leave while there is no leader. */
static void ask(struct reader_lag *l, struct replica *r, int64_t now_ns)
{
    if (l->question && l->question <= r->barrier.last_id)
        return;
    l->question = r->barrier.last_id + 1;
    l->asked_ns = now_ns;
    l->upto = r->fleet.relay.upto;
    barrier_ask(r);
}

static int64_t unsure_for_ns(const struct reader_lag *l, int64_t now_ns)
{
    return l->unsure_ns ? now_ns - l->unsure_ns : 0;
}

bool reader_lag_measure(struct replica *r, int64_t now_ns)
{
    const int64_t limit_ns = lag_limit_ns(r->opt.timeout_ms);
    const int64_t period_ns = limit_ns / QUESTIONS_PER_LIMIT;
    struct reader_lag *l = &r->fleet.reader.lag;
    struct relay *n = &r->fleet.relay;

    lag_note(&l->lag, n->news.upto, now_ns, limit_ns);
    note_doubts(l, n, now_ns);
    if (unsure_for_ns(l, now_ns) > limit_ns)
        lag_note_missed(&l->lag, n->news.upto);
    take_answer(l, r);
    if (unsure_for_ns(l, now_ns) >= period_ns)
        ask(l, r, now_ns);
    n->awaits_news = l->question && now_ns - l->asked_ns >= period_ns;
    return unsure_for_ns(l, now_ns) > limit_ns || lag_is_behind(&l->lag, replica_reached(r));
}
