/* The timers are a pairing heap: it needs no memory of its own, so starting a timer cannot fail. */
#include "fs/etcd/base/loop.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "store/base/clock.h"
#include "store/base/err.h"
#include "store/base/units.h"

enum { EVENTS_MAX = 128, PATIENCE_MS = 1 };

struct api_loop {
    int epoll;
    struct api_socket bell;        /* an eventfd; it is edge-triggered, so nobody reads it */
    atomic_bool rung;              /* the loop will look at the mail without another ring */
    struct api_mail *_Atomic mail; /* newest first */
    struct api_timer timers;       /* its child is the root of the heap */
    atomic_size_t n_expected;
    atomic_bool patient; /* `patience` runs, so expected mail need not ring */
    struct api_timer patience;
    int64_t now_ns;
    int n_events;
    struct epoll_event events[EVENTS_MAX];
};

/* ---- Timers ---- */

static struct api_timer *meld(struct api_timer *a, struct api_timer *b)
{
    if (!a || !b)
        return a ? a : b;
    if (b->due_ns < a->due_ns) {
        struct api_timer *first = b;

        b = a;
        a = first;
    }
    b->prev = a;
    b->next = a->child;
    if (b->next)
        b->next->prev = b;
    a->child = b;
    return a;
}

/* Makes one heap of a list of siblings. */
static struct api_timer *meld_all(struct api_timer *list)
{
    struct api_timer *pairs = NULL, *heap = NULL;

    while (list) {
        struct api_timer *a = list, *b = a->next;

        list = b ? b->next : NULL;
        a = meld(a, b);
        a->next = pairs;
        pairs = a;
    }
    while (pairs) {
        struct api_timer *a = pairs;

        pairs = a->next;
        heap = meld(heap, a);
    }
    return heap;
}

static void add_heap(struct api_loop *loop, struct api_timer *heap)
{
    struct api_timer *root = meld(loop->timers.child, heap);

    loop->timers.child = root;
    if (root) {
        root->prev = &loop->timers;
        root->next = NULL;
    }
}

bool api_timer_runs(const struct api_timer *timer)
{
    return timer->prev != NULL;
}

void api_timer_stop(struct api_loop *loop, struct api_timer *timer)
{
    if (!timer->prev)
        return;
    if (timer->prev->child == timer)
        timer->prev->child = timer->next;
    else
        timer->prev->next = timer->next;
    if (timer->next)
        timer->next->prev = timer->prev;
    add_heap(loop, meld_all(timer->child));
    timer->prev = timer->next = timer->child = NULL;
}

void api_timer_start(struct api_loop *loop, struct api_timer *timer, int64_t after_ms)
{
    const int64_t longest_ms = INT64_MAX / MS / 2;

    api_timer_stop(loop, timer);
    after_ms = after_ms < 0 ? 0 : after_ms > longest_ms ? longest_ms : after_ms;
    /* One ns more: a timer that starts itself again does not fire twice in one turn. */
    timer->due_ns = clock_boottime_ns() + after_ms * MS + 1;
    add_heap(loop, timer);
}

/* ---- Mail ---- */

void api_loop_wake(struct api_loop *loop)
{
    if (!atomic_exchange(&loop->rung, true))
        eventfd_write(loop->bell.fd, 1);
}

static void add_mail(struct api_loop *loop, struct api_mail *mail)
{
    mail->next = atomic_load(&loop->mail);
    while (!atomic_compare_exchange_weak(&loop->mail, &mail->next, mail))
        ;
}

void api_loop_post(struct api_loop *loop, struct api_mail *mail)
{
    add_mail(loop, mail);
    api_loop_wake(loop);
}

void api_loop_expect(struct api_loop *loop)
{
    atomic_fetch_add(&loop->n_expected, 1);
    if (!atomic_exchange(&loop->patient, true))
        api_timer_start(loop, &loop->patience, PATIENCE_MS);
}

void api_loop_post_expected(struct api_loop *loop, struct api_mail *mail)
{
    add_mail(loop, mail);
    if (atomic_fetch_sub(&loop->n_expected, 1) == 1 || !atomic_load(&loop->patient))
        api_loop_wake(loop);
}

static void run_mail(struct api_loop *loop)
{
    struct api_mail *oldest = NULL, *next;

    if (!atomic_load(&loop->n_expected) || loop->patience.due_ns <= loop->now_ns) {
        api_timer_stop(loop, &loop->patience); /* so it only ends the wait, and never fires */
        atomic_store(&loop->patient, false);
    }
    atomic_store(&loop->rung, false);
    for (struct api_mail *mail = atomic_exchange(&loop->mail, NULL); mail; mail = next) {
        next = mail->next;
        mail->next = oldest;
        oldest = mail;
    }
    for (; oldest; oldest = next) {
        next = oldest->next;
        oldest->run(oldest);
    }
}

/* ---- Turns ---- */

int api_loop_watch(struct api_loop *loop, struct api_socket *socket, uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = socket};
    int op = !events ? EPOLL_CTL_DEL : socket->events ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;

    if (events == socket->events)
        return 0;
    if (epoll_ctl(loop->epoll, op, socket->fd, &event))
        return QE_IO;
    socket->events = events;
    return 0;
}

void api_loop_wait(struct api_loop *loop, bool at_once)
{
    int64_t wait_ms = at_once ? 0 : -1;

    if (!at_once && loop->timers.child) {
        wait_ms = (loop->timers.child->due_ns - clock_boottime_ns() + MS - 1) / MS;
        wait_ms = wait_ms < 0 ? 0 : wait_ms > INT_MAX ? INT_MAX : wait_ms;
    }
    loop->n_events = epoll_wait(loop->epoll, loop->events, EVENTS_MAX, (int)wait_ms);
    loop->now_ns = clock_boottime_ns();
}

void api_loop_handle(struct api_loop *loop)
{
    struct api_timer *timer;

    for (int i = 0; i < loop->n_events; i++) {
        struct api_socket *socket = loop->events[i].data.ptr;

        if (socket->ready && socket->events)
            socket->ready(socket, loop->events[i].events);
    }
    run_mail(loop);
    while ((timer = loop->timers.child) && timer->due_ns <= loop->now_ns) {
        api_timer_stop(loop, timer);
        timer->fire(timer);
    }
}

int64_t api_loop_now(const struct api_loop *loop)
{
    return loop->now_ns;
}

int api_loop_open(struct api_loop **out)
{
    struct api_loop *loop = calloc(1, sizeof *loop);

    if (!loop)
        return QE_NOMEM;
    loop->now_ns = clock_boottime_ns();
    loop->epoll = epoll_create1(EPOLL_CLOEXEC);
    loop->bell.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (api_loop_watch(loop, &loop->bell, EPOLLIN | EPOLLET)) {
        api_loop_close(loop);
        return QE_IO;
    }
    *out = loop;
    return 0;
}

void api_loop_close(struct api_loop *loop)
{
    if (!loop)
        return;
    if (loop->epoll >= 0)
        close(loop->epoll);
    if (loop->bell.fd >= 0)
        close(loop->bell.fd);
    free(loop);
}
