/* One connection of a machine with a line: its socket, and which message is due. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <utlist.h>

#include "replica/parts/server.h"
#include "store/base/clock.h"
#include "store/base/log.h"
#include "store/base/units.h"

static const int64_t COMPLAIN_NS = SECOND;

void parts_complain(struct parts *p, const char *format, ...)
{
    const int64_t now_ns = clock_boottime_ns();
    char text[512];
    va_list list;

    if (p->complained_ns && now_ns - p->complained_ns < COMPLAIN_NS)
        return;
    p->complained_ns = now_ns;
    va_start(list, format);
    vsnprintf(text, sizeof text, format, list);
    va_end(list);
    log_warn("parts", "%s", text);
}

/* ---- Coming and going ---- */

static void free_call(Qfp__Call *call)
{
    if (call)
        qfp__call__free_unpacked(call, NULL);
}

static int poll_of(const struct parts *p, const struct visitor *v)
{
    return v->stage == VISITOR_SHAKES ? p->shake_fd : p->poll_fd;
}

static bool change_poll(struct parts *p, struct visitor *v, int how, uint32_t events)
{
    v->events = events;
    return !epoll_ctl(poll_of(p, v), how, v->talk.fd,
                      &(struct epoll_event){.events = events | EPOLLRDHUP, .data.ptr = v});
}

/* A helper process that is being started may share the socket, so closing it would not end the
 * poll. */
void visitor_end(struct parts *p, struct visitor *v)
{
    if (v->stage == VISITOR_GONE)
        return;
    (void)change_poll(p, v, EPOLL_CTL_DEL, 0);
    p->n_strangers -= v->stage != VISITOR_SERVED;
    p->n_visitors--;
    p->unsent -= v->unsent;
    p->has_gone = true;
    v->stage = VISITOR_GONE;
    /* A follower of 0.5.0 departs by closing its connection. */
    absent_note(p, v,
                v->has_closed && v->report && !v->report->report->says_departed ? FOLLOWER_DEPARTED
                                                                                : FOLLOWER_LOST);
    put_abandon(v);
    job_abandon(p, v);
    grant_leave(p, v);
    talk_close(&v->talk);
}

void visitors_sweep(struct parts *p)
{
    struct visitor *v, *next;

    if (!p->has_gone)
        return;
    p->has_gone = false;
    pthread_mutex_lock(&p->lock);
    DL_FOREACH_SAFE(p->visitors, v, next) {
        if (v->stage != VISITOR_GONE)
            continue;
        DL_DELETE(p->visitors, v);
        free_call(v->hello);
        free_call(v->report);
        free(v);
    }
    pthread_mutex_unlock(&p->lock);
}

/* Strangers have a quarter of the places for sure. Beyond that the oldest of them goes. Else the
 * line with the most connections loses one. */
static void make_room(struct parts *p)
{
    const bool takes_stranger = p->n_strangers > p->max_visitors / 4;
    struct visitor *loser = NULL;

    for (struct visitor *v = p->visitors; v && !(takes_stranger && loser); v = v->next) {
        if (takes_stranger
                ? v->stage < VISITOR_SERVED
                : v->grant && (!loser || v->grant->n_visitors > loser->grant->n_visitors))
            loser = v;
    }
    parts_complain(p, "a connection is closed, since this member takes only %zu", p->max_visitors);
    if (loser)
        visitor_end(p, loser);
}

void visitor_arrive(struct parts *p, struct visitor *v)
{
    if (p->n_visitors >= p->max_visitors)
        make_room(p);
    talk_open(&v->talk, v->talk.fd, v->talk.tls);
    v->heard_ns = clock_boottime_ns();
    pthread_mutex_lock(&p->lock);
    DL_APPEND(p->visitors, v);
    pthread_mutex_unlock(&p->lock);
    p->n_visitors++;
    p->n_strangers++;
    if (!change_poll(p, v, EPOLL_CTL_ADD, EPOLLIN))
        visitor_end(p, v);
}

/* ---- Sending ---- */

/* Nothing is read from a visitor that has not taken its last answer. */
static void note_unsent(struct parts *p, struct visitor *v, int err)
{
    const size_t unsent = talk_unsent(&v->talk);
    const uint32_t events = unsent || (v->job && v->job->stage == JOB_REPLIES) ? EPOLLOUT : EPOLLIN;

    p->unsent += unsent - v->unsent;
    if (v->grant)
        v->grant->unsent += unsent - v->unsent;
    v->unsent = unsent;
    if (err || (v->is_refused && !unsent) ||
        (events != v->events && !change_poll(p, v, EPOLL_CTL_MOD, events)))
        visitor_end(p, v);
}

void visitor_send(struct parts *p, struct visitor *v, const Qfp__Answer *answer)
{
    if (v->stage != VISITOR_GONE)
        note_unsent(p, v, talk_send(&v->talk, &answer->base));
}

void visitor_refuse(struct parts *p, struct visitor *v, Qfp__Refusal__Cause cause, const char *text)
{
    Qfp__Refusal refusal = QFP__REFUSAL__INIT;

    refusal.cause = cause;
    refusal.text = (char *)(uintptr_t)text;
    v->is_refused = true;
    visitor_send(p, v, ANSWER(REFUSAL, refusal, &refusal));
}

/* ---- Receiving ---- */

/* The functions below take the call. */

static void take_hello(struct parts *p, struct visitor *v, Qfp__Call *call)
{
    v->hello = call;
    if (call->kind_case != QFP__CALL__KIND_HELLO) {
        visitor_end(p, v);
    } else if (call->hello->version != PART_VERSION) {
        visitor_refuse(p, v, QFP__REFUSAL__CAUSE__OTHER, "it does not speak as this release does");
    } else {
        v->stage = VISITOR_WAITS;
        v->barrier = p->barriers_begun + 1;
        p->wants_barrier = p->wants_round = true;
    }
}

static void take_report(struct parts *p, struct visitor *v, Qfp__Call *call)
{
    const Qfp__Report *r = call->report;
    Qfp__Call *old = v->report;
    const bool is_kept =
        *r->state && protobuf_c_message_get_packed_size(&r->base) <= REPLICA_REPORT_MAX + sizeof *r;

    pthread_mutex_lock(&p->lock);
    v->report = is_kept ? call : NULL;
    pthread_mutex_unlock(&p->lock);
    if (is_kept && !old)
        absent_forget(p, v);
    if (is_kept && follower_life_of(r->state, 0) == FOLLOWER_DEPARTED) {
        Qfp__Done done = QFP__DONE__INIT;

        absent_note(p, v, FOLLOWER_DEPARTED);
        visitor_send(p, v, ANSWER(DONE, done, &done));
    }
    free_call(old);
    free_call(is_kept ? NULL : call);
}

static void take_request(struct parts *p, struct visitor *v, Qfp__Call *call)
{
    const int64_t now_ns = clock_boottime_ns();

    if (call->kind_case == QFP__CALL__KIND_PUT) {
        put_begin(p, v, call);
        return;
    }
    if (call->kind_case == QFP__CALL__KIND_ASK && v->n_views) {
        const int64_t ms =
            call->ask->wait_ms < PART_WAIT_MAX_MS ? call->ask->wait_ms : PART_WAIT_MAX_MS;

        v->ask_until_ns = now_ns + ms * MS;
        answer_ask(p, v, now_ns);
    } else if (call->kind_case == QFP__CALL__KIND_GET && v->rev) {
        answer_get(p, v, call->get);
    } else {
        visitor_end(p, v);
    }
    free_call(call);
}

/* A visitor sends a request only when it has the answer to the last one. */
static void take_calls(struct parts *p, struct visitor *v)
{
    bool has_asked = v->ask_until_ns || v->put;

    while (v->stage != VISITOR_GONE && !v->is_refused) {
        const size_t max = v->stage == VISITOR_SERVED ? PART_CALL_MAX : PART_HELLO_MAX;
        ProtobufCMessage *message;
        const int err = talk_take(&v->talk, &qfp__call__descriptor, max, &message);
        Qfp__Call *call = (Qfp__Call *)message;

        if (!err && !call)
            return;
        if (!err && v->stage == VISITOR_GREETS) {
            take_hello(p, v, call);
        } else if (!err && v->stage == VISITOR_SERVED &&
                   call->kind_case == QFP__CALL__KIND_REPORT) {
            take_report(p, v, call);
        } else if (!err && v->stage == VISITOR_SERVED && !has_asked &&
                   call->kind_case == QFP__CALL__KIND_REQUEST) {
            job_take(p, v, call->request);
            free_call(call);
        } else if (!err && v->stage == VISITOR_SERVED && !has_asked && !v->job) {
            has_asked = true;
            take_request(p, v, call);
        } else {
            free_call(call);
            visitor_end(p, v);
        }
    }
}

static bool end_handshake(struct parts *p, struct visitor *v)
{
    if (!change_poll(p, v, EPOLL_CTL_DEL, v->events))
        return false;
    v->stage = VISITOR_GREETS;
    return change_poll(p, v, EPOLL_CTL_ADD, v->events);
}

void visitor_serve(struct parts *p, struct visitor *v, uint32_t events)
{
    const char *why;
    int err;

    if (v->stage == VISITOR_GONE)
        return;
    v->has_closed = (events & (EPOLLERR | EPOLLRDHUP)) == EPOLLRDHUP;
    /* A follower may have said that it departs, and have given up waiting for the answer. */
    if (events & EPOLLRDHUP && v->report && !talk_receive(&v->talk, &why))
        take_calls(p, v);
    if (v->stage == VISITOR_GONE)
        return;
    if (events & (EPOLLERR | EPOLLHUP | EPOLLRDHUP)) /* so no handshake is spent on it */
        err = QE_IO;
    else
        err = v->unsent ? talk_flush(&v->talk) : talk_receive(&v->talk, &why);
    if (!err && v->stage == VISITOR_SHAKES && tls_is_up(v->talk.tls) && !end_handshake(p, v))
        err = QE_IO;
    note_unsent(p, v, err);
    if (v->stage == VISITOR_SERVED) {
        pthread_mutex_lock(&p->lock);
        v->heard_ns = clock_boottime_ns();
        pthread_mutex_unlock(&p->lock);
    }
    if (v->stage != VISITOR_SHAKES)
        take_calls(p, v);
    job_send_more(p, v);
}
