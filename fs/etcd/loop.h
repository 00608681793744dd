/* The event loop of the door's thread: sockets, timers, and mail from other threads.
 *
 * One turn waits for events, handles them, the mail and the timers, runs the hook `turn_ends`, and
 * then writes to each socket once. All functions are for the loop's thread, unless they say so. */
#ifndef QFS_FS_ETCD_LOOP_H
#define QFS_FS_ETCD_LOOP_H

#include <stdbool.h>
#include <stdint.h>

struct door_loop;

/* Something that another thread asks the loop to do. It stays at its address until `run`. */
struct door_mail {
    void (*run)(struct door_mail *mail);
    struct door_mail *next; /* the loop's own */
};
/* Mail runs in the order in which it was posted. Any thread. */
void door_loop_post(struct door_loop *loop, struct door_mail *mail);
/* Makes the loop take a turn soon. Any thread. */
void door_loop_wake(struct door_loop *loop);

/* A timer that is all zeros, but for `fire`, is not running. */
struct door_timer {
    void (*fire)(struct door_timer *timer);
    int64_t due_ns;                 /* the loop's own, as the rest */
    struct door_timer *prev, *next; /* NULL while it is not running */
};
/* Fires once. A timer that runs already begins anew. */
void door_timer_start(struct door_loop *loop, struct door_timer *timer, int64_t after_ms);
void door_timer_stop(struct door_loop *loop, struct door_timer *timer);

#endif
