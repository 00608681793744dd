/* Gives the kernel the size of a file.
 *
 * No notification can do that: the kernel takes a size only from the answer to a request. So a
 * worker asks for the attributes. It finds the file in the root, by a name that no file can have,
 * so it needs no path. These orders tell watchers nothing, and do not wait behind the queue. */
#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "fs/mount/inotify/replay_parts.h"
#include "store/base/clock.h"

struct replay_size {
    struct replay_item item; /* the first member; `running` while a worker has the order */
    replay_size_cb done;     /* NULL: it has been called */
    void *data;
    int64_t deadline_ns;
    struct replay_size *prev, *next;
};

/* The record stays while a worker has its order. */
static void end(struct replay *r, struct replay_size *s, int error)
{
    const replay_size_cb done = s->done;
    void *data = s->data;

    s->done = NULL;
    if (!s->item.running) {
        DL_DELETE(r->sizes, s);
        free(s);
    }
    if (done)
        done(data, error);
}

void replay_size(struct fs *fs, fuse_ino_t node, int wait_ms, replay_size_cb done, void *data)
{
    struct replay *r = fs->replay;
    struct replay_size *s = r->running ? malloc(sizeof *s) : NULL;

    if (!s) {
        done(data, r->running ? ENOMEM : ESHUTDOWN);
        return;
    }
    *s = (struct replay_size){.item = {.kind = REPLAY_SIZE,
                                       .applied_ns = clock_boottime_ns(),
                                       .ino = node,
                                       .parent = STORE_ROOT_INO,
                                       .name = r->no_name},
                              .deadline_ns = clock_boottime_ns() + wait_ms * INT64_C(1000000),
                              .done = done,
                              .data = data};
    DL_APPEND(r->sizes, s);
    replay__size_send(r);
}

static void send_one(struct replay *r, struct replay_worker *w, struct replay_size *s)
{
    int err;

    s->item.running = true;
    err = replay__send(r, w, &s->item);
    if (err)
        replay__size_reported(r, &s->item, fs_errno(err));
}

void replay__size_send(struct replay *r)
{
    for (struct replay_size *s = r->sizes, *next; s; s = next) {
        struct replay_worker *w = s->item.running ? NULL : replay__crew_idle(r, 0);

        next = s->next;
        if (w)
            send_one(r, w, s);
        else if (!s->item.running && replay__crew_is_gone(r))
            end(r, s, ESRCH);
        else if (!s->item.running)
            return;
    }
}

/* After EIO the worker is gone, and another one gets the order. */
void replay__size_reported(struct replay *r, struct replay_item *item, int error)
{
    struct replay_size *s = (struct replay_size *)item;

    item->running = false;
    if (error != EIO || !s->done || item->tries++ >= REPLAY_TRIES_MAX)
        end(r, s, error);
}

void replay__size_expire(struct replay *r, int64_t now_ns, int error)
{
    for (struct replay_size *s = r->sizes, *next; s; s = next) {
        next = s->next;
        if (s->deadline_ns < now_ns)
            end(r, s, error);
    }
}
