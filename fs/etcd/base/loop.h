/* The event loop of the door's thread: sockets, timers, and mail from other threads.
 *
 * One turn waits for events, handles them, the mail and the timers, serves the calls, and
 * then writes to each socket once. All functions are for the loop's thread, unless they say so. */
#ifndef QFS_FS_ETCD_BASE_LOOP_H
#define QFS_FS_ETCD_BASE_LOOP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The struct that has `pointer` as its `member`. */
#define DOOR_OWNER(pointer, type, member) ((type *)((char *)(pointer)-offsetof(type, member)))

struct door_loop;

/* 0, QE_NOMEM or QE_IO. Before the thread runs, and after all that may post have ended. */
int door_loop_open(struct door_loop **out);
void door_loop_close(struct door_loop *loop);
/* The first half of a turn: waits for a socket, mail or a timer, unless `at_once`. */
void door_loop_wait(struct door_loop *loop, bool at_once);
/* The second half: handles the sockets that are ready, the mail, and the timers that are due. */
void door_loop_handle(struct door_loop *loop);
/* clock_boottime_ns when this turn began. */
int64_t door_loop_now(const struct door_loop *loop);

/* A descriptor that the loop watches. It may not be freed inside door_loop_handle. */
struct door_socket {
    void (*ready)(struct door_socket *socket, uint32_t events);
    int fd;
    uint32_t events; /* the loop's own */
};
/* Sets the epoll events that are wanted. 0 stops watching. Returns 0 or QE_IO. */
int door_loop_watch(struct door_loop *loop, struct door_socket *socket, uint32_t events);

/* Something that another thread asks the loop to do. It stays at its address until `run`. */
struct door_mail {
    void (*run)(struct door_mail *mail);
    struct door_mail *next; /* the loop's own */
};
/* Mail runs in the order in which it was posted. Any thread. */
void door_loop_post(struct door_loop *loop, struct door_mail *mail);
/* For answers that come in bursts, a moment after their questions: the loop wakes once, at the last
 * of them, or else a millisecond after the first question. Each door_loop_expect, on the loop's
 * thread, is followed by one door_loop_post_expected, on any thread. */
void door_loop_expect(struct door_loop *loop);
void door_loop_post_expected(struct door_loop *loop, struct door_mail *mail);
/* Makes the loop take a turn soon. Any thread. */
void door_loop_wake(struct door_loop *loop);

/* A timer that is all zeros, but for `fire`, is not running. */
struct door_timer {
    void (*fire)(struct door_timer *timer);
    int64_t due_ns;                 /* the loop's own, as the rest */
    struct door_timer *prev, *next; /* `prev` is NULL only while it is not running */
    struct door_timer *child;
};
/* Fires once. A timer that runs already begins anew. */
void door_timer_start(struct door_loop *loop, struct door_timer *timer, int64_t after_ms);
void door_timer_stop(struct door_loop *loop, struct door_timer *timer);
bool door_timer_runs(const struct door_timer *timer);

#endif
