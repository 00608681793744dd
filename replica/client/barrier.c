/* The read barrier.
 *
 * The good path: readers' requests come through the mailbox. All that have come form one
 * question to the leader {id, our term}. The leader notes its commit index, makes sure that it
 * led when the question came - a majority of the voters says, asked after that, that its term is
 * still the leader's - and answers with the index. When libraft has applied so far here, and the
 * store thread as well, the readers are told. No disk is touched.
 *
 * Who confirms is told at the head of rounds.h.
 *
 * Why it is enough: whatever was committed before the reads came was committed in a term T. A
 * leader of a later term than T needs no more; one of an earlier term finds no majority, since a
 * majority of the voters had T when it voted, and terms never go back. Answers may be late,
 * doubled or lost: an answer to question n serves exactly the requests that came before n was
 * asked.
 *
 * When it goes wrong: a question without an answer is asked again with each tick, also of
 * another leader; a leader without a majority answers nobody, and steps down; an old leader that
 * wakes from a pause must ask first as well. A request ends with QE_TIMEDOUT when its time is
 * over, or at once when no leader has been heard of for an election timeout. */
#include "replica/client/barrier.h"

#include <assert.h>

#include "replica/member.h"
#include "store/base/clock.h"

void barrier_init(struct replica *r)
{
    r->barrier.last_id = r->barrier.answered_id = r->submit.nonce;
}

/* Takes the requests of which the question, or the index, is not above `limit`. Both only grow
 * along a list. */
static struct request_list take_up_to(struct request_list *from, uint64_t limit, bool index)
{
    struct request_list out = {0};
    const struct replica_request *req;

    while ((req = from->head) != NULL && (index ? req->priv.read.index : req->priv.read.question) <= limit)
        request_push(&out, request_pop(from));
    return out;
}

/* Answers the requests that wait for no more than libraft has applied. All commands up to there
 * were handed to the store thread; if it has nothing left to do, readers see them already. */
static void release(struct replica *r)
{
    struct applier_item item = {.kind = APPLIER_BARRIER};

    item.barriers = take_up_to(&r->barrier.known, r->up->reached(r), true);
    if (!item.barriers.head)
        return;
    if (applier_idle(r))
        applier_answer(r, &item.barriers);
    else if (applier_push(r, &item))
        request_answer_all(&item.barriers, member_failed(r) ? QE_IO : QE_NOMEM);
}

void barrier_answered(struct replica *r, uint64_t id, uint64_t index)
{
    struct barrier *b = &r->barrier;
    struct request_list covered;

    if (id > b->last_id)
        return; /* not a question of ours */
    if (id > b->answered_id)
        b->answered_id = id;
    if (index > b->known_index)
        b->known_index = index;
    covered = take_up_to(&b->asked, id, false);
    for (struct replica_request *req = covered.head; req; req = req->priv.next)
        req->priv.read.index = b->known_index; /* never below an earlier one's, so the list is in order */
    assert(!b->known.head || b->known.head->priv.prev->priv.read.index <= b->known_index);
    request_join(&b->known, &covered);
}

static void ask(struct replica *r)
{
    struct barrier *b = &r->barrier;
    Qfs__BarrierAsk ask = QFS__BARRIER_ASK__INIT;

    b->last_id++;
    b->asked_ns = b->sent_ns[b->last_id % BARRIER_SENT] = clock_boottime_ns();
    for (struct replica_request *req = b->fresh.head; req; req = req->priv.next)
        req->priv.read.question = b->last_id;
    request_join(&b->asked, &b->fresh);
    ask.id = b->last_id;
    ask.term = r->up->term(r);
    r->up->ask_read(r, &ask);
}

int64_t barrier_sent_ns(const struct replica *r, uint64_t id)
{
    const struct barrier *b = &r->barrier;

    return id <= b->last_id && id + BARRIER_SENT > b->last_id ? b->sent_ns[id % BARRIER_SENT] : 0;
}

void barrier_ask(struct replica *r)
{
    if (r->submit.leader == 0 || r->barrier.last_id - r->barrier.answered_id >= BARRIER_QUESTIONS)
        return;
    ask(r);
    barrier_step(r);
}

void barrier_add(struct replica *r, struct request_list *fresh)
{
    if (atomic_load(&r->submit.leaderless))
        request_answer_all(fresh, QE_TIMEDOUT);
    else
        request_join(&r->barrier.fresh, fresh);
}

void barrier_step(struct replica *r)
{
    struct barrier *b = &r->barrier;

    r->up->before_questions(r);
    if (b->fresh.head && r->submit.leader != 0 && b->last_id - b->answered_id < BARRIER_QUESTIONS)
        ask(r);
    r->up->after_questions(r);
    release(r);
}

/* One question more covers all that are open, on both sides. */
void barrier_tick(struct replica *r, int64_t now_ns)
{
    struct barrier *b = &r->barrier;
    struct request_list late = {0};

    request_take_late(&b->fresh, now_ns, &late);
    request_take_late(&b->asked, now_ns, &late);
    request_take_late(&b->known, now_ns, &late);
    if (atomic_load(&r->submit.leaderless)) {
        request_join(&late, &b->fresh);
        request_join(&late, &b->asked);
    }
    request_answer_all(&late, QE_TIMEDOUT);
    if ((b->asked.head || b->fresh.head) && r->submit.leader != 0 && now_ns - b->asked_ns >= r->heartbeat_ns)
        ask(r);
    barrier_step(r);
}

void barrier_refuse(struct replica *r, int err)
{
    request_answer_all(&r->barrier.fresh, err);
    request_answer_all(&r->barrier.asked, err);
    request_answer_all(&r->barrier.known, err);
}

void replica_set_barriers_overdue(struct replica *r, bool are_overdue)
{
    atomic_store(&r->barrier.are_overdue, are_overdue);
}

bool replica_barriers_overdue(struct replica *r)
{
    return atomic_load(&r->barrier.are_overdue);
}
