/* One connection of a machine with a token: its socket, and which message is due. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <utlist.h>

#include "replica/tokens/server.h"
#include "store/base/clock.h"
#include "store/base/log.h"
#include "store/base/units.h"

static const int64_t COMPLAIN_NS = SECOND;

void token_server_complain(struct token_server *ts, const char *format, ...)
{
    const int64_t now_ns = clock_boottime_ns();
    char text[512];
    va_list list;

    if (ts->complained_ns && now_ns - ts->complained_ns < COMPLAIN_NS)
        return;
    ts->complained_ns = now_ns;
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

static int poll_of(const struct token_server *ts, const struct visitor *v)
{
    return v->stage == VISITOR_SHAKES ? ts->shake_fd : ts->poll_fd;
}

static bool change_poll(struct token_server *ts, struct visitor *v, int how, uint32_t events)
{
    v->events = events;
    return !epoll_ctl(poll_of(ts, v), how, v->talk.fd,
                      &(struct epoll_event){.events = events | EPOLLRDHUP, .data.ptr = v});
}

/* A helper process that is being started may share the socket, so closing it would not end the
 * poll. */
void visitor_end(struct token_server *ts, struct visitor *v)
{
    if (v->stage == VISITOR_GONE)
        return;
    (void)change_poll(ts, v, EPOLL_CTL_DEL, 0);
    ts->n_strangers -= v->stage != VISITOR_SERVED;
    ts->n_visitors--;
    ts->unsent -= v->unsent;
    ts->has_gone = true;
    v->stage = VISITOR_GONE;
    /* A follower of 0.5.0 departs by closing its connection. */
    absent_note(ts, v,
                v->has_closed && v->report && !v->report->report->says_departed ? FOLLOWER_DEPARTED
                                                                                : FOLLOWER_LOST);
    put_abandon(v);
    job_abandon(ts, v);
    active_token_leave(ts, v);
    talk_close(&v->talk);
}

void visitors_sweep(struct token_server *ts)
{
    struct visitor *v, *next;

    if (!ts->has_gone)
        return;
    ts->has_gone = false;
    pthread_mutex_lock(&ts->lock);
    DL_FOREACH_SAFE(ts->visitors, v, next) {
        if (v->stage != VISITOR_GONE)
            continue;
        DL_DELETE(ts->visitors, v);
        free_call(v->hello);
        free_call(v->report);
        free(v);
    }
    pthread_mutex_unlock(&ts->lock);
}

/* Strangers have a quarter of the places for sure. Beyond that the oldest of them goes. Else the
 * token with the most connections loses one. */
static void make_room(struct token_server *ts)
{
    const bool takes_stranger = ts->n_strangers > ts->max_visitors / 4;
    struct visitor *loser = NULL;

    for (struct visitor *v = ts->visitors; v && !(takes_stranger && loser); v = v->next) {
        if (takes_stranger
                ? v->stage < VISITOR_SERVED
                : v->token && (!loser || v->token->n_visitors > loser->token->n_visitors))
            loser = v;
    }
    token_server_complain(ts, "a connection is closed, since this member takes only %zu",
                          ts->max_visitors);
    if (loser)
        visitor_end(ts, loser);
}

void visitor_arrive(struct token_server *ts, struct visitor *v)
{
    if (ts->n_visitors >= ts->max_visitors)
        make_room(ts);
    talk_open(&v->talk, v->talk.fd, v->talk.tls);
    v->heard_ns = clock_boottime_ns();
    pthread_mutex_lock(&ts->lock);
    DL_APPEND(ts->visitors, v);
    pthread_mutex_unlock(&ts->lock);
    ts->n_visitors++;
    ts->n_strangers++;
    if (!change_poll(ts, v, EPOLL_CTL_ADD, EPOLLIN))
        visitor_end(ts, v);
}

/* ---- Sending ---- */

/* Nothing is read from a visitor that has not taken its last answer. */
static void note_unsent(struct token_server *ts, struct visitor *v, int err)
{
    const size_t unsent = talk_unsent(&v->talk);
    const uint32_t events = unsent || (v->job && v->job->stage == JOB_REPLIES) ? EPOLLOUT : EPOLLIN;

    ts->unsent += unsent - v->unsent;
    if (v->token)
        v->token->unsent += unsent - v->unsent;
    v->unsent = unsent;
    if (err || (v->is_refused && !unsent) ||
        (events != v->events && !change_poll(ts, v, EPOLL_CTL_MOD, events)))
        visitor_end(ts, v);
}

void visitor_send(struct token_server *ts, struct visitor *v, const Qfp__Answer *answer)
{
    if (v->stage != VISITOR_GONE)
        note_unsent(ts, v, talk_send(&v->talk, &answer->base));
}

void visitor_refuse(struct token_server *ts, struct visitor *v, Qfp__Refusal__Cause cause,
                    const char *text)
{
    Qfp__Refusal refusal = QFP__REFUSAL__INIT;

    refusal.cause = cause;
    refusal.text = (char *)(uintptr_t)text;
    v->is_refused = true;
    visitor_send(ts, v, ANSWER(REFUSAL, refusal, &refusal));
}

/* ---- Receiving ---- */

/* The functions below take the call. */

static void take_hello(struct token_server *ts, struct visitor *v, Qfp__Call *call)
{
    v->hello = call;
    if (call->kind_case != QFP__CALL__KIND_HELLO) {
        visitor_end(ts, v);
    } else if (call->hello->version != TOKEN_VERSION) {
        visitor_refuse(ts, v, QFP__REFUSAL__CAUSE__OTHER, "it does not speak as this release does");
    } else {
        v->stage = VISITOR_WAITS;
        v->barrier = ts->barriers_begun + 1;
        ts->wants_barrier = ts->wants_round = true;
    }
}

static void take_report(struct token_server *ts, struct visitor *v, Qfp__Call *call)
{
    const Qfp__Report *r = call->report;
    Qfp__Call *old = v->report;
    const bool is_kept =
        *r->state && protobuf_c_message_get_packed_size(&r->base) <= REPLICA_REPORT_MAX + sizeof *r;

    pthread_mutex_lock(&ts->lock);
    v->report = is_kept ? call : NULL;
    pthread_mutex_unlock(&ts->lock);
    if (is_kept && !old)
        absent_forget(ts, v);
    if (is_kept && follower_life_of(r->state, 0) == FOLLOWER_DEPARTED) {
        Qfp__Done done = QFP__DONE__INIT;

        absent_note(ts, v, FOLLOWER_DEPARTED);
        visitor_send(ts, v, ANSWER(DONE, done, &done));
    }
    free_call(old);
    free_call(is_kept ? NULL : call);
}

static void take_request(struct token_server *ts, struct visitor *v, Qfp__Call *call)
{
    const int64_t now_ns = clock_boottime_ns();

    if (call->kind_case == QFP__CALL__KIND_PUT) {
        put_begin(ts, v, call);
        return;
    }
    if (call->kind_case == QFP__CALL__KIND_ASK && v->n_views) {
        const int64_t ms =
            call->ask->wait_ms < TOKEN_WAIT_MAX_MS ? call->ask->wait_ms : TOKEN_WAIT_MAX_MS;

        v->ask_until_ns = now_ns + ms * MS;
        answer_ask(ts, v, now_ns);
    } else if (call->kind_case == QFP__CALL__KIND_GET && v->rev) {
        answer_get(ts, v, call->get);
    } else {
        visitor_end(ts, v);
    }
    free_call(call);
}

/* A visitor sends a request only when it has the answer to the last one. */
static void take_calls(struct token_server *ts, struct visitor *v)
{
    bool has_asked = v->ask_until_ns || v->put;

    while (v->stage != VISITOR_GONE && !v->is_refused) {
        const size_t max = v->stage == VISITOR_SERVED ? TOKEN_CALL_MAX : TOKEN_HELLO_MAX;
        ProtobufCMessage *message;
        const int err = talk_take(&v->talk, &qfp__call__descriptor, max, &message);
        Qfp__Call *call = (Qfp__Call *)message;

        if (!err && !call)
            return;
        if (!err && v->stage == VISITOR_GREETS) {
            take_hello(ts, v, call);
        } else if (!err && v->stage == VISITOR_SERVED &&
                   call->kind_case == QFP__CALL__KIND_REPORT) {
            take_report(ts, v, call);
        } else if (!err && v->stage == VISITOR_SERVED && !has_asked &&
                   call->kind_case == QFP__CALL__KIND_REQUEST) {
            job_take(ts, v, call->request);
            free_call(call);
        } else if (!err && v->stage == VISITOR_SERVED && !has_asked && !v->job) {
            has_asked = true;
            take_request(ts, v, call);
        } else {
            free_call(call);
            visitor_end(ts, v);
        }
    }
}

static bool end_handshake(struct token_server *ts, struct visitor *v)
{
    if (!change_poll(ts, v, EPOLL_CTL_DEL, v->events))
        return false;
    v->stage = VISITOR_GREETS;
    return change_poll(ts, v, EPOLL_CTL_ADD, v->events);
}

void visitor_serve(struct token_server *ts, struct visitor *v, uint32_t events)
{
    const char *why;
    int err;

    if (v->stage == VISITOR_GONE)
        return;
    v->has_closed = (events & (EPOLLERR | EPOLLRDHUP)) == EPOLLRDHUP;
    /* A follower may have said that it departs, and have given up waiting for the answer. */
    if (events & EPOLLRDHUP && v->report && !talk_receive(&v->talk, &why))
        take_calls(ts, v);
    if (v->stage == VISITOR_GONE)
        return;
    if (events & (EPOLLERR | EPOLLHUP | EPOLLRDHUP)) /* so no handshake is spent on it */
        err = QE_IO;
    else
        err = v->unsent ? talk_flush(&v->talk) : talk_receive(&v->talk, &why);
    if (!err && v->stage == VISITOR_SHAKES && tls_is_up(v->talk.tls) && !end_handshake(ts, v))
        err = QE_IO;
    note_unsent(ts, v, err);
    if (v->stage == VISITOR_SERVED) {
        pthread_mutex_lock(&ts->lock);
        v->heard_ns = clock_boottime_ns();
        pthread_mutex_unlock(&ts->lock);
    }
    if (v->stage != VISITOR_SHAKES)
        take_calls(ts, v);
    job_send_more(ts, v);
}
