#include "fs/mount/commit/waiter.h"

#include <errno.h>
#include <stdlib.h>
#include <utlist.h>

#include "fs/mount/commit/order.h"
#include "fs/mount/file/noted.h"
#include "fs/mount/host/proc.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { MARGIN_MS = 1000 }; /* lets a commit that ends at `timeout` report its own result first */

struct commit_waiter {
    struct commit_waiter *next;                      /* in inode.waiters */
    struct commit_waiter *prev_of_all, *next_of_all; /* in inode_table.waiters */
    struct handle *h;                                /* a reference */
    struct commit_call call;
    int64_t since_ns;

    /* The open file has no edits to send, and the call waits for those that were sent before. */
    bool wants_result;
    size_t n_in_flight; /* of those commits */
    int err;            /* the first failure among them */
};

void waiter_add(struct handle *h, const struct commit_call *call)
{
    struct commit_waiter *w = calloc(1, sizeof *w);

    if (!w) {
        commit_answer(h, call, QE_NOMEM);
        return;
    }
    *w = (struct commit_waiter){.h = h, .call = *call, .since_ns = clock_boottime_ns()};
    w->n_in_flight = draft_is_dirty(&h->draft) ? 0 : h->draft.in_flight;
    w->wants_result = w->n_in_flight > 0;
    handle_ref(h);
    LL_APPEND(h->in->waiters, w);
    DL_APPEND2(h->fs->inodes->waiters, w, prev_of_all, next_of_all);
}

/* It has been taken off the list of its file. */
static void waiter_free(struct commit_waiter *w)
{
    DL_DELETE2(w->h->fs->inodes->waiters, w, prev_of_all, next_of_all);
    handle_unref(w->h);
    free(w);
}

void waiters_note(const struct handle *h, int err)
{
    for (struct commit_waiter *w = h->in->waiters; w; w = w->next) {
        if (w->h != h || !w->n_in_flight)
            continue;
        w->n_in_flight--;
        w->err = err ? err : w->err;
    }
}

void waiters_run(struct inode *in)
{
    struct commit_waiter *w = in->waiters;

    in->waiters = NULL;
    for (struct commit_waiter *next; w; w = next) {
        next = w->next;
        if (w->n_in_flight) {
            LL_APPEND(in->waiters, w);
            continue;
        }
        if (w->wants_result)
            commit_answer(w->h, &w->call, w->err);
        else
            commit_start(w->h, &w->call);
        waiter_free(w);
    }
}

/* ---- Waits that end early ---- */

bool waiter_is_overdue(struct fs *fs, int64_t since_ns)
{
    return clock_boottime_ns() - since_ns > (fs->opt->timeout_ms + MARGIN_MS) * MS ||
           replica_writable(fs->replica) == QE_TIMEDOUT;
}

/* A process that is to end gets its answer, as in wait/pending.c. Its commit goes on waiting. */
static void release_caller(struct fs *fs, struct commit_waiter *w, int64_t now_ns)
{
    const pid_t tid = fuse_req_ctx(w->call.req)->pid;
    const bool has_signal = fuse_req_interrupted(w->call.req);
    bool ends;

    if (now_ns - w->since_ns < fs->opt->timeout_ms * MS)
        ends = has_signal && proc_is_dying(tid);
    else
        ends = proc_is_exiting(tid) || (has_signal && proc_is_asked_to_end(tid));
    if (ends) {
        fuse_reply_err(w->call.req, ETIMEDOUT);
        w->call.req = NULL;
    }
}

/* Its edits are lost, as they are when a commit fails. */
static void expire(struct commit_waiter *w)
{
    struct handle *h = w->h;

    if (!w->wants_result && w->call.kind != COMMIT_UNASKED && draft_is_dirty(&h->draft)) {
        draft_lose(h, QE_TIMEDOUT);
        order_break(h, QE_TIMEDOUT);
        noted_files(h->fs, h->in->node);
    }
    commit_answer(h, &w->call, QE_TIMEDOUT);
    waiter_free(w);
}

/* The answer to one call may end other waits. So the overdue ones are collected first. */
int waiters_tick(struct fs *fs)
{
    struct inode_table *table = fs->inodes;
    struct commit_waiter *overdue = NULL;
    int64_t now_ns;

    if (!table->waiters)
        return -1;
    now_ns = clock_boottime_ns();
    if (now_ns - table->waiters_checked_ns < WAITER_TICK_MS * MS)
        return WAITER_TICK_MS;
    table->waiters_checked_ns = now_ns;
    for (struct commit_waiter *w = table->waiters; w; w = w->next_of_all) {
        if (!w->call.is_for_close && waiter_is_overdue(fs, w->since_ns)) {
            LL_DELETE(w->h->in->waiters, w);
            LL_PREPEND(overdue, w);
        } else if (w->call.req) {
            release_caller(fs, w, now_ns);
        }
    }
    for (struct commit_waiter *next; overdue; overdue = next) {
        next = overdue->next;
        expire(overdue);
    }
    return WAITER_TICK_MS;
}
