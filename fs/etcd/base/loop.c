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

struct door_loop {
    int epoll;
    struct door_socket bell;        /* an eventfd; it is edge-triggered, so nobody reads it */
    atomic_bool rung;               /* the loop will look at the mail without another ring */
    struct door_mail *_Atomic mail; /* newest first */
    struct door_timer timers;       /* its child is the root of the heap */
    atomic_size_t n_expected;
    atomic_bool patient; /* `patience` runs, so expected mail need not ring */
    struct door_timer patience;
    int64_t now_ns;
    int n_events;
    struct epoll_event events[EVENTS_MAX];
};

/* ---- Timers ---- */

static struct door_timer *meld(struct door_timer *a, struct door_timer *b)
{
    if (!a || !b)
        return a ? a : b;
    if (b->due_ns < a->due_ns) {
        struct door_timer *first = b;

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
static struct door_timer *meld_all(struct door_timer *list)
{
    struct door_timer *pairs = NULL, *heap = NULL;

    while (list) {
        struct door_timer *a = list, *b = a->next;

        list = b ? b->next : NULL;
        a = meld(a, b);
        a->next = pairs;
        pairs = a;
    }
    while (pairs) {
        struct door_timer *a = pairs;

        pairs = a->next;
        heap = meld(heap, a);
    }
    return heap;
}

static void add_heap(struct door_loop *loop, struct door_timer *heap)
{
    struct door_timer *root = meld(loop->timers.child, heap);

    loop->timers.child = root;
    if (root) {
        root->prev = &loop->timers;
        root->next = NULL;
    }
}

bool door_timer_runs(const struct door_timer *timer)
{
    return timer->prev != NULL;
}

void door_timer_stop(struct door_loop *loop, struct door_timer *timer)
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

void door_timer_start(struct door_loop *loop, struct door_timer *timer, int64_t after_ms)
{
    const int64_t longest_ms = INT64_MAX / MS / 2;

    door_timer_stop(loop, timer);
    after_ms = after_ms < 0 ? 0 : after_ms > longest_ms ? longest_ms : after_ms;
    /* One ns more: a timer that starts itself again does not fire twice in one turn. */
    timer->due_ns = clock_boottime_ns() + after_ms * MS + 1;
    add_heap(loop, timer);
}

/* ---- Mail ---- */

void door_loop_wake(struct door_loop *loop)
{
    if (!atomic_exchange(&loop->rung, true))
        eventfd_write(loop->bell.fd, 1);
}

static void add_mail(struct door_loop *loop, struct door_mail *mail)
{
    mail->next = atomic_load(&loop->mail);
    while (!atomic_compare_exchange_weak(&loop->mail, &mail->next, mail))
        ;
}

void door_loop_post(struct door_loop *loop, struct door_mail *mail)
{
    add_mail(loop, mail);
    door_loop_wake(loop);
}

void door_loop_expect(struct door_loop *loop)
{
    atomic_fetch_add(&loop->n_expected, 1);
    if (!atomic_exchange(&loop->patient, true))
        door_timer_start(loop, &loop->patience, PATIENCE_MS);
}

void door_loop_post_expected(struct door_loop *loop, struct door_mail *mail)
{
    add_mail(loop, mail);
    if (atomic_fetch_sub(&loop->n_expected, 1) == 1 || !atomic_load(&loop->patient))
        door_loop_wake(loop);
}

static void run_mail(struct door_loop *loop)
{
    struct door_mail *oldest = NULL, *next;

    if (!atomic_load(&loop->n_expected) || loop->patience.due_ns <= loop->now_ns) {
        door_timer_stop(loop, &loop->patience); /* so it only ends the wait, and never fires */
        atomic_store(&loop->patient, false);
    }
    atomic_store(&loop->rung, false);
    for (struct door_mail *mail = atomic_exchange(&loop->mail, NULL); mail; mail = next) {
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

int door_loop_watch(struct door_loop *loop, struct door_socket *socket, uint32_t events)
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

void door_loop_wait(struct door_loop *loop, bool at_once)
{
    int64_t wait_ms = at_once ? 0 : -1;

    if (!at_once && loop->timers.child) {
        wait_ms = (loop->timers.child->due_ns - clock_boottime_ns() + MS - 1) / MS;
        wait_ms = wait_ms < 0 ? 0 : wait_ms > INT_MAX ? INT_MAX : wait_ms;
    }
    loop->n_events = epoll_wait(loop->epoll, loop->events, EVENTS_MAX, (int)wait_ms);
    loop->now_ns = clock_boottime_ns();
}

void door_loop_handle(struct door_loop *loop)
{
    struct door_timer *timer;

    for (int i = 0; i < loop->n_events; i++) {
        struct door_socket *socket = loop->events[i].data.ptr;

        if (socket->ready && socket->events)
            socket->ready(socket, loop->events[i].events);
    }
    run_mail(loop);
    while ((timer = loop->timers.child) && timer->due_ns <= loop->now_ns) {
        door_timer_stop(loop, timer);
        timer->fire(timer);
    }
}

int64_t door_loop_now(const struct door_loop *loop)
{
    return loop->now_ns;
}

int door_loop_open(struct door_loop **out)
{
    struct door_loop *loop = calloc(1, sizeof *loop);

    if (!loop)
        return QE_NOMEM;
    loop->now_ns = clock_boottime_ns();
    loop->epoll = epoll_create1(EPOLL_CLOEXEC);
    loop->bell.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (door_loop_watch(loop, &loop->bell, EPOLLIN | EPOLLET)) {
        door_loop_close(loop);
        return QE_IO;
    }
    *out = loop;
    return 0;
}

void door_loop_close(struct door_loop *loop)
{
    if (!loop)
        return;
    if (loop->epoll >= 0)
        close(loop->epoll);
    if (loop->bell.fd >= 0)
        close(loop->bell.fd);
    free(loop);
}
