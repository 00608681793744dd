#include "fs/mount/file/handle.h"

#include <assert.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "fs/mount/file/asker.h"
#include "fs/mount/file/dirty.h"
#include "fs/mount/file/dropped.h"
#include "fs/mount/file/holder.h"
#include "fs/mount/file/loss.h"
#include "fs/mount/file/noted.h"
#include "fs/mount/file/pages.h"
#include "fs/mount/file/size.h"
#include "fs/mount/host/proc.h"
#include "store/base/clock.h"

enum { CHOICE_MS = 100 }; /* handle_end_choice */

struct handle *handle_new(struct fs *fs, struct inode *in, int flags, const struct fuse_ctx *ctx)
{
    struct handle *h = calloc(1, sizeof *h);

    if (!h)
        return NULL;
    h->fs = fs;
    h->in = in;
    h->refs = 1;
    h->readable = (flags & O_ACCMODE) != O_WRONLY;
    h->writable = (flags & O_ACCMODE) != O_RDONLY;
    h->append = flags & O_APPEND;
    h->sync = flags & O_DSYNC; /* a bit of O_SYNC */
    h->own_trunc = flags & O_TRUNC;
    h->uid = ctx->uid;
    h->opened_ns = clock_boottime_ns();
    h->tid = ctx->pid;
    handle_opener(h, ctx->pid);
    h->number = handle_number(in, ctx->pid);
    asker_forget(fs, ctx->pid);
    DL_PREPEND(in->handles, h);
    atomic_fetch_add(&fs->n_open, 1);
    return h;
}

static struct handle *first_from(const struct inode *in)
{
    while (in && !in->handles)
        in = in->next_alias;
    return in ? in->handles : NULL;
}

struct handle *handle_first(const struct inode *in)
{
    return first_from(in->real ? in->real : in);
}

struct handle *handle_next(const struct handle *h)
{
    return h->next ? h->next : first_from(h->in->next_alias);
}

uint64_t handle_number(const struct inode *in, pid_t tid)
{
    const bool by_descriptor = in->real && !in->stands_in; /* no name leads to such an alias */
    const struct handle *h = handle_first(in);
    uint64_t number = in->node;

    while (h && h->number == in->node)
        h = handle_next(h);
    for (h = h ? handle_first(in) : NULL; h; h = handle_next(h)) {
        if (h->released || (by_descriptor && h->in != in) || !proc_is_in(tid, h->tgid))
            continue;
        number = h->number;
        if (h->in == in)
            break;
    }
    return number;
}

void handle_opener(struct handle *h, pid_t tid)
{
    h->tgid = proc_tgid(tid);
    h->session = proc_session(tid);
}

void handle_ref(struct handle *h)
{
    h->refs++;
}

/* Has to be called after each change of `view`. */
static void count_view(struct handle *h)
{
    content_count(h->fs, h->view.cap, &h->view_counted);
}

static void drop_view(struct handle *h)
{
    buf_fini(&h->view);
    h->has_view = false;
    count_view(h);
}

/* Whether the view may grow to `size` bytes. 0 or QE_NOMEM. */
static int view_admit(const struct handle *h, size_t size)
{
    return size > h->view_counted ? content_admit(h->fs, size - h->view_counted, h->uid) : 0;
}

void handle_unref(struct handle *h)
{
    struct inode *in = h->in;

    assert(h->refs);
    if (--h->refs)
        return;
    assert(!h->in_flight); /* a commit has a reference */
    handle_drop_edits(h);
    if (h->note && (h->note->bits & NOTE_RELEASED))
        noted_release(h);
    content_unref(h->base);
    content_unref(h->offer);
    content_unref(h->paged);
    drop_view(h);
    if (h->poll)
        fuse_pollhandle_destroy(h->poll);
    DL_DELETE(in->handles, h);
    atomic_fetch_sub(&h->fs->n_open, 1);
    inode_unused(h->fs, in);
    free(h);
}

void handle_give_edits(struct handle *h, struct edits *out)
{
    assert(!out->n);
    *out = h->edits;
    h->edits = (struct edits){0};
    h->dirty = h->wrote = h->lent = h->kills_priv = h->replaced = false;
    h->bare = 0;
    dirty_note(h);
}

void handle_drop_edits(struct handle *h)
{
    struct edits edits = {0};

    handle_give_edits(h, &edits);
    h->rights = (struct rights){0};
    edits_fini(&edits);
}

void handle_void_edits(struct handle *h)
{
    handle_drop_edits(h);
    h->has_view = h->truncates = false;
    h->base_old = true;
}

bool handle_has_new_content(const struct handle *h)
{
    return h->truncates || h->whole_in_flight || edits_are_whole(&h->edits);
}

void handle_lose_edits(struct handle *h, int err)
{
    if (h->dirty)
        dropped_note(h, qfs_strerror(err));
    if (h->dirty || (!h->failed && !h->broken))
        loss_note(h, (struct loss_of){err, .is_new_content = handle_has_new_content(h)});
    holder_pages_lost(h, err);
    handle_drop_edits(h);
    h->has_view = false;
    h->failed = err;
}

void handle_fail(struct handle *h, int err)
{
    bool from_nothing = h->makes && h->store_size == 0 && !h->in_flight; /* made by O_EXCL, as cp does, and still empty */

    if (creation_is_local(h->in) || edits_are_whole(&h->edits) || h->truncates || from_nothing)
        handle_lose_edits(h, err); /* else an old content remains, and is changed as far as the edits came */
}

int handle_load(struct handle *h)
{
    struct store_attr attr;
    int err;

    if (h->readable)
        err = content_load(h->fs, h->in, h->uid, &h->base, &attr);
    else
        err = store_getattr(h->fs->reader, STORE_HEAD, h->in->ino, &attr);
    if (err == QE_NOENT && h->readable) /* deleted after the kernel had found its name: it can be opened, as on any disk */
        err = content_load_deleted(h->fs, h->in, h->uid, &h->base, &attr);
    else if (err == QE_NOENT)
        err = content_deleted_at(h->fs, h->in->ino, &attr) ? 0 : QE_NOENT;
    if (err)
        return err;
    h->size = h->store_size = attr.size;
    inode_keep(h->in, &attr);
    return 0;
}

/* The size of a content of `size` bytes after all edits of the open file. */
static int64_t size_with_edits(const struct handle *h, int64_t size)
{
    for (const struct sent_edits *s = h->sent; s; s = s->next)
        size = edits_size(&s->edits, size);
    return edits_size(&h->edits, size);
}

/* Moves an open file to the version `attr`, with its content `c`: takes the reference. */
static void handle_show(struct handle *h, struct content *c, const struct store_attr *attr)
{
    content_unref(h->base);
    content_unref(h->offer);
    h->base = c;
    h->offer = NULL;
    h->base_old = h->began = h->in_middle = false;
    drop_view(h);
    h->store_size = attr->size;
    h->size = size_with_edits(h, attr->size);
    noted_file(h);
}

/* Loads the version that a deleted file had last. QE_NOENT: the open file has nothing to get from it. */
static int load_last(struct handle *h, struct content **c, struct store_attr *attr)
{
    int64_t at;

    if (h->has_last || h->in_flight || h->peeks || creation_is_private(h->fs, h->in) || h->fs->stage == FS_STOPPED)
        return QE_NOENT;
    at = content_deleted_at(h->fs, h->in->ino, attr);
    if (!at)
        return QE_NOENT;
    *c = NULL;
    if (h->base && h->base->id == attr->content) {
        *c = h->base;
        h->base->refs++;
    }
    return *c || !h->readable ? 0 : content_load_at(h->fs, h->in, at, h->uid, c, attr);
}

int handle_show_last(struct handle *h)
{
    struct content *c;
    struct store_attr attr;
    const int err = load_last(h, &c, &attr);

    if (err)
        return err == QE_NOENT ? 0 : err;
    handle_show(h, c, &attr);
    h->has_last = true;
    return 0;
}

/* Moves an open file to the newest version. */
static int handle_advance(struct handle *h)
{
    struct content *c;
    struct store_attr attr;
    int err;

    if (creation_is_private(h->fs, h->in))
        return 0;
    c = NULL;
    err = h->readable ? content_load(h->fs, h->in, h->uid, &c, &attr) : store_getattr(h->fs->reader, STORE_HEAD, h->in->ino, &attr);
    if (err == QE_NOENT) {
        h->base_old = false;
        return handle_show_last(h);
    }
    if (err)
        return err;
    handle_show(h, c, &attr);
    return 0;
}

static int handle_make_view(struct handle *h);

static int stored_attr(const struct handle *h, struct store_attr *attr)
{
    if (creation_is_private(h->fs, h->in) || h->fs->stage == FS_STOPPED)
        return QE_NOENT;
    return store_getattr(h->fs->reader, STORE_HEAD, h->in->ino, attr);
}

/* The attributes of the version to which the open file can move. QE_NOENT: the store does not have the
 * file, or a commit is on its way whose edits were not kept. */
static int newest_attr(const struct handle *h, struct store_attr *attr)
{
    size_t n_sent = 0;

    for (const struct sent_edits *s = h->sent; s; s = s->next)
        n_sent++;
    return n_sent == h->in_flight ? stored_attr(h, attr) : QE_NOENT;
}

int handle_catch_up(struct handle *h)
{
    struct store_attr attr;
    int err = newest_attr(h, &attr);

    if (err)
        return err == QE_NOENT ? handle_show_last(h) : err;
    if (h->base_old || (h->readable ? !h->base || h->base->id != attr.content : h->store_size != attr.size))
        err = handle_advance(h);
    return !err && (h->dirty || h->sent) && h->readable ? handle_make_view(h) : err; /* it is shown while the edits are on their way */
}

int64_t handle_newest_size(const struct handle *h)
{
    struct store_attr attr;

    if (!newest_attr(h, &attr))
        return size_with_edits(h, attr.size);
    /* The edits on their way are not known any more. Without a truncation they shorten nothing. */
    return !h->cuts && !stored_attr(h, &attr) && attr.size > h->size ? attr.size : h->size;
}

void handle_sent(struct handle *h, struct sent_edits *sent)
{
    struct store_attr attr;
    struct edits edits = sent->edits;

    assert(h->in_flight && !h->edits.n);
    sent->edits = (struct edits){0}; /* they do not count for the size at which they begin */
    LL_APPEND(h->sent, sent);
    edits_place(&edits, size_with_edits(h, newest_attr(h, &attr) ? h->store_size : attr.size));
    sent->edits = edits;
}

/* Readers that were offered edits are offered the newest version instead. The writer may have gone on before it committed. */
static void renew_offers(const struct inode *in)
{
    struct store_attr attr;

    for (struct handle *o = in->handles; o; o = o->next)
        if (o->offer && o->offer->id == CONTENT_EDITED && o->fs->stage != FS_STOPPED)
            (void)handle_offer(o, o->offered_to, &attr); /* or it goes on with what it has */
}

void handle_settled(struct handle *h, struct sent_edits *sent)
{
    struct store_attr attr;

    assert(h->in_flight);
    h->has_last = stored_attr(h, &attr) == QE_NOENT; /* then only its view may have these edits */
    if (h->sent)
        LL_DELETE(h->sent, sent);
    h->in_flight--;
    h->rights = (struct rights){0}; /* none are set while a commit is on its way */
    h->cuts = h->cuts && (h->in_flight || h->dirty);
    h->base_old = true;
    renew_offers(h->in);
}

bool handle_is_clean_reader(const struct handle *h)
{
    return h->readable && !h->released && !h->dirty && !h->in_flight && !h->peeks;
}

bool handle_is_behind(const struct handle *h, const struct store_attr *attr)
{
    return h->base && handle_is_clean_reader(h) && h->base->id != attr->content;
}

int handle_choose(struct handle *h, struct store_attr *attr)
{
    struct content *c;
    int err = 0;

    assert(handle_is_clean_reader(h));
    content_unref(h->offer);
    h->offer = NULL;
    if (!h->base || h->base->id != attr->content) {
        err = content_load(h->fs, h->in, h->uid, &c, attr);
        if (!err)
            handle_show(h, c, attr);
    }
    if (err)
        return err;
    h->began = false;
    h->chosen_ns = clock_boottime_ns();
    return 0;
}

void handle_end_choice(struct handle *h, size_t size)
{
    const int64_t behind_ms = h->fs->opt->behind_ms;
    const int64_t moment_ms = replica_is_reader(h->fs->replica) && behind_ms < CHOICE_MS ? behind_ms : CHOICE_MS;

    if (h->chosen_ns && h->was_read && (int64_t)size != h->size && clock_boottime_ns() - h->chosen_ns >= moment_ms * 1000000)
        h->began = true;
    h->chosen_ns = 0;
}

int handle_offer(struct handle *h, pid_t tid, struct store_attr *attr)
{
    content_unref(h->offer);
    h->offer = NULL;
    h->offered_to = tid;
    return content_load(h->fs, h->in, h->uid, &h->offer, attr);
}

void handle_take_offer(struct handle *h, pid_t tid, size_t size)
{
    struct content *c = h->offer;

    h->offer = NULL;
    if (c && handle_is_clean_reader(h) && !h->in_middle && (int64_t)size != h->size && (tid == h->offered_to || size == c->bytes.len))
        handle_show(h, c, &(struct store_attr){.size = (int64_t)c->bytes.len});
    else
        content_unref(c);
}

/* Replaces `*c` by a content that has these edits too. After an error it is NULL. */
static int put_edits_on(struct content **c, const struct edits *e, uid_t uid)
{
    struct content *before = *c;
    int err;

    *c = NULL;
    err = content_edited(before, e, uid, c);
    content_unref(before);
    return err;
}

int handle_offer_edits(struct handle *h, pid_t tid, const struct handle *writer)
{
    struct store_attr attr;
    int err = handle_offer(h, tid, &attr);

    return err ? err : put_edits_on(&h->offer, &writer->edits, h->uid);
}

/* Makes `view` from base and edits. */
static int handle_make_view(struct handle *h)
{
    int err;

    if (h->has_view)
        return 0;
    buf_clear(&h->view);
    err = h->base ? view_admit(h, h->base->bytes.len) : 0;
    if (!err && h->base)
        err = buf_append(&h->view, h->base->bytes.data, h->base->bytes.len);
    for (const struct sent_edits *s = h->sent; s && !err; s = s->next)
        err = edits_apply(&s->edits, &h->view);
    if (!err)
        err = edits_apply(&h->edits, &h->view);
    h->has_view = !err;
    count_view(h);
    return err;
}

/* A clean open file is about to get edits. They begin with the newest version. */
static int handle_first_edit(struct handle *h)
{
    int err = dirty_admit(h->fs, h->uid);

    return !err && !h->in_flight ? handle_catch_up(h) : err;
}

/* Something was changed through the open file just now. */
static void handle_touched(struct handle *h)
{
    h->written_ns = clock_boottime_ns();
    h->mtime_ns = h->ctime_ns = clock_realtime_ns();
    if (h->in->creation)
        h->in->creation->mtime_ns = h->in->creation->ctime_ns = h->mtime_ns;
}

/* Whether a file of that size fits into the quota and the setting max-value. The commit would fail,
 * too; but many programs do not look at the result of close. 0, QE_FBIG or QE_NOSPC. */
static int handle_check_size(struct handle *h, int64_t size)
{
    struct store_glance g;

    if (size <= h->size && size <= h->store_size)
        return 0;
    replica_glance(h->fs->replica, &g);
    if (size > g.max_value)
        return QE_FBIG;
    if (size > h->store_size && g.live_bytes + (size - h->store_size) > g.quota)
        return QE_NOSPC;
    return 0;
}

int handle_write(struct handle *h, const void *data, size_t size, off_t off, bool paged)
{
    bool append = h->append && !paged;
    int64_t end;
    int err;

    if (size == 0)
        return 0;
    err = h->truncates ? handle_truncate(h, 0) : 0;
    if (err)
        return err;
    err = h->dirty ? 0 : handle_first_edit(h);
    end = append ? h->size + (int64_t)size : (int64_t)off + (int64_t)size;
    if (end < h->size)
        end = h->size;
    if (!err)
        err = dirty_room(h->fs, h->uid, size);
    if (!err)
        err = handle_check_size(h, end);
    if (!err && h->readable)
        err = view_admit(h, (size_t)end);
    if (!err && h->readable)
        err = handle_make_view(h); /* from here on each write changes it, too */
    if (!err)
        err = append ? edits_append(&h->edits, data, size) : edits_write(&h->edits, (uint64_t)off, data, size);
    if (err)
        return err;
    if (h->has_view && (append ? buf_append(&h->view, data, size) : buf_write_at(&h->view, (size_t)off, data, size)))
        h->has_view = false; /* out of memory: it is made again when it is needed */
    count_view(h);
    if (end != h->size)
        size_changed(h->fs, h->in);
    h->size = end;
    h->kills_priv = h->uid != 0;
    if (!paged || !h->dirty) /* a page was written to earlier than the kernel tells: a time that utimens has set since stays */
        handle_touched(h);
    h->has_pages = paged || (h->has_pages && (h->dirty || h->in_flight));
    h->dirty = h->wrote = true;
    h->replaced = false;
    h->bare = 0;
    dirty_note(h);
    return 0;
}

int handle_truncate(struct handle *h, int64_t size)
{
    int err = h->truncates && size > 0 ? handle_truncate(h, 0) : 0; /* that of O_TRUNC comes first */

    if (!err && !h->dirty)
        err = handle_first_edit(h);
    if (!err)
        err = handle_check_size(h, size);
    if (!err && h->readable)
        err = view_admit(h, (size_t)size);
    if (!err && h->readable && size > 0)
        err = handle_make_view(h);
    if (!err)
        err = edits_truncate(&h->edits, (uint64_t)size);
    if (err)
        return err;
    if (size == 0) { /* this view needs no base */
        buf_clear(&h->view);
        h->has_view = h->readable;
    } else if (h->has_view && buf_resize(&h->view, (size_t)size)) {
        h->has_view = false;
    }
    count_view(h);
    size_changed(h->fs, h->in);
    h->size = size;
    h->dirty = h->cuts = true;
    h->truncates = h->replaced = false;
    h->bare = 0;
    h->kills_priv = h->uid != 0;
    h->size_crossed = false;
    if (size == 0)
        h->failed = h->broken = 0;
    handle_touched(h);
    dirty_note(h);
    return 0;
}

/* An open file of `session` for which `is` is true, or NULL. With PROC_ANY_SESSION the thread's
 * session is meant; it is looked up only if there is any such open file, and put into `session`. */
static struct handle *handle_of_session(const struct inode *in, bool (*is)(const struct handle *h), pid_t tid, pid_t *session)
{
    for (struct handle *h = in->handles; h; h = h->next) {
        if (!is(h) || h->released)
            continue;
        if (*session == PROC_ANY_SESSION)
            *session = proc_session(tid);
        if (h->session == *session)
            return h;
    }
    return NULL;
}

/* The bytes that it shows. */
static const struct buf *handle_shown(const struct handle *h)
{
    return h->has_view || !h->base ? &h->view : &h->base->bytes;
}

static bool begins_with(const struct buf *b, const struct buf *begin)
{
    return b->len >= begin->len && (begin->len == 0 || !memcmp(b->data, begin->data, begin->len));
}

/* ---- Readers that are shown edits: a program reads its temporary file again by name, or hands the
 * name to another one ---- */

static bool is_maker(const struct handle *h)
{
    return h->makes;
}

/* The open file `m` has made the file. Shows the reader `h` what was written through `m`, if that
 * begins with `begin`, which it has been shown before, and has more. Else `h` goes on with what it
 * has. `m` has its edits since the last commit. What comes before them is h->base, or the first
 * commit if that is on its way. */
static int handle_show_made(struct handle *h, const struct buf *begin)
{
    pid_t session = h->session;
    const struct handle *m = handle_of_session(h->in, is_maker, 0, &session);
    const struct edits *coming = !h->base && creation_is_sent(h->in) ? &h->in->creation->edits : NULL;
    struct buf now = {0};
    int err;

    if (!m || (!m->edits.n && !coming) || m->size <= (int64_t)begin->len)
        return 0;
    err = view_admit(h, (size_t)m->size);
    if (!err && h->base)
        err = buf_append(&now, h->base->bytes.data, h->base->bytes.len);
    if (!err && coming)
        err = edits_apply(coming, &now);
    if (!err)
        err = edits_apply(&m->edits, &now);
    h->peeks = err || begins_with(&now, begin);
    if (!err && h->peeks) {
        buf_move(&h->view, &now);
        h->has_view = true;
        count_view(h);
    }
    buf_fini(&now);
    return err;
}

const struct handle *handle_made(const struct inode *in, pid_t tid)
{
    pid_t session = PROC_ANY_SESSION;
    const struct handle *m = handle_of_session(in, is_maker, tid, &session);

    return m && m->edits.n && m->size > 0 ? m : NULL;
}

int handle_peek(struct handle *h, pid_t tid)
{
    pid_t session = PROC_ANY_SESSION;

    if (!handle_of_session(h->in, is_maker, tid, &session))
        return 0;
    h->peeks = true;
    h->session = session;
    return handle_show_made(h, &(struct buf){0});
}

/* A read at the end of the file. If the newer content begins with the one that is shown, the reader
 * goes on with that: so `tail -f` sees what is appended. */
static int handle_follow(struct handle *h)
{
    struct content *c;
    struct store_attr attr;
    int err;

    if (h->dirty || h->base_old || !h->readable)
        return 0;
    if (creation_is_hidden(h->fs, h->in))
        return h->peeks ? handle_show_made(h, handle_shown(h)) : 0;
    err = content_load(h->fs, h->in, h->uid, &c, &attr);
    if (err == QE_NOENT)
        err = load_last(h, &c, &attr);
    if (err)
        return err == QE_NOENT ? 0 : err;
    if (c != h->base && begins_with(&c->bytes, handle_shown(h))) {
        c->refs++;
        handle_show(h, c, &attr);
    }
    err = h->peeks && h->base == h->in->content ? handle_show_made(h, handle_shown(h)) : 0;
    content_unref(c);
    return err;
}

static void handle_slice(const struct buf *b, size_t size, off_t off, const void **data, size_t *len)
{
    size_t have = (uint64_t)off < b->len ? b->len - (size_t)off : 0;

    *len = have < size ? have : size;
    *data = *len ? b->data + off : NULL;
}

bool handle_has_pages(const struct handle *h)
{
    return h->has_pages && (h->dirty || h->in_flight);
}

bool handle_has_other_pages(const struct handle *h)
{
    return pages_next_writer(h, NULL) != NULL;
}

static int put_writes_on(struct content **c, const struct handle *writer, uid_t uid)
{
    int err = 0;

    for (const struct sent_edits *s = writer->sent; s && !err; s = s->next)
        err = put_edits_on(c, &s->edits, uid);
    return err ? err : put_edits_on(c, &writer->edits, uid);
}

/* The newest version with the pages that other open files hold, and then the edits of `h`. */
static int load_paged(const struct handle *h, struct content **out)
{
    struct store_attr attr;
    int err = content_load(h->fs, h->in, h->uid, out, &attr);

    for (const struct handle *o = pages_next_writer(h, NULL); o && !err; o = pages_next_writer(h, o))
        err = put_writes_on(out, o, h->uid);
    return err ? err : put_writes_on(out, h, h->uid);
}

int handle_read_page(struct handle *h, size_t size, off_t off, const void **data, size_t *len)
{
    /* An open file that cannot read keeps no content of its own. */
    const bool lacks_view = (!h->readable && (h->dirty || h->sent)) || handle_has_other_pages(h);
    struct content *c = NULL;
    struct store_attr attr;
    int err = QE_NOENT;

    if (!lacks_view && !h->dirty && h->in_flight && h->has_view) {
        handle_slice(&h->view, size, off, data, len);
        return 0;
    }
    if (lacks_view && !creation_is_hidden(h->fs, h->in))
        err = load_paged(h, &c);
    else if (!h->dirty && !(h->peeks && h->has_view) && !creation_is_hidden(h->fs, h->in))
        err = content_load(h->fs, h->in, h->uid, &c, &attr);
    if (err) /* it is shown edits, or the file was deleted: as read(2) */
        return err == QE_NOENT ? handle_read(h, size, off, data, len) : err;
    content_unref(h->paged);
    h->paged = c;
    handle_slice(&c->bytes, size, off, data, len);
    return 0;
}

int handle_read(struct handle *h, size_t size, off_t off, const void **data, size_t *len)
{
    const struct buf *b;
    int err = 0;

    /* It was to move; or the file was new when it was opened, and has a version by now; or it is
     * read from the begin again. */
    if (!h->dirty && (h->base_old || (!h->base && h->readable && !h->has_view) || (off == 0 && h->began && !h->in_flight)))
        err = handle_advance(h);
    else if (h->follows)
        err = handle_catch_up(h);
    if (!err && (h->edits.n || h->sent || !h->base))
        err = handle_make_view(h);
    if (err)
        return err;
    b = handle_shown(h);
    if ((uint64_t)off >= b->len) {
        err = handle_follow(h);
        if (err)
            return err;
        b = handle_shown(h);
    }
    handle_slice(b, size, off, data, len);
    h->began = h->began || off == 0;
    h->in_middle = *len > 0 && (uint64_t)off + *len < b->len;
    h->at_end = *len == 0;
    h->was_read = true;
    return 0;
}

bool handle_reads_anew(const struct handle *h, off_t off)
{
    return (off == 0 && h->began) || (h->at_end && (uint64_t)off >= handle_shown(h)->len);
}

static bool is_dirty(const struct handle *h)
{
    return h->dirty || h->in_flight;
}

struct handle *handle_dirty_of(struct inode *in, pid_t tid)
{
    pid_t session = PROC_ANY_SESSION;

    return handle_of_session(in, is_dirty, tid, &session);
}

bool handle_wrote_later(const struct handle *a, const struct handle *b)
{
    if (a->dirty != b->dirty)
        return a->dirty;
    /* Of two open files one is always the later, even with a coarse clock. */
    return a->dirty_ns != b->dirty_ns ? a->dirty_ns > b->dirty_ns : (uintptr_t)a > (uintptr_t)b;
}

void handle_attr(const struct handle *h, struct store_attr *attr)
{
    attr->size = handle_newest_size(h);
    attr->mtime_ns = h->dirty ? h->mtime_ns : attr->mtime_ns;
    attr->ctime_ns = h->dirty && h->ctime_ns > attr->ctime_ns ? h->ctime_ns : attr->ctime_ns;
}
