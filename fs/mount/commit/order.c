#include "fs/mount/commit/order.h"

#include <fcntl.h>

#include "fs/mount/commit/commit.h"
#include "fs/mount/file/holder.h"
#include "fs/mount/host/proc.h"

enum { ANCESTORS_MAX = 32 }; /* a process that is further below the opener counts as a stranger */

/* ---- Scripts and lines ---- */

static bool descends_from(pid_t tid, const struct handle *h)
{
    for (int i = 0; i < ANCESTORS_MAX && tid > 0 && proc_session(tid) == h->session; i++) {
        if (proc_is_in(tid, h->tgid))
            return true;
        tid = proc_parent(tid);
    }
    return false;
}

bool order_is_apart(const struct handle *other, const struct handle *h, pid_t tid)
{
    if (other == h || !other->apart)
        return false;
    if (h && h->apart)
        return h->tgid == other->tgid;
    return tid != other->tid && proc_is_in(tid, other->tgid);
}

bool order_is_of_script(const struct handle *other, const struct handle *h, pid_t tid)
{
    if (other == h || other->released || order_is_apart(other, h, tid))
        return false;
    return (h && h->line && h->line == other->line) || proc_is_in(tid, other->tgid) ||
           descends_from(tid, other);
}

/* The same, for open files that no lock keeps in order. */
static bool is_in_order(const struct handle *other, const struct handle *h, pid_t tid)
{
    return other != h && !holder_lock_of(other) && !(h && holder_lock_of(h)) &&
           order_is_of_script(other, h, tid);
}

struct handle *order_has_written(const struct inode *in, const struct handle *h, pid_t tid)
{
    for (struct handle *o = handle_first(in); o; o = handle_next(o))
        if ((o->dirty || o->in_flight) && order_is_of_script(o, h, tid))
            return o;
    return NULL;
}

static void join_lines(struct handle *a, struct handle *b)
{
    const uint64_t old = b->line;

    if (!a->line)
        a->line = ++a->fs->n_lines;
    for (struct handle *o = handle_first(a->in); o; o = handle_next(o))
        if (o == b || (old && o->line == old))
            o->line = a->line;
}

void order_break(const struct handle *h, int err)
{
    for (struct handle *o = h->line ? handle_first(h->in) : NULL; o; o = handle_next(o))
        if (o != h && o->line == h->line && !edits_are_whole(&o->edits))
            handle_lose_edits(o, err);
}

void order_end(struct handle *h)
{
    const uint64_t line = h->line;

    for (struct handle *o = line ? handle_first(h->in) : NULL; o; o = handle_next(o))
        if (o->line == line && edits_are_whole(&o->edits)) /* the next content has begun */
            return;
    for (struct handle *o = line ? handle_first(h->in) : NULL; o; o = handle_next(o))
        if (o->line == line)
            o->line = 0;
}

/* ---- The rules ---- */

static bool edits_old_content(const struct edits *e)
{
    return e->n && !edits_are_whole(e);
}

static bool only_appends(const struct edits *e)
{
    return e->n == 1 && e->list[0].kind == STORE_EDIT_APPEND;
}

/* Commits the script's other open files whose edits are `due`. True: commits are on their way. */
static bool commit_earlier(const struct inode *in, const struct handle *h, pid_t tid,
                           bool (*due)(const struct edits *e))
{
    bool waits = false;

    for (struct handle *o = handle_first(in); o; o = handle_next(o)) {
        if (!(due(&o->edits) || o->unasked) || !is_in_order(o, h, tid))
            continue;
        if (!o->in_flight)
            commit_idle(o);
        waits = waits || o->in_flight;
    }
    return waits;
}

/* An open file also waits for its own such commit, or it could keep another use waiting. */
bool order_before_use(const struct inode *in, const struct handle *h, pid_t tid)
{
    return commit_earlier(in, h, tid, edits_old_content) || (h && h->unasked && !holder_lock_of(h));
}

bool order_before_seek(const struct handle *h, pid_t tid)
{
    for (const struct handle *o = handle_first(h->in); o; o = handle_next(o))
        if (o->unasked && (o == h ? !holder_lock_of(h) : is_in_order(o, h, tid)))
            return true;
    return false;
}

bool order_shares(int flags)
{
    return (flags & (O_ACCMODE | O_TRUNC | O_EXCL)) == O_RDWR;
}

bool order_before_open(const struct inode *in, pid_t tid, int flags)
{
    return !in->creation &&
           commit_earlier(in, NULL, tid, order_shares(flags) ? edits_old_content : only_appends);
}

bool order_before_sharing(const struct inode *in, pid_t tid, int flags)
{
    bool waits = false;

    if (!in->creation || !order_shares(flags))
        return false;
    for (struct handle *o = in->handles; o; o = o->next) {
        if (!o->makes || !o->readable || edits_are_whole(&o->edits) || proc_is_in(tid, o->tgid))
            continue;
        if (o->dirty && creation_is_local(in))
            commit_idle(o);
        waits = waits || o->in_flight;
    }
    return waits;
}

struct handle *order_content(const struct inode *in, struct handle *h, pid_t tid)
{
    if (h && (!h->writable || h->failed || h->broken || edits_are_whole(&h->edits)))
        return h;
    for (struct handle *o = handle_first(in); o; o = handle_next(o))
        if (edits_are_whole(&o->edits) && is_in_order(o, h, tid))
            return o;
    return h;
}

struct handle *order_last_writer(struct handle *h, pid_t tid)
{
    struct handle *writer = h;

    for (struct handle *o = h->writable ? handle_first(h->in) : NULL; o; o = handle_next(o))
        if (o->edits.n && !o->bare && is_in_order(o, h, tid) &&
            (!writer->edits.n || handle_wrote_later(o, writer)))
            writer = o;
    return writer;
}

bool order_is_overtaken(int64_t bare, const struct store_attr *now)
{
    return now->version != bare - 1;
}

static bool is_overtaken(const struct handle *h)
{
    struct store_attr now;

    return h->bare && !creation_is_private(h->fs, h->in) &&
           !store_getattr(h->fs->reader, STORE_HEAD, h->in->ino, &now) &&
           order_is_overtaken(h->bare, &now);
}

void order_outdate(const struct inode *in, const struct handle *h, pid_t tid)
{
    for (struct handle *o = handle_first(in); o; o = handle_next(o))
        if (o->readable && o->writable && !o->follows && is_in_order(o, h, tid))
            o->follows = true;
}

static void set_apart(struct handle *h, pid_t tid)
{
    for (struct handle *o = h->own_trunc ? handle_first(h->in) : NULL; o; o = handle_next(o)) {
        if (o == h || !o->own_trunc || o->released || h->tgid <= 0 || o->tgid != h->tgid)
            continue;
        if (!h->apart && tid == h->tgid && !proc_has_threads(tid))
            return;
        h->apart = o->apart = true;
    }
}

void order_committed(const struct handle *h)
{
    for (struct handle *o = h->apart ? handle_first(h->in) : NULL; o; o = handle_next(o))
        if (order_is_apart(o, h, h->tid) && edits_are_whole(&o->edits) &&
            o->written_ns < h->opened_ns)
            o->replaced = true;
}

/* Whether a chmod or a chown of the thread concerns the edits of `o`. */
static bool is_for_rights(const struct handle *o, pid_t tid)
{
    return order_is_of_script(o, NULL, tid) || (!o->released && order_is_apart(o, NULL, tid));
}

bool order_before_rights(const struct inode *in, pid_t tid)
{
    for (const struct handle *o = handle_first(in); o; o = handle_next(o))
        if (o->in_flight && is_for_rights(o, tid))
            return true;
    return false;
}

static bool replaces_bytes(const struct handle *h)
{
    return edits_are_whole(&h->edits) || (h->edits.n && h->store_size && !only_appends(&h->edits));
}

bool order_set_rights(const struct inode *in, pid_t tid, const struct store_op *set,
                      const struct store_attr *now)
{
    bool any = false;

    for (struct handle *o = now->size ? handle_first(in) : NULL; o; o = handle_next(o)) {
        if (!(replaces_bytes(o) || o->rights.valid) || !is_for_rights(o, tid))
            continue;
        rights_add(&o->rights, set, now);
        any = true;
    }
    return any;
}

void order_show_rights(const struct inode *in, pid_t tid, struct store_attr *attr)
{
    for (const struct handle *o = handle_first(in); o; o = handle_next(o))
        if (o->rights.valid && is_for_rights(o, tid)) {
            rights_show(&o->rights, attr);
            return;
        }
}

bool order_has_rights(const struct inode *in)
{
    for (const struct handle *o = handle_first(in); o; o = handle_next(o))
        if (o->rights.valid)
            return true;
    return false;
}

bool order_before_rename(const struct inode *in, pid_t tid)
{
    for (const struct handle *o = handle_first(in); o; o = handle_next(o))
        if (o->in_flight && o->released && o->session == proc_session(tid))
            return true;
    return false;
}

/* The edits of `from` are void. Its rights go with those of `to`. */
static void void_for(struct handle *from, struct handle *to)
{
    if (from->rights.valid)
        to->rights = from->rights;
    handle_void_edits(from);
}

void order_opened(struct handle *h, pid_t tid)
{
    set_apart(h, tid);
    h->follows = h->readable && h->writable && order_has_written(h->in, h, tid);
}

int order_edit(const struct inode *in, struct handle **h, pid_t tid)
{
    struct handle *user = *h, *owner = order_content(in, user, tid);
    int err = 0;

    order_outdate(in, user, tid);
    for (struct handle *o = handle_first(in); o; o = handle_next(o))
        if (o->truncates && is_in_order(o, user, tid))
            o->truncates = false; /* the file was empty, so that O_TRUNC has nothing to remove */
    if (owner == user)
        return 0;
    if (is_overtaken(owner)) {
        if (user || !owner->rights.valid) /* else its commit sets only the rights */
            void_for(owner, user);
        return 0;
    }
    if (user)
        join_lines(owner, user);
    if (!user || owner->size > 0) {
        *h = owner;
        return 0;
    }
    err = handle_truncate(user, 0);
    if (!err)
        void_for(owner, user);
    return err;
}

bool order_empty(struct handle *h, pid_t tid)
{
    bool any = false;

    order_outdate(h->in, h, tid);
    for (struct handle *o = handle_first(h->in); o; o = handle_next(o)) {
        if (!o->edits.n || !is_in_order(o, h, tid))
            continue;
        join_lines(o, h);
        void_for(o, h);
        any = true;
    }
    return any;
}
