#include "fs/mount/file/clamp.h"

#include "fs/mount/file/handle.h"
#include "fs/mount/host/proc.h"

void clamp_opened(struct handle *h)
{
    h->clamp.opened_size = h->size;
    h->clamp.met_shorter = h->in->kernel_size.given < h->size;
    for (const struct handle *other = h->in->handles; other; other = other->next)
        h->clamp.met_shorter = h->clamp.met_shorter || other->draft.cuts;
}

void clamp_note(const struct inode *in, int64_t size)
{
    for (struct handle *h = in->handles; h; h = h->next)
        h->clamp.met_shorter = h->clamp.met_shorter || size < h->size;
}

/* Only the first call of a copy is compared. Newer releases of cp go on by read and write only
 * after that one, and their later calls just add what has been appended since. */
static bool is_first_call(const struct handle *h, off_t off)
{
    return off == 0 || !h->clamp.has_copied;
}

/* The open file may yet move to the newest version. */
bool clamp_awaits_caller(const struct handle *h, pid_t tid, off_t off, size_t size)
{
    const int64_t end = off + (int64_t)size;

    return is_first_call(h, off) && (end < h->size || end < cursor_newest_size(h)) &&
           proc_see(tid).kind == PROC_CALL_AWAKE;
}

static bool ends_with_shorter_version(const struct handle *h, int64_t end)
{
    struct store_attr newest;

    return end < h->size && !store_getattr(h->fs->reader, STORE_HEAD, h->in->ino, &newest) &&
           newest.size == end;
}

static bool may_end_early(const struct handle *h, pid_t tid, off_t off, size_t size, size_t left)
{
    uint64_t asked;

    if (size >= left)
        return false;
    if (ends_with_shorter_version(h, off + (int64_t)size))
        return true;
    if (!is_first_call(h, off))
        return false;
    asked = proc_see(tid).copy_length;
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

bool clamp_doubts_read(const struct handle *h)
{
    return !h->writable && !h->cursor.was_read &&
           (h->clamp.met_shorter || h->size > h->clamp.opened_size || h->cursor.offer);
}

bool clamp_refuses_read(const struct handle *h, pid_t tid)
{
    return clamp_doubts_read(h) && proc_see(tid).copy_length;
}
