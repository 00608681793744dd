#include "fs/mount/file/clamp.h"

#include <time.h>

#include "fs/mount/file/handle.h"
#include "fs/mount/host/proc.h"
#include "store/base/clock.h"

enum { PAUSE_NS = 50000, PATIENCE_NS = 10000000 };

void clamp_opened(struct handle *h)
{
    h->clamp.met_shorter = h->in->kernel_size.given < h->size;
    for (const struct handle *other = h->in->handles; other; other = other->next)
        h->clamp.met_shorter = h->clamp.met_shorter || other->draft.cuts;
}

void clamp_note(const struct inode *in, int64_t size)
{
    for (struct handle *h = in->handles; h; h = h->next)
        h->clamp.met_shorter = h->clamp.met_shorter || size < h->size;
}

/* 0: it is not known. The loop itself waits a moment for the caller to sleep: with wait/caller.h,
 * other requests could come between this write and the commits that commit/late.c put before it. */
static uint64_t length_asked_by(pid_t tid)
{
    const int64_t deadline_ns = clock_boottime_ns() + PATIENCE_NS;
    struct proc_seen seen = proc_see(tid);

    while (seen.kind == PROC_CALL_AWAKE && clock_boottime_ns() < deadline_ns) {
        nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
        seen = proc_see(tid);
    }
    return seen.copy_length;
}

static bool ends_with_shorter_version(const struct handle *h, int64_t end)
{
    struct store_attr newest;

    return end < h->size && !store_getattr(h->fs->reader, STORE_HEAD, h->in->ino, &newest) &&
           newest.size == end;
}

/* Only the first call of a copy is compared. Newer releases of cp go on by read and write only
 * after that one, and their later calls just add what has been appended since. */
static bool may_end_early(const struct handle *h, pid_t tid, off_t off, size_t size, size_t left)
{
    const bool is_first = off == 0 || !h->clamp.has_copied;
    uint64_t asked;

    if (size >= left)
        return false;
    if (ends_with_shorter_version(h, off + (int64_t)size))
        return true;
    if (!is_first)
        return false;
    asked = length_asked_by(tid);
    if (asked)
        return asked > size;
    return h->clamp.met_shorter && !h->writable; /* a writer meets the sizes of its own edits */
}

bool clamp_check(struct handle *h, pid_t tid, off_t off, size_t size, size_t left)
{
    if (may_end_early(h, tid, off, size, left))
        return true;
    h->clamp.has_copied = true;
    return false;
}
