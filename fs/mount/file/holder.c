#include "fs/mount/file/holder.h"

#include "fs/mount/file/relation.h"
#include "fs/mount/host/proc.h"

const struct file_lock *holder_locks(const struct inode *in)
{
    return in->real ? in->real->locks : in->locks;
}

bool holder_has_several(const struct inode *in)
{
    const struct file_lock *first = holder_locks(in);

    for (const struct file_lock *l = first; l; l = l->next)
        if (l->owner != first->owner)
            return true;
    return false;
}

/* The owner is the process that took the lock, or that opened the file. Writers of its session take
 * part in an exclusive lock, too: the command of flock(1) opens the file by itself. */
static bool covers(const struct file_lock *l, pid_t tgid, pid_t session, bool writes)
{
    if (tgid > 0 && (tgid == l->h->tgid || tgid == l->pid))
        return true;
    return writes && l->exclusive && session == l->h->session;
}

/* What a process of the session has begun to write before the lock was taken stays its own. */
static bool takes_part(const struct handle *h, const struct file_lock *l)
{
    const bool earlier = draft_is_dirty(&h->draft) && h->draft.dirty_ns < l->granted_ns;

    return h->n_locks ? l->h == h : covers(l, h->tgid, h->session, h->writable && !earlier);
}

const struct file_lock *holder_lock_of(const struct handle *h)
{
    const struct file_lock *l = holder_locks(h->in);

    while (l && !takes_part(h, l))
        l = l->next;
    if (!l && draft_has_pages(&h->draft)) /* the pages may be any holder's */
        return holder_locks(h->in);
    return l;
}

bool holder_may_be(const struct handle *h)
{
    for (const struct file_lock *l = h->writable ? holder_locks(h->in) : NULL; l; l = l->next)
        if (h->session == l->h->session)
            return true;
    return holder_lock_of(h) != NULL;
}

bool holder_is_shared_reader(const struct handle *h)
{
    const struct file_lock *l = !h->writable && h->n_locks == 1 ? holder_lock_of(h) : NULL;

    return l && l->whole && !l->exclusive;
}

bool holder_is_thread(const struct inode *in, pid_t tid, bool writes)
{
    const pid_t tgid = proc_tgid(tid), session = proc_session(tid);

    for (const struct file_lock *l = holder_locks(in); l; l = l->next)
        if (covers(l, tgid, session, writes))
            return true;
    return false;
}

bool holder_has_written(const struct handle *h)
{
    return draft_is_pending(&h->draft) && holder_lock_of(h);
}

struct handle *holder_writer(const struct inode *in)
{
    struct handle *writer = NULL;

    for (struct handle *h = holder_locks(in) ? handle_first(in) : NULL; h; h = handle_next(h))
        if (holder_has_written(h) && (!writer || draft_is_later(&h->draft, &writer->draft)))
            writer = h;
    return writer;
}

bool holder_excludes(const struct inode *in, off_t off, size_t size)
{
    for (const struct file_lock *l = holder_locks(in); l; l = l->next)
        if (l->exclusive && l->start <= off && off + (off_t)size - 1 <= l->end)
            return true;
    return false;
}

/* Whether `h` was opened under a lock that its process or an ancestor holds through another open
 * file, as by the command of flock(1). Other open files of the session may be idle, or wait for the
 * lock. So may those of the children of a lock's owner that has lost its own changes. */
static bool is_under_lock_of_script(const struct handle *h, const struct handle *loser)
{
    const struct file_lock *l = h->n_locks || h->flocks ? NULL : holder_lock_of(h);
    const struct call c = call_by(h, h->tgid);

    return l && l->whole && l->exclusive && h->opened_ns >= l->granted_ns &&
           !covers(l, loser->tgid, loser->session, false) && relation_is_script(&c, l->h);
}

void holder_pages_lost(const struct handle *h, int err)
{
    if (!h->draft.has_pages)
        return;
    for (const struct file_lock *l = holder_locks(h->in); l; l = l->next)
        if (l->exclusive && l->h != h && !draft_untold(&l->h->draft))
            draft_refuse(l->h, err, false);
    for (struct handle *o = h->in->handles; o; o = o->next) {
        if (o == h || !handle_can_change_pages(o) || draft_untold(&o->draft))
            continue;
        if (!holder_locks(h->in))
            draft_refuse(o, err, false);
        else if (is_under_lock_of_script(o, h))
            o->lost_pages = true;
    }
}
