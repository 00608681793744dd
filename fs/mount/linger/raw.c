#include "fs/mount/linger/raw.h"

#include <poll.h>
#include <sys/uio.h>
#include <unistd.h>

#include "fs/mount/host/proc.h"

enum { REQUEST_PAGES_MAX = 1024 }; /* more than libfuse lets a WRITE have */

size_t raw_request_size(void)
{
    return REQUEST_PAGES_MAX * (size_t)getpagesize();
}

/* The kernel refuses an answer for which nobody waits, and that does no harm. */
static bool send_message(int device, uint64_t unique, int code, void *data, size_t len)
{
    struct fuse_out_header h = {.len = (uint32_t)(sizeof h + len), .error = code, .unique = unique};
    const struct iovec parts[] = {{&h, sizeof h}, {data, len}};

    return writev(device, parts, 2) > 0;
}

void raw_reply(int device, uint64_t unique, void *data, size_t len)
{
    send_message(device, unique, 0, data, len);
}

bool raw_fail(int device, uint64_t unique, int error)
{
    return send_message(device, unique, -error, NULL, 0);
}

void raw_poll_lost(int device, uint64_t unique)
{
    struct fuse_poll_out out = {.revents = POLLIN | POLLOUT | POLLERR};

    send_message(device, unique, 0, &out, sizeof out);
}

void raw_wake_polls(int device, const struct notebook *book)
{
    for (const struct note *n = book->notes; n < book->notes + book->n_notes; n++) {
        struct fuse_notify_poll_wakeup_out out = {.kh = n->poll};

        if (n->kind != NOTE_FREE && out.kh)
            send_message(device, 0, FUSE_NOTIFY_POLL, &out, sizeof out);
    }
}

void raw_resend(int device)
{
    enum { NOTIFY_RESEND = 7 }; /* older headers lack it */

    send_message(device, 0, NOTIFY_RESEND, NULL, 0);
}

bool raw_may_refuse(const struct fuse_in_header *h)
{
    return h->opcode != FUSE_FORGET && h->opcode != FUSE_BATCH_FORGET &&
           h->opcode != FUSE_RELEASE && h->opcode != FUSE_RELEASEDIR &&
           h->opcode != FUSE_INTERRUPT && h->opcode != FUSE_INIT;
}

void raw_refuse(int device, const struct fuse_in_header *h, int error)
{
    raw_fail(device, h->unique, h->opcode == FUSE_LOOKUP ? RAW_LOOKUP_ERRNO : error);
}

void old_workers_load(struct old_workers *w, const struct notebook *book)
{
    w->n = 0;
    for (size_t i = 0; i < NOTEBOOK_WORKERS; i++)
        if (book->workers[i])
            w->pids[w->n++] = book->workers[i];
}

void old_workers_sift(struct old_workers *w, struct notebook *book)
{
    for (size_t i = w->n; i-- > 0;) {
        if (proc_exists(w->pids[i]))
            continue;
        notebook_set_worker(book, w->pids[i], 0);
        w->pids[i] = w->pids[--w->n];
    }
}

bool old_workers_have(const struct old_workers *w, const struct fuse_in_header *h)
{
    for (size_t i = 0; i < w->n; i++)
        if (w->pids[i] == (pid_t)h->pid)
            return raw_may_refuse(h);
    return false;
}
