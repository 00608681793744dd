#include "fs/mount/linger/backlog.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fs/mount/host/handover.h"
#include "fs/common/hash.h"
#include "fs/mount/host/proc.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum {
    BYTES_MAX = 64 << 20,
    LOOKS_MAX = 1024, /* into /proc, in one call */
    REDIRECT_MS = 250,
};

struct backlog_request {
    uint64_t unique; /* the key */
    bool may_die;    /* its caller got a signal, or may be closing its files at its end */
    UT_hash_handle hh;
    uint64_t message[];
};

static const struct fuse_in_header *header_of(const struct backlog_request *r)
{
    return (const void *)r->message;
}

bool backlog_begin(struct backlog *b)
{
    b->room = malloc(raw_request_size());
    old_workers_load(&b->workers, b->book);
    raw_wake_polls(b->device, b->book);
    return b->room;
}

bool backlog_has_room(const struct backlog *b)
{
    return b->bytes < BYTES_MAX;
}

/* The holder of a lock has to learn of its loss before another machine gets the lock. */
static bool polls_lost_file(const struct backlog *b, const struct fuse_in_header *h)
{
    const struct fuse_poll_in *in = (const void *)(h + 1);
    const struct note *n = h->opcode == FUSE_POLL ? note_of(b->book, in->fh) : NULL;

    return n && (n->kind == NOTE_CONTROL || (n->bits & NOTE_LOCKED));
}

static bool keep(struct backlog *b, const struct fuse_in_header *h)
{
    const struct fuse_interrupt_in *interrupt = (const void *)(h + 1);
    struct backlog_request *r = calloc(1, sizeof *r + HANDOVER_PADDED(h->len)), *target = NULL;

    if (!r)
        return false;
    if (h->opcode == FUSE_INTERRUPT)
        HASH_FIND(hh, b->requests, &interrupt->unique, sizeof interrupt->unique, target);
    if (target)
        target->may_die = true;
    memcpy(r->message, h, h->len);
    r->unique = h->unique;
    r->may_die = h->opcode == FUSE_FLUSH;
    HASH_ADD(hh, b->requests, unique, sizeof r->unique, r);
    if (!r->hh.tbl) {
        free(r);
        return false;
    }
    b->bytes += HANDOVER_PADDED(h->len);
    return true;
}

/* Process 1 never waits, because it may be the one that starts the next daemon. */
bool backlog_read(struct backlog *b)
{
    const struct fuse_in_header *h = b->room;

    if (read(b->device, b->room, raw_request_size()) < 0)
        return errno == EAGAIN || errno == EINTR || errno == ENOENT;
    if ((raw_may_refuse(h) && proc_is_of_init((pid_t)h->pid)) || old_workers_have(&b->workers, h))
        raw_refuse(b->device, b->book, h, ENOTCONN);
    else if (polls_lost_file(b, h))
        raw_poll_lost(b->device, h->unique);
    else if (!keep(b, h))
        raw_fail(b->device, h->unique, ENOMEM);
    return true;
}

void backlog_free_killed(struct backlog *b)
{
    int looks = 0;

    for (struct backlog_request *r = b->requests, *next; r && looks < LOOKS_MAX; r = next) {
        const struct fuse_in_header *h = header_of(r);

        next = r->hh.next;
        looks += r->may_die;
        if (!r->may_die || !h->pid || !proc_is_dying((pid_t)h->pid))
            continue;
        raw_refuse(b->device, b->book, h, EINTR);
        b->bytes -= HANDOVER_PADDED(h->len);
        HASH_DEL(b->requests, r);
        free(r);
    }
}

bool backlog_send(const struct backlog *b, int sock)
{
    for (const struct backlog_request *r = b->requests; r; r = r->hh.next) {
        const size_t len = HANDOVER_PADDED(header_of(r)->len);

        if (send(sock, r->message, len, MSG_NOSIGNAL) != (ssize_t)len)
            return false;
    }
    return true;
}

/* After ESTALE the kernel walks a path again, from its start. It may ask the old mount several
 * times before that. The connection ends by itself with its last caller, unless files are open. */
void backlog_redirect(int device, const struct buf *sent)
{
    const int64_t end_ms = clock_boottime_ns() / MS + REDIRECT_MS;
    struct pollfd more = {.fd = device, .events = POLLIN};
    struct fuse_in_header *room = malloc(raw_request_size());
    int64_t left_ms;

    for (size_t at = 0; at < sent->len;) {
        const struct fuse_in_header *h = (const void *)(sent->data + at);

        raw_fail(device, h->unique, ESTALE);
        at += HANDOVER_PADDED(h->len);
    }
    while (room && (left_ms = end_ms - clock_boottime_ns() / MS) > 0 &&
           poll(&more, 1, (int)left_ms) > 0 && !(more.revents & POLLERR))
        if (read(device, room, raw_request_size()) > 0)
            raw_fail(device, room->unique, ESTALE);
    free(room);
}
