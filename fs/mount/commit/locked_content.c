#include "fs/mount/commit/locked_content.h"

#include <stdlib.h>

#include "fs/mount/commit/rules.h"
#include "fs/mount/file/pages.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/wait/work.h"

/* ---- What the open files of a holder see ---- */

bool locked_has_lost(const struct inode *in, pid_t session)
{
    for (const struct handle *h = handle_first(in); h; h = handle_next(h))
        if (h->lock_lost && !h->released && h->session == session)
            return true;
    return false;
}

bool locked_refuses_cut(const struct inode *in, pid_t tid)
{
    return locked_has_lost(in, proc_session(tid)) && !holder_is_thread(in, tid, true);
}

/* A page that has shown an open file's appends must come back to that open file. */
static bool serves_pages(const struct handle *writer)
{
    return writer->draft.has_pages || writer->draft.is_in_pages;
}

/* Whether an open file for writing only can serve the pages that `h` maps. It has no content of its
 * own, so the newest version and its edits must be all there is. It must be of the same process, or
 * its death would take that one's changes with it. */
static bool can_page_for(const struct handle *writer, const struct handle *h)
{
    struct store_attr attr;

    if (store_getattr(h->fs->reader, STORE_HEAD, h->in->ino, &attr))
        return false;
    if (serves_pages(writer))
        return true;
    for (const struct handle *o = handle_first(h->in); o; o = handle_next(o))
        if (o != writer && holder_has_written(o))
            return false;
    return h->writable && writer->tgid > 0 && writer->tgid == h->tgid && !writer->draft.lent;
}

struct handle *locked_pager(struct handle *h, bool writes)
{
    struct handle *writer = holder_writer(h->in);

    if (!writer || !pages_can_go_to(writer))
        return h;
    if (!writes && !serves_pages(writer) && !holder_lock_of(h))
        return h;
    if (writer->readable)
        return writer;
    if (!can_page_for(writer, h))
        return h;
    writer->draft.is_in_pages = true;
    return writer;
}

bool locked_has_pages_elsewhere(const struct handle *h)
{
    const struct handle *writer = handle_can_change_pages(h) ? holder_writer(h->in) : NULL;

    return writer && !writer->readable && writer->draft.has_pages && holder_lock_of(h);
}

int locked_truncate(struct handle *h, int64_t size)
{
    struct handle *pager =
        size > 0 && h->in->mapped && holder_lock_of(h) ? locked_pager(h, true) : h;
    int err;

    if (pager == h)
        return draft_truncate(h, size);
    err = cursor_catch_up(pager);
    pager->draft.has_pages = true; /* it has another holder's edit from now on */
    return err ? err : draft_truncate(pager, size);
}

bool locked_asks_as(const struct handle *writer, struct asker who)
{
    if (proc_is_in(who.tid, writer->tgid) || holder_is_thread(writer->in, who.tid, false))
        return true;
    if (proc_session(who.tid) != writer->session || who.fd == PROC_BY_PATH)
        return false;
    return who.fd == PROC_BY_UNKNOWN ||
           proc_can_write(who.tid,
                          who.fd); /* it has inherited that one, or opened it for writing */
}

/* A process sees its own writes through each descriptor that its lock covers. */
static void show_to_shared_readers(const struct handle *writer)
{
    for (const struct file_lock *l = holder_locks(writer->in); l; l = l->next)
        if ((l->h->tgid == writer->tgid || l->pid == writer->tgid) && holder_is_shared_reader(l->h))
            cursor_follow(l->h);
}

int locked_catch_up(struct handle *h)
{
    if (holder_is_shared_reader(h))
        return 0;
    if (h->writable && holder_lock_of(h))
        show_to_shared_readers(h);
    return holder_may_be(h) ||
                   ((draft_is_dirty(&h->draft) || h->draft.sent) && !draft_is_whole(&h->draft))
               ? cursor_catch_up(h)
               : 0;
}

/* Programs also read again at the end of the file, where the last read has found nothing. */
static bool continues_last_read(const struct handle *h, off_t off)
{
    return pinned_continues(&h->cursor.pinned, off) || (h->cursor.at_end && off == h->size);
}

/* A read at the start is left to the cursor, which knows whether a stat has just chosen its
 * version. After any other read, it has to begin anew. */
int locked_before_read(struct handle *h, off_t off)
{
    int err;

    if (off == 0 || !holder_is_shared_reader(h))
        return 0;
    err = continues_last_read(h, off) ? 0 : cursor_catch_up(h);
    h->cursor.began = true;
    return err;
}

/* ---- What comes before a request ---- */

/* Whether a holder can seek on the node although the kernel has not seen the edits there. */
static bool seeks_past_writer(const struct inode *in, const struct handle *writer)
{
    for (const struct handle *h = in != writer->in ? in->handles : NULL; h; h = h->next)
        if (!h->released && holder_lock_of(h))
            return true;
    return false;
}

/* Whether the thread can be told a size while the edits of the only writer stay private. A new
 * content does: nobody must see it empty, or a part of it, because somebody has looked. But such a
 * look voids the answer for an lseek, so the size that the kernel has must be right. */
static bool stays_private(const struct inode *in, struct handle *writer, pid_t tid,
                          const struct handle *asked)
{
    if (writer->draft.in_flight)
        return false;
    return cursor_catch_up(writer) || writer->size == writer->cursor.size ||
           (draft_is_whole(&writer->draft) && !writer->draft.size_crossed &&
            !seeks_past_writer(in, writer)) ||
           (asked && holder_lock_of(asked)) || proc_is_in(tid, writer->tgid);
}

bool locked_before_size(struct inode *in, pid_t tid, const struct handle *asked)
{
    const struct call holders = {.in = in, .is_for_locks = true};
    struct handle *writer = NULL;

    for (struct handle *h = holder_locks(in) ? handle_first(in) : NULL; h; h = handle_next(h)) {
        if (!holder_has_written(h))
            continue;
        if (writer)
            return rules_before(OP_SIZE, &holders);
        writer = h;
    }
    return writer && !stays_private(in, writer, tid, asked) && rules_before(OP_SIZE, &holders);
}

/* ---- The end of a lock ---- */

void locked_commit_edits(struct handle *h, bool closes, commit_then_cb then, void *data)
{
    const struct call c = {.in = h->in, .h = h, .is_for_locks = true, .closes = closes};

    rules_commit(OP_UNLOCK, &c, h->tgid, then, data);
}

void locked_commit_unasked(const struct inode *in, commit_then_cb then, void *data)
{
    rules_commit(OP_UNLOCK, &(struct call){.in = in, .is_for_locks = true}, 0, then, data);
}

struct flushing {
    struct handle *h; /* the caller has a reference */
    fuse_ino_t node;
    commit_then_cb then;
    void *data;
};

/* On a worker's thread. The kernel writes changed pages back before it drops them. */
static int flush_run(struct fs *fs, struct store_reader *reader, void *data)
{
    const struct flushing *f = data;

    (void)reader;
    return kernel_drop_file(fs, f->node) ? 0 : QE_STALE;
}

static void flushed(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct flushing *f = data;

    (void)req, (void)rev, (void)ino;
    if (err || fs->stage == FS_STOPPED)
        f->then(fs, f->data, err ? err : QE_SHUTDOWN);
    else
        locked_commit_edits(f->h, false, f->then, f->data);
    free(f);
}

void locked_commit(struct handle *h, commit_then_cb then, void *data)
{
    struct flushing *f;

    if (!h->in->mapped) {
        locked_commit_edits(h, false, then, data);
        return;
    }
    f = malloc(sizeof *f);
    if (!f) {
        then(h->fs, data, QE_NOMEM);
        return;
    }
    *f = (struct flushing){h, h->in->node, then, data};
    work_start(h->fs, flush_run, NULL, flushed, f);
}
