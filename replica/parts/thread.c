/* The thread of parts: its loop, and what other threads hand to it. */
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>
#include <utlist.h>

#include "replica/member.h"
#include "replica/parts/server.h"
#include "store/base/clock.h"
#include "store/base/log.h"
#include "store/base/units.h"

enum {
    VISITORS_MAX = 20000,
    ARRIVALS_MAX = 4096,
    EVENTS_AT_ONCE = 256,
    SHAKES_AT_ONCE = 8,
};

static const int64_t ROUND_NS = 100 * MS;
static const int64_t SHAKE_NS = 10 * MS; /* for handshakes, however little the others have taken */
static const int64_t IDLE_NS = SECOND;
static const int64_t SAVE_NS = 60000 * MS;

static void wake(struct parts *p)
{
    (void)eventfd_write(p->wake_fd, 1); /* it fails only if the counter is full */
}

/* ---- Requests to the member ---- */

static void request_answered(struct replica_request *request, int err, int64_t rev, uint64_t ino)
{
    struct parts_request *req = request->data;
    struct parts *p = req->parts;

    (void)rev;
    req->err = err;
    req->ino = ino;
    pthread_mutex_lock(&p->lock);
    LL_PREPEND(p->answered, req);
    wake(p);
    pthread_mutex_unlock(&p->lock);
}

struct replica_request *parts_expect(struct parts *p, struct parts_request *req,
                                     void (*done)(struct parts_request *req))
{
    *req = (struct parts_request){
        .request = {.data = req, .cb = request_answered}, .parts = p, .done = done};
    p->n_requests++;
    return &req->request;
}

/* ---- The loop ---- */

/* Returns whether the thread goes on. */
static bool take_mail(struct parts *p)
{
    struct parts_request *answered;
    struct visitor *arrivals;
    eventfd_t count;
    bool stops;

    (void)eventfd_read(p->wake_fd, &count);
    pthread_mutex_lock(&p->lock);
    answered = p->answered;
    arrivals = p->arrivals;
    p->answered = NULL;
    p->arrivals = NULL;
    p->n_arrivals = 0;
    stops = p->stops;
    pthread_mutex_unlock(&p->lock);
    for (struct visitor *next; arrivals; arrivals = next) {
        next = arrivals->next;
        visitor_arrive(p, arrivals);
    }
    for (struct parts_request *next; answered; answered = next) {
        next = answered->next;
        p->n_requests--;
        answered->done(answered);
    }
    return !stops;
}

/* A handshake takes a millisecond. So a crowd that comes gets as much time as those who are served,
 * and no more. */
static void shake(struct parts *p, int64_t for_ns)
{
    const int64_t until_ns = clock_boottime_ns() + (for_ns > SHAKE_NS ? for_ns : SHAKE_NS);
    struct epoll_event events[SHAKES_AT_ONCE];
    int n;

    do {
        n = epoll_wait(p->shake_fd, events, SHAKES_AT_ONCE, 0);
        for (int i = 0; i < n; i++)
            visitor_serve(p, events[i].data.ptr, events[i].events);
    } while (n > 0 && clock_boottime_ns() < until_ns);
}

/* Returns whether the thread goes on. */
static bool serve(struct parts *p, int timeout_ms)
{
    struct epoll_event events[EVENTS_AT_ONCE];
    const int n = epoll_wait(p->poll_fd, events, EVENTS_AT_ONCE, timeout_ms);
    const int64_t began_ns = clock_boottime_ns();
    bool goes_on = true, shakes = false;

    for (int i = 0; i < n; i++) {
        if (events[i].data.ptr == &p->wake_fd)
            goes_on = take_mail(p);
        else if (events[i].data.ptr == &p->shake_fd)
            shakes = true;
        else
            visitor_serve(p, events[i].data.ptr, events[i].events);
    }
    if (shakes)
        shake(p, clock_boottime_ns() - began_ns);
    return goes_on;
}

static void end_all(struct parts *p)
{
    for (struct visitor *v = p->visitors; v; v = v->next)
        visitor_end(p, v);
    visitors_sweep(p);
    pool_stop(p);
    (void)take_mail(p);
    tell_save(p);
    absent_save(p);
    store_reader_close(p->views.reader);
    p->views.reader = NULL;
}

/* A round pauses for as long as it has taken, so rounds get at most half of the time. A command
 * would notice the usual pause, so a welcome may shorten it. */
static void *run(void *data)
{
    enum { SHORT_PAUSE = 3 }; /* times as long as the round */
    struct parts *p = data;
    int64_t ended_ns = 0, took_ns = 0;

    for (bool goes_on = true; goes_on;) {
        const int64_t now_ns = clock_boottime_ns();
        int64_t pause_ns = !p->visitors ? IDLE_NS : took_ns > ROUND_NS ? took_ns : ROUND_NS;

        if (p->wants_round && SHORT_PAUSE * took_ns < pause_ns)
            pause_ns = SHORT_PAUSE * took_ns;
        if (now_ns >= ended_ns + pause_ns) {
            parts_round(p);
            visitors_sweep(p);
            ended_ns = clock_boottime_ns();
            took_ns = ended_ns - now_ns;
            audit_tokens(p);
            absent_tend(p, clock_boottime_ns());
            pause_ns = 0;
        }
        if (now_ns - p->saved_ns > SAVE_NS) {
            p->saved_ns = now_ns;
            tell_save(p);
        }
        jobs_dispatch(p);
        goes_on = serve(p, pause_ns ? (int)((ended_ns + pause_ns - now_ns) / MS) + 1 : 0);
    }
    end_all(p);
    return NULL;
}

/* ---- Life ---- */

int parts_new(struct replica *r, parts_roll_call_fn *roll_call, struct parts **out)
{
    struct parts *p = calloc(1, sizeof *p);

    if (!p)
        return QE_NOMEM;
    p->r = r;
    p->roll_call = roll_call;
    p->poll_fd = p->shake_fd = p->wake_fd = -1;
    pthread_mutex_init(&p->lock, NULL);
    cond_init(&p->workers.has_work);
    *out = p;
    return 0;
}

static void close_descriptors(struct parts *p)
{
    int *const all[] = {&p->poll_fd, &p->shake_fd, &p->wake_fd};

    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (*all[i] >= 0)
            close(*all[i]);
        *all[i] = -1;
    }
}

static bool watch(struct parts *p, int *fd)
{
    return *fd >= 0 && !epoll_ctl(p->poll_fd, EPOLL_CTL_ADD, *fd,
                                  &(struct epoll_event){.events = EPOLLIN, .data.ptr = fd});
}

/* Under the lock. */
static bool start(struct parts *p)
{
    struct rlimit files = {0};

    absent_load(p);
    (void)getrlimit(RLIMIT_NOFILE, &files);
    p->max_visitors = files.rlim_cur / 2 < VISITORS_MAX ? files.rlim_cur / 2 : VISITORS_MAX;
    p->poll_fd = epoll_create1(EPOLL_CLOEXEC);
    p->shake_fd = epoll_create1(EPOLL_CLOEXEC);
    p->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    p->is_started = watch(p, &p->shake_fd) && watch(p, &p->wake_fd) &&
                    !pthread_create(&p->thread, NULL, run, p);
    if (!p->is_started)
        close_descriptors(p);
    return p->is_started;
}

void parts_start(struct parts *p)
{
    pthread_mutex_lock(&p->lock);
    if (!p->is_started && !start(p))
        log_warn("parts",
                 "cannot start the thread for access tokens; the first connection tries again");
    pthread_mutex_unlock(&p->lock);
}

void parts_take(struct replica *r, int fd)
{
    struct parts *p = r->parts;
    struct visitor *v = calloc(1, sizeof *v);
    struct tls *tls = NULL;
    bool is_taken;

    if (!v || !r->own_key.side || tls_new(r->own_key.side, true, &tls)) {
        free(v);
        close(fd);
        return;
    }
    v->talk = (struct talk){.fd = fd, .tls = tls};
    pthread_mutex_lock(&p->lock);
    is_taken = !p->stops && (p->is_started || start(p)) && p->n_arrivals < ARRIVALS_MAX &&
               p->n_arrivals < p->max_visitors / 4;
    if (is_taken) {
        LL_PREPEND(p->arrivals, v);
        p->n_arrivals++;
        wake(p);
    }
    pthread_mutex_unlock(&p->lock);
    if (is_taken)
        return;
    talk_close(&v->talk);
    free(v);
}

void parts_stop(struct parts *p)
{
    bool joins;

    if (!p)
        return;
    pthread_mutex_lock(&p->lock);
    joins = p->is_started && !p->stops;
    p->stops = true;
    if (joins)
        wake(p);
    pthread_mutex_unlock(&p->lock);
    if (joins)
        pthread_join(p->thread, NULL);
}

void parts_free(struct parts *p)
{
    if (!p)
        return;
    invariant(!p->is_started || p->stops);
    if (p->is_started)
        (void)take_mail(p); /* requests whose visitors have gone */
    invariant(!p->visitors);
    close_descriptors(p);
    views_forget(&p->views, INT64_MAX);
    tell_fini(p);
    absent_fini(p);
    pki_free(p->pki);
    buf_fini(&p->content);
    pthread_cond_destroy(&p->workers.has_work);
    pthread_mutex_destroy(&p->lock);
    free(p);
}
