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
#include "store/base/failpoint.h"

void barrier_init(struct replica *r)
{
    r->barrier.last_id = r->barrier.answered_id = r->submit.nonce;
}

/* ---- The asker ----------------------------------------------------------------------------------------------------------- */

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

    item.barriers = take_up_to(&r->barrier.known, raft_last_applied(&r->raft), true);
    if (!item.barriers.head)
        return;
    if (applier_idle(r))
        applier_answer(r, &item.barriers);
    else if (applier_push(r, &item))
        request_answer_all(&item.barriers, member_failed(r) ? QE_IO : QE_NOMEM);
}

static void answered(struct replica *r, uint64_t id, uint64_t index)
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

static void read_add(struct replica *r, uint32_t from, const Qfs__BarrierAsk *ask, bool vouched);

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
    ask.term = guard_term(&r->guard);
    fresh_ask(r, &ask);
    if (rounds_lead(r)) {
        read_add(r, r->id.member_id, &ask, true);
        return;
    }
    if (!FAILPOINT("replica.barrier.lost"))
        member_send(r, r->submit.leader, MESSAGE(BARRIER_ASK, barrier_ask, &ask), NULL, 0); /* lost: the next tick asks again */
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

/* ---- The leader ---------------------------------------------------------------------------------------------------------- */

/* 0: we may not know of all that earlier leaders have committed. A sole voter has committed all
 * that it has. */
static uint64_t read_index(struct replica *r)
{
    raft_id voters[2];

    return guard_settled(&r->guard) || guard_voters(&r->guard, voters, 2) == 1 ? guard_commit(&r->guard) : 0;
}

static void read_add(struct replica *r, uint32_t from, const Qfs__BarrierAsk *ask, bool vouched)
{
    struct barrier *b = &r->barrier;

    if (!rounds_lead(r) || b->n_reads == BARRIER_READS)
        return;
    b->reads[b->n_reads++] = (struct barrier_read){.question = {.from = from, .vouched = vouched}, .id = ask->id, .index = read_index(r), .lease = ask->lease};
}

static void tell(struct replica *r, const struct barrier_read *read)
{
    Qfs__BarrierAnswer answer = QFS__BARRIER_ANSWER__INIT;

    answer.index = read->index;
    if (read->lease)
        fresh_grant(r, read->question.from, &answer);
    if (read->question.from == r->id.member_id) {
        answered(r, read->id, read->index);
        return;
    }
    answer.id = read->id;
    member_send(r, read->question.from, MESSAGE(BARRIER_ANSWER, barrier_answer, &answer), NULL, 0); /* lost: the asker asks again */
}

void barrier_drop(struct replica *r)
{
    r->barrier.n_reads = 0;
}

bool barrier_has_questions(const struct replica *r)
{
    return r->barrier.n_reads > 0;
}

/* Answers what has its majority; the rest stays, in order. */
void barrier_confirm(struct replica *r)
{
    struct barrier *b = &r->barrier;
    unsigned kept = 0;

    for (unsigned i = 0; i < b->n_reads; i++) {
        struct barrier_read *read = &b->reads[i];

        if (read->lease)
            rounds_keep(r);
        if (read->index == 0)
            read->index = read_index(r);
        if (read->index != 0 && rounds_confirmed(r, &read->question)) {
            tell(r, read);
            continue;
        }
        if (read->index != 0)
            rounds_wait(r, &read->question);
        b->reads[kept++] = *read;
    }
    b->n_reads = kept;
}

void barrier_join(struct replica *r, uint64_t round)
{
    struct barrier *b = &r->barrier;

    for (unsigned i = 0; i < b->n_reads; i++)
        if (b->reads[i].index != 0 && b->reads[i].question.round == 0)
            b->reads[i].question.round = round;
}

/* ---- Both ---------------------------------------------------------------------------------------------------------------- */

void barrier_step(struct replica *r)
{
    struct barrier *b = &r->barrier;

    rounds_renew(r);
    if (b->fresh.head && r->submit.leader != 0 && b->last_id - b->answered_id < BARRIER_QUESTIONS)
        ask(r);
    rounds_step(r);
    release(r);
}

bool barrier_message(struct replica *r, uint32_t from, const Qfs__PeerMessage *m)
{
    rounds_renew(r);
    switch (m->kind_case) {
    case QFS__PEER_MESSAGE__KIND_BARRIER_ASK:
        fresh_asked(r, from, m->barrier_ask);
        read_add(r, from, m->barrier_ask, m->barrier_ask->term == guard_term(&r->guard));
        break;
    case QFS__PEER_MESSAGE__KIND_BARRIER_ANSWER:
        if (m->barrier_answer->id + BARRIER_SENT > r->barrier.last_id && m->barrier_answer->id <= r->barrier.last_id)
            fresh_take(r, m->barrier_answer, r->barrier.sent_ns[m->barrier_answer->id % BARRIER_SENT]);
        answered(r, m->barrier_answer->id, m->barrier_answer->index);
        break;
    default:
        return false;
    }
    barrier_step(r);
    return true;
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
