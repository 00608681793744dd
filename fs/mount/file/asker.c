#include "fs/mount/file/asker.h"

#include "fs/mount/host/proc.h"

/* ---- By a path, or by a descriptor ---- */

static struct found *found_by(struct fs *fs, pid_t tid)
{
    return &fs->inodes->found[(unsigned)tid % FOUND_MAX];
}

void asker_found(struct fs *fs, pid_t tid, uint64_t node)
{
    *found_by(fs, tid) = (struct found){tid, node};
}

void asker_forget(struct fs *fs, pid_t tid)
{
    if (found_by(fs, tid)->tid == tid)
        found_by(fs, tid)->node = 0;
}

static bool has_written(const struct handle *h)
{
    return draft_is_pending(&h->draft) && !h->released;
}

bool asker_matters(const struct inode *in, pid_t tid)
{
    for (const struct handle *h = in ? handle_first(in) : NULL; h; h = handle_next(h)) {
        if (has_written(h) && handle_is_near(h, tid))
            return true;
        if (handle_is_clean_reader(h) && h->tid != tid && proc_is_in(tid, h->tgid))
            return true;
    }
    return false;
}

/* No LOOKUP comes for a name that the kernel keeps. Then nothing tells how the thread asks. */
struct asker asker_of(struct fs *fs, const struct inode *in, pid_t tid, int fd)
{
    const struct found *found = found_by(fs, tid);

    if (fd != PROC_BY_UNKNOWN || !in)
        return (struct asker){.tid = tid, .fd = fd};
    if (tid > 0 && found->tid == tid && found->node == in->node)
        return (struct asker){.tid = tid, .fd = PROC_BY_PATH};
    return (struct asker){.tid = tid, .fd = fd, .may_walk = in->name_kept};
}

/* ---- Writers ---- */

/* What the asker's process has opened. */
struct opened {
    struct handle *writer; /* with edits; the asking thread's own, if it has one */
    bool reads;            /* it has a clean reader */
    bool thread_reads;     /* the asking thread has opened one */
};

static struct opened opened_by(struct inode *in, pid_t tid)
{
    struct opened o = {0};

    for (struct handle *h = in->handles; h; h = h->next) {
        if (!proc_is_in(tid, h->tgid))
            continue;
        if (has_written(h) && (!o.writer || h->tid == tid))
            o.writer = h;
        o.reads = o.reads || handle_is_clean_reader(h);
        o.thread_reads = o.thread_reads || (handle_is_clean_reader(h) && h->tid == tid);
    }
    return o;
}

/* The descriptor is not known, and may be that of `writer` or that of a reader. The asker is told
 * the writer's size, so the readers that it may mean are offered the writer's content. False: they
 * cannot.
 */
static bool offer_edits(struct inode *in, pid_t tid, const struct opened *o,
                        const struct handle *writer)
{
    for (struct handle *h = in->handles; h; h = h->next) {
        const bool meant = o->thread_reads ? h->tid == tid : proc_is_in(tid, h->tgid);

        if (meant && handle_is_clean_reader(h) && !h->cursor.in_middle &&
            (writer->draft.in_flight || cursor_offer_edits(h, tid, writer)))
            return false;
    }
    return true;
}

/* A reader that another process of the session has opened may be the asker's by inheritance. */
static bool may_inherit_reader(const struct inode *in, const struct handle *writer)
{
    for (const struct handle *h = in->handles; h; h = h->next)
        if (handle_is_clean_reader(h) && !h->writable && h->session == writer->session)
            return true;
    return false;
}

struct handle *asker_writer(struct inode *in, struct asker who)
{
    struct handle *writer = who.fd == PROC_BY_PATH ? NULL : handle_dirty_of(in, who.tid);
    struct opened o;

    if (!writer)
        return NULL;
    o = opened_by(in, who.tid);
    if (o.writer && !o.reads)
        return o.writer;
    if (o.writer)
        writer = o.writer;
    if (who.fd != PROC_BY_UNKNOWN)
        return proc_can_write(who.tid, who.fd) ? writer : NULL;
    if (!o.writer)
        return who.may_walk || o.reads || may_inherit_reader(in, writer) ? NULL : writer;
    if (o.thread_reads && writer->tid != who.tid)
        return NULL;
    return offer_edits(in, who.tid, &o, writer) ? writer : NULL;
}

/* ---- Readers ---- */

/* Whether the asker may mean a descriptor that shows the committed content, as in `cmd <f >f`. The
 * last reader that it has opened or can have inherited decides. */
static bool means_committed(const struct handle *writer, struct asker who)
{
    if (who.fd == PROC_BY_PATH)
        return false;
    for (const struct handle *h = writer->in->handles; h; h = h->next)
        if (h != writer && h->readable && !h->released && proc_descends(who.tid, h->tgid))
            return h->writable ? h->session != writer->session : !h->cursor.peeks;
    return false;
}

const struct handle *asker_peeks_at(const struct inode *in, struct asker who, bool may_read)
{
    const struct handle *h = may_read ? handle_overwriter(in, who.tid) : NULL;

    if (h)
        return means_committed(h, who) ? NULL : h;
    h = handle_maker(in, who.tid);
    return h && h->draft.edits.n && h->size > 0 ? h : NULL;
}

static bool has_opened_reader(const struct inode *in, pid_t tid)
{
    for (const struct handle *h = in->handles; h; h = h->next)
        if (h->tid == tid && handle_is_clean_reader(h))
            return true;
    return false;
}

/* The first open file from `h` on that moves to the version which the asker is told, or NULL.
 *
 * The asker means the open files that its thread has opened (`own`). If there are none, and it asks
 * by a descriptor, it means those of its process. By a path it may ask for a purpose of its own,
 * while other threads read the file. */
static struct handle *next_meant(struct handle *h, struct asker who, bool own)
{
    if (!own && who.fd == PROC_BY_PATH)
        return NULL;
    for (; h; h = h->next) {
        if (!handle_is_clean_reader(h) || h->cursor.in_middle)
            continue;
        if (own ? h->tid == who.tid : proc_is_in(who.tid, h->tgid))
            break;
    }
    return h;
}

/* In a pool of threads, any of them may ask for an open file that another one has opened. */
static void pin_in_process(struct inode *in, pid_t tid, struct content *told)
{
    for (struct handle *h = in->handles; h; h = h->next) {
        const bool shows_other = h->cursor.base && h->cursor.base->id != told->id;

        if (shows_other && !h->cursor.was_read && proc_is_in(tid, h->tgid))
            cursor_pin_size(h, told);
    }
}

void asker_told(struct inode *in, struct asker who, struct store_attr *attr)
{
    const bool own = has_opened_reader(in, who.tid);
    struct handle *h = next_meant(in->handles, who, own);
    struct content *newest = NULL;

    if (h && attr->nlink && content_load(h->fs, in, h->uid, &newest, attr))
        return; /* they go on with what they have */
    for (; h; h = next_meant(h->next, who, own)) {
        if (!newest)
            cursor_choose_last(h);
        else if (own || !who.may_walk)
            cursor_choose(h, newest);
        else /* nothing tells how it asks, so the next read decides */
            cursor_offer(h, who.tid, newest);
    }
    if (newest && who.fd != PROC_BY_PATH)
        pin_in_process(in, who.tid, newest);
    content_unref(newest);
}
