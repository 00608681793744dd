/* The event loop of the server's thread: sockets, timers, and mail from other threads.
 *
 * One turn waits for events, handles them, the mail and the timers, serves the calls, and
 * then writes to each socket once. All functions are for the loop's thread, unless they say so. */
#ifndef QFS_FS_ETCD_BASE_LOOP_H
#define QFS_FS_ETCD_BASE_LOOP_H

#include <stddef.h>
#include <stdint.h>

/* The struct that has `pointer` as its `member`. */
#define API_OWNER(pointer, type, member) ((type *)((char *)(pointer)-offsetof(type, member)))

struct api_loop;

/* 0, QE_NOMEM or QE_IO. Before the thread runs, and after all that may post have ended. */
int api_loop_open(struct api_loop **out);
void api_loop_close(struct api_loop *loop);
/* The first half of a turn: waits for a socket, mail or a timer, unless `at_once`. */
void api_loop_wait(struct api_loop *loop, bool at_once);
/* The second half: handles the sockets that are ready, the mail, and the timers that are due. */
void api_loop_handle(struct api_loop *loop);
/* clock_boottime_ns when this turn began. */
int64_t api_loop_now(const struct api_loop *loop);

/* A descriptor that the loop watches. It may not be freed inside api_loop_handle. */
struct api_socket {
    void (*ready)(struct api_socket *socket, uint32_t events);
    int fd;
    uint32_t events; /* the loop's own */
};
/* Sets the epoll events that are wanted. 0 stops watching. Returns 0 or QE_IO. */
int api_loop_watch(struct api_loop *loop, struct api_socket *socket, uint32_t events);

/* Something that another thread asks the loop to do. It stays at its address until `run`. */
struct api_mail {
    void (*run)(struct api_mail *mail);
    struct api_mail *next; /* the loop's own */
};
/* Mail runs in the order in which it was posted. Any thread. */
void api_loop_post(struct api_loop *loop, struct api_mail *mail);
/* For answers that come in bursts, a moment after their questions: the loop wakes once, at the last
 * of them, or else a millisecond after the first question. Each api_loop_expect, on the loop's
 * thread, is followed by one api_loop_post_expected, on any thread. */
void api_loop_expect(struct api_loop *loop);
void api_loop_post_expected(struct api_loop *loop, struct api_mail *mail);
/* Makes the loop take a turn soon. Any thread. */
void api_loop_wake(struct api_loop *loop);

/* A timer that is all zeros, but for `fire`, is not running. */
struct api_timer {
    void (*fire)(struct api_timer *timer);
    int64_t due_ns;                /* the loop's own, as the rest */
    struct api_timer *prev, *next; /* `prev` is NULL only while it is not running */
    struct api_timer *child;
};
/* Fires once. A timer that runs already begins anew. */
void api_timer_start(struct api_loop *loop, struct api_timer *timer, int64_t after_ms);
void api_timer_stop(struct api_loop *loop, struct api_timer *timer);
bool api_timer_runs(const struct api_timer *timer);

#endif
