/* Read barriers on their way up the tree. One question of a node serves all askers that came before
 * it left: its children and the node itself. The top answers with an index of the log. */
#include <assert.h>
#include <utlist.h>

#include "replica/relay/parts.h"

/* False: this asker does not wait. */
static bool cover(struct relay_asker *a, uint64_t question)
{
    a->covered[question % RELAY_QUESTIONS] = a->waiting;
    a->waiting = 0;
    return a->covered[question % RELAY_QUESTIONS] != 0;
}

/* Questions wait at a reader while its parent cannot go on from its state. That state may be wrong,
 * and so may that of its children. */
static bool may_read(const struct relay *n)
{
    return n->stream == RELAY_FOLLOWS || n->stream == RELAY_PAUSES;
}

void relay__questions_send(struct relay *n)
{
    Qfs__BarrierAsk ask = QFS__BARRIER_ASK__INIT;
    struct relay_child *c;
    bool wanted;

    assert(n->answered <= n->asked && n->asked - n->answered <= RELAY_QUESTIONS);
    if (n->asked - n->answered >= RELAY_QUESTIONS || (!n->is_top && !n->parent.link) ||
        !may_read(n))
        return;
    ask.id = n->asked + 1;
    wanted = cover(&n->own, ask.id) || (n->doubts && n->asked == n->answered);
    DL_FOREACH(n->children, c)
        wanted = cover(&c->asker, ask.id) || wanted;
    if (!wanted)
        return;
    n->asked = ask.id;
    n->open[ask.id % RELAY_QUESTIONS].left_ms = relay__now_ms();
    n->open[ask.id % RELAY_QUESTIONS].last = n->last;
    if (n->is_top)
        n->host->ask(n->data, ask.id);
    else
        relay__send(n, n->parent.link, MESSAGE(BARRIER_ASK, barrier_ask, &ask));
}

void relay_ask(struct relay *n, uint64_t id)
{
    n->own.waiting = id;
    relay__questions_send(n);
}

/* The newest id of an asker that our open questions up to `question` cover; 0: none. */
static uint64_t uncover(const struct relay *n, struct relay_asker *a, uint64_t question)
{
    uint64_t id = 0;

    assert(question <= n->asked);
    for (uint64_t q = n->answered + 1; q <= question; q++) {
        id = a->covered[q % RELAY_QUESTIONS] ? a->covered[q % RELAY_QUESTIONS] : id;
        a->covered[q % RELAY_QUESTIONS] = 0;
    }
    return id;
}

static uint64_t served(const struct relay *n, struct relay_asker *a, uint64_t question)
{
    const uint64_t id = uncover(n, a, relay__rule(n, RELAY_COVER) ? question : n->asked);

    return a->waiting && !relay__rule(n, RELAY_COVER) ? a->waiting : id;
}

/* A child with another history has to hear that before it serves a read. So its answer waits until
 * this node has the entry to compare. An answer below that entry tells the child by itself. */
void relay__answer_child(struct relay *n, struct relay_child *c)
{
    Qfs__BarrierAnswer answer = QFS__BARRIER_ANSWER__INIT;
    const bool is_compared = relay__compare(n, c);

    if (!c->answer_id || (!is_compared && c->answer_index >= c->sent))
        return;
    answer.id = c->answer_id;
    answer.index = c->answer_index;
    c->answer_id = 0;
    relay__send(n, c->link, MESSAGE(BARRIER_ANSWER, barrier_answer, &answer));
}

void relay_answer(struct relay *n, uint64_t question, uint64_t index)
{
    struct relay_child *c;
    uint64_t own;

    if (question <= n->answered || question > n->asked)
        return;
    DL_FOREACH(n->children, c) {
        const uint64_t id = served(n, &c->asker, question);

        if (!id)
            continue;
        c->answer_id = id;
        c->answer_index = index;
        relay__answer_child(n, c);
    }
    own = served(n, &n->own, question);
    n->answered = question;
    if (own)
        n->host->answered(n->data, own, index);
    relay__questions_send(n);
}

/* An answer covers all that was committed when the question left. If this reader had more than
 * that, the cluster has gone back: somebody has put back an old copy of a member's directory. */
void relay__take_answer(struct relay *n, const Qfs__BarrierAnswer *answer)
{
    if (answer->id <= n->answered || answer->id > n->asked)
        return;
    n->doubts = false;
    if (relay__rule(n, RELAY_COMPARE) &&
        answer->index < n->open[answer->id % RELAY_QUESTIONS].last && answer->index < n->last)
        relay_go_astray(n);
    relay_answer(n, answer->id, answer->index);
}

static void wait_again(const struct relay *n, struct relay_asker *a)
{
    const uint64_t id = uncover(n, a, n->asked);

    a->waiting = a->waiting ? a->waiting : id;
}

void relay_questions_lost(struct relay *n)
{
    struct relay_child *c;

    wait_again(n, &n->own);
    DL_FOREACH(n->children, c)
        wait_again(n, &c->asker);
    n->answered = n->asked;
}

int64_t relay__questions_age_ms(const struct relay *n, int64_t now_ms)
{
    return n->asked == n->answered ? 0
                                   : now_ms - n->open[(n->answered + 1) % RELAY_QUESTIONS].left_ms;
}
