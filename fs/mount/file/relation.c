#include "fs/mount/file/relation.h"

#include "fs/mount/file/holder.h"
#include "fs/mount/host/proc.h"

bool relation_is_thread(const struct call *c, const struct handle *other)
{
    if (other == c->h || other->released)
        return false;
    return other->draft.replaced ||
           (c->h && c->h->apart && other->apart && other->tgid == c->h->tgid);
}

bool relation_is_script(const struct call *c, const struct handle *other)
{
    if (other == c->h || other->released || relation_is_thread(c, other))
        return false;
    if (c->h && c->h->draft.line && c->h->draft.line == other->draft.line)
        return true;
    return proc_is_in(c->tid, other->tgid) ||
           (handle_is_near(other, c->tid) && proc_descends(c->tid, other->tgid));
}

static bool takes_part(const struct call *c)
{
    if (c->is_for_locks)
        return true;
    return c->h ? holder_lock_of(c->h) != NULL : holder_is_thread(c->in, c->tid, true);
}

enum relation relation_of(const struct call *c, const struct handle *other)
{
    const bool is_locked = holder_lock_of(other);

    if (is_locked && takes_part(c))
        return REL_HOLDER;
    if (other == c->h)
        return REL_OWN;
    if (c->is_for_locks)
        return REL_STRANGER;
    if (relation_is_thread(c, other))
        return REL_THREAD;
    if (relation_is_script(c, other))
        return is_locked || (c->h && holder_lock_of(c->h)) ? REL_UNLOCKED : REL_SCRIPT;
    return other->session == proc_session(c->tid) ? REL_SESSION : REL_STRANGER;
}

void relation_opened(struct handle *h, pid_t tid)
{
    for (struct handle *o = h->own_trunc ? handle_first(h->in) : NULL; o; o = handle_next(o)) {
        if (o == h || !o->own_trunc || o->released || o->tgid != h->tgid)
            continue;
        if (!h->apart && tid == h->tgid && !proc_has_threads(tid))
            return;
        h->apart = o->apart = true;
    }
}
