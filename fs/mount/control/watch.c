/* The files .quorum/watch/PATH/.events and .quorum/since/REV/PATH/.events. Reading one gives the
 * events of the tree below PATH: those from now on, or those after revision REV.
 *
 * The names of .quorum/log/FROM..TO/PATH/.events are kept here, too; log.c makes its content.
 *
 * In these views every name but `.events` is a directory, whether the tree has that path or
 * not. Directories are listed as empty, so that programs that walk .quorum do not find files that
 * block.
 *
 * How a read runs:
 *   1. open(2) makes a struct watch_stream, which has a stream of the feed (fs/mount/stream/feed.h).
 *   2. A read is queued (watch_read), and stream_serve answers it if the feed has events.
 *   3. Else the read waits. When events come, the feed calls on_ready, which serves it.
 *   4. Any signal to the reader ends the wait with EINTR: on_interrupt marks the read, and
 *      watch_look answers it. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/mount/control/listing.h"
#include "fs/mount/control/log.h"
#include "fs/mount/control/state.h"
#include "fs/mount/control/sweep.h"
#include "fs/mount/control/tree.h"
#include "fs/mount/fresh/gate.h"
#include "fs/mount/host/features.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/host/opened.h"
#include "fs/mount/wait/caller.h"
#include "fs/mount/stream/feed.h"
#include "fs/mount/wait/work.h"
#include "store/base/failpoint.h"

enum {
    NODES_MAX = 200000,      /* names in both views that the kernel may know at a time; beyond that,
                              * lookup fails with ENFILE */
    NODES_FEW = 200,         /* the same with the failpoint fs.watch.few */
    SWEEP_NODES = 10000,     /* names that one sweep looks at */
    STREAMS_PER_UID = 1000,  /* files that a user may have open; beyond that: EMFILE */
    REV_DIGITS_MAX = 18,
};
static const char events_name[] = ".events";

/* ---- Nodes ---- */

/* A name in watch/ or since/. It is kept while the kernel knows it (nlookup), or a name below it
 * (n_below). */
struct watch_node {
    uint64_t number;           /* key of watch_names.by_number */
    struct watch_node *parent; /* NULL: the name is in watch/ or since/ itself */
    uid_t uid;                 /* the user whose lookup made it: it counts for his limit */
    enum fs_view view;
    bool file;                 /* `.events`; else a directory */
    size_t path_len;           /* length of the path below the root of the view */
    uint64_t nlookup;          /* the kernel's lookup count */
    uint64_t n_below;          /* nodes whose parent it is */
    UT_hash_handle hh, by_name;
    size_t key_len;
    uint8_t key[];             /* of watch_names.by_name: the parent's number, the view, the name */
};

enum { KEY_HEAD = 9 }; /* bytes of `key` before the name */

static struct watch_node *node_find(const struct fs *fs, fuse_ino_t node)
{
    uint64_t number = fs_number_of(node);
    struct watch_node *n;

    HASH_FIND(hh, fs->control->watch_names.by_number, &number, sizeof number, n);
    return n;
}

static const char *node_name(const struct watch_node *n, size_t *len)
{
    *len = n->key_len - KEY_HEAD;
    return (const char *)n->key + KEY_HEAD;
}

static void key_make(uint8_t key[KEY_HEAD + STORE_NAME_MAX], uint64_t parent, enum fs_view view, const char *name, size_t len)
{
    memcpy(key, &parent, sizeof parent);
    key[8] = (uint8_t)view;
    memcpy(key + KEY_HEAD, name, len);
}

static void node_free(struct watch_names *names, struct watch_node *n)
{
    HASH_DEL(names->by_number, n);
    HASH_DELETE(by_name, names->by_name, n);
    usage_drop(&names->users, n->uid, 1);
    free(n);
}

/* Frees a node that nothing keeps, and then the directories above it likewise. */
static void node_unused(struct watch_names *names, struct watch_node *n)
{
    while (n && n->nlookup == 0 && n->n_below == 0) {
        struct watch_node *up = n->parent;

        node_free(names, n);
        assert(!up || up->n_below > 0);
        if (up)
            up->n_below--;
        n = up;
    }
}

static size_t nodes_max(void)
{
    return FAILPOINT("fs.watch.few") ? NODES_FEW : NODES_MAX;
}

/* Finds or makes the node of a name in the directory `up`, or in the root of the view if `up` is
 * NULL. 0, QE_NOMEM or QE_MFILE. */
static int node_for(struct watch_names *names, enum fs_view view, struct watch_node *up, const char *name,
                    uid_t uid, struct watch_node **out)
{
    size_t len = strlen(name);
    uint8_t key[KEY_HEAD + STORE_NAME_MAX];
    struct watch_node *n;

    assert(!up || !up->file);
    key_make(key, up ? up->number : VIEW_ROOT, view, name, len);
    HASH_FIND(by_name, names->by_name, key, (unsigned)(KEY_HEAD + len), n);
    *out = n;
    if (n)
        return 0;
    if (!usage_has_room(names->users, uid, HASH_COUNT(names->by_number), nodes_max()))
        return QE_MFILE;
    n = calloc(1, sizeof *n + KEY_HEAD + len);
    if (!n || !usage_add(&names->users, uid, 1)) {
        free(n);
        return QE_NOMEM;
    }
    n->uid = uid;
    n->number = VIEW_ROOT + ++names->last_number;
    n->view = view;
    n->parent = up;
    n->file = !strcmp(name, events_name);
    n->path_len = (up ? up->path_len + 1 : 0) + len;
    n->key_len = KEY_HEAD + len;
    memcpy(n->key, key, n->key_len);
    HASH_ADD(hh, names->by_number, number, sizeof n->number, n);
    if (n->hh.tbl)
        HASH_ADD_KEYPTR(by_name, names->by_name, n->key, (unsigned)n->key_len, n);
    if (!n->hh.tbl || !n->by_name.tbl) {
        if (n->hh.tbl)
            HASH_DEL(names->by_number, n);
        usage_drop(&names->users, uid, 1);
        free(n);
        *out = NULL;
        return QE_NOMEM;
    }
    if (up)
        up->n_below++;
    *out = n;
    return 0;
}

/* ---- Sweeping ----
 *
 * The kernel remembers every name that was looked up until it is short of memory. So, from a
 * quarter of NODES_MAX on, the kernel is asked to forget the oldest names. It keeps those that are
 * in use. */

/* Looks at the first SWEEP_NODES of the table, and moves them to its end, so that the next sweep
 * goes on with others. */
static void sweep_begin(struct fs *fs)
{
    struct watch_names *names = &fs->control->watch_names;
    size_t left = HASH_COUNT(names->by_number);
    struct sweep *s = left < nodes_max() / 4 ? NULL : sweep_new(&names->sweeping);
    struct watch_node *n, *tmp;
    const char *name;
    size_t len;

    if (!s)
        return;
    left = left < SWEEP_NODES ? left : SWEEP_NODES;
    HASH_ITER(hh, names->by_number, n, tmp) {
        if (left-- == 0)
            break;
        name = node_name(n, &len);
        if (!n->n_below)
            sweep_add(s, fs_node(n->view, n->parent ? n->parent->number : VIEW_ROOT), name, len);
        HASH_TO_END(hh, names->by_number, n);
    }
    sweep_start(fs, s);
}

static void watch_forget(struct fs *fs, fuse_ino_t node, uint64_t nlookup)
{
    struct watch_node *n = node_find(fs, node);

    if (!n)
        return;
    n->nlookup -= nlookup < n->nlookup ? nlookup : n->nlookup;
    node_unused(&fs->control->watch_names, n);
}

/* ---- Names ---- */

/* The entry of a node. Its timeouts are 0, so the kernel asks again each time. */
static void fill(struct fs *fs, fuse_ino_t node, bool file, struct fuse_entry_param *e)
{
    control__entry_of(fs, node, file ? S_IFREG | 0444 : S_IFDIR | 0555, e);
    e->entry_timeout = e->attr_timeout = 0;
    e->attr.st_size = file; /* with a size of 0, splice(2) would report the end without asking */
}

static bool is_revision(const char *name)
{
    size_t len = strspn(name, "0123456789");

    return len > 0 && len <= REV_DIGITS_MAX && name[len] == 0;
}

/* Whether the directory `up` can have such a name. 0 or QE_*. */
static int lookup_allowed(enum fs_view view, const struct watch_node *up, const char *name)
{
    if (strlen(name) > STORE_NAME_MAX)
        return QE_NAMETOOLONG;
    if (up && up->file)
        return QE_NOTDIR;
    if (view == FS_VIEW_SINCE && !up && !is_revision(name))
        return QE_NOENT;
    if (view == FS_VIEW_LOG && !up && !log_range_parse(name, &(struct log_range){0}))
        return QE_NOENT;
    return (up ? up->path_len : 0) + 1 + strlen(name) > FEED_PATH_MAX ? QE_NAMETOOLONG : 0;
}

static void watch_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct fs *fs = fs_of(req);
    struct watch_node *up = node_find(fs, parent), *n;
    struct fuse_entry_param e;
    int err;

    if (!name) {
        fill(fs, parent, false, &e);
        fuse_reply_entry(req, &e);
        return;
    }
    if (!up && fs_number_of(parent) != VIEW_ROOT)
        err = QE_STALE;
    else
        err = lookup_allowed(fs_view_of(parent), up, name);
    if (!err)
        err = node_for(&fs->control->watch_names, fs_view_of(parent), up, name, fuse_req_ctx(req)->uid,
                       &n);
    if (err) {
        fuse_reply_err(req, err == QE_MFILE ? ENFILE : fs_errno(err));
        sweep_begin(fs);
        return;
    }
    fill(fs, fs_node(n->view, n->number), n->file, &e);
    n->nlookup++;
    if (fuse_reply_entry(req, &e) == -ENOENT) /* the caller was killed: no FORGET will come */
        watch_forget(fs, e.ino, 1);
    sweep_begin(fs);
}

static void watch_getattr(fuse_req_t req, fuse_ino_t node)
{
    const struct watch_node *n = node_find(fs_of(req), node);
    struct fuse_entry_param e;

    if (!n && fs_number_of(node) != VIEW_ROOT) {
        fuse_reply_err(req, ESTALE);
        return;
    }
    fill(fs_of(req), node, n && n->file, &e);
    fuse_reply_attr(req, &e.attr, 0);
}

/* ---- Streams ---- */

struct stream_read { /* a read that waits for events */
    struct stream_read *next;
    struct watch_stream *stream;
    fuse_req_t req;
    size_t size;
    bool interrupted;              /* the reader got a signal */
};

struct watch_stream { /* an open file */
    struct feed_stream *feed;      /* the `s` of a struct feed_link; owned */
    struct stream_read *reads;     /* in order of arrival; owned */
    struct fuse_pollhandle *ph;    /* wakes processes that poll the file; NULL: none; owned */
    uid_t uid;                     /* of the process that opened the file */
    bool ended;                    /* a read has returned the end of the file */
    bool unseen;                   /* it was read by a system call that could not be seen */
    struct watch_stream *prev, *next;
};

struct feed_link { /* the feed's stream, with the way back to ours */
    struct feed_stream s;
    struct watch_stream *stream;
};

static void stream_serve(struct watch_stream *s);

/* The feed has events, or the stream has failed or ended. */
static void on_ready(struct feed_stream *f)
{
    struct watch_stream *s = ((struct feed_link *)f)->stream;

    stream_serve(s);
    if (s->ph) /* it is kept: with EPOLLET the kernel does not poll again */
        fuse_lowlevel_notify_poll(s->ph);
}

/* libfuse holds locks of its own here, so the read is only marked. watch_look answers it. */
static void on_interrupt(fuse_req_t req, void *data)
{
    struct stream_read *r = data;

    r->interrupted = true;
    fs_of(req)->control->streams.interrupted = true;
}

/* Removes a read from its list. The caller replies. */
static void read_end(struct stream_read **p)
{
    struct stream_read *r = *p;

    fuse_req_interrupt_func(r->req, NULL, NULL);
    *p = r->next;
    free(r);
}

/* Answers waiting reads for as long as the feed has events. */
static void stream_serve(struct watch_stream *s)
{
    while (s->reads) {
        struct stream_read *r = s->reads;
        struct fs *fs = fs_of(r->req);
        struct buf out = {0};
        fuse_req_t req = r->req;
        int err = feed_read(fs, s->feed, r->size, &out);

        if (!err && out.len == 0 && !feed_stopped(fs))
            return;
        read_end(&s->reads);
        s->ended = s->ended || (!err && out.len == 0);
        if (err)
            fuse_reply_err(req, fs_errno(err));
        else
            fuse_reply_buf(req, (const char *)out.data, out.len);
        buf_fini(&out);
    }
}

void watch_look(struct fs *fs)
{
    struct watch_streams *streams = &fs->control->streams;

    if (!streams->interrupted)
        return;
    streams->interrupted = false;
    for (struct watch_stream *s = streams->all; s; s = s->next)
        for (struct stream_read **p = &s->reads; *p;) {
            fuse_req_t req = (*p)->req;

            if (!(*p)->interrupted) {
                p = &(*p)->next;
                continue;
            }
            read_end(p);
            fuse_reply_err(req, EINTR);
        }
}

static bool any_is_unseen(const struct fs *fs)
{
    for (const struct watch_stream *s = fs->control->streams.all; s; s = s->next)
        if (s->unseen)
            return true;
    return false;
}

static void stream_close(struct fs *fs, struct watch_stream *s)
{
    if (s->prev)
        s->prev->next = s->next;
    else
        fs->control->streams.all = s->next;
    if (s->next)
        s->next->prev = s->prev;
    if (s->unseen && !any_is_unseen(fs))
        features_lack_ends(fs, LACKS_SPLICE);
    while (s->reads) {
        fuse_reply_buf(s->reads->req, NULL, 0);
        read_end(&s->reads);
    }
    if (s->ph)
        fuse_pollhandle_destroy(s->ph);
    feed_close(fs, s->feed);
    free(s);
}

static size_t streams_of(const struct fs *fs, uid_t uid)
{
    size_t n = 0;

    for (const struct watch_stream *s = fs->control->streams.all; s; s = s->next)
        n += s->uid == uid;
    return n;
}

/* From the node of an `.events`: f->path is the path in the tree that it is about. `first` gets
 * the name that stands before that path in since/ and log/, and "" in watch/. */
static int events_path(const struct watch_node *file, struct feed_filter *f, char first[STORE_NAME_MAX + 1])
{
    const struct watch_node *top = file->parent, *stop = NULL;
    char *at;

    assert(file->file);
    *first = 0;
    for (const struct watch_node *n = file->parent; n && file->view != FS_VIEW_WATCH; n = n->parent)
        if (!n->parent) {
            size_t len;
            const char *name = node_name(n, &len);

            memcpy(first, name, len);
            first[len] = 0;
            stop = n;
        }
    if (file->view != FS_VIEW_WATCH && !stop)
        return QE_NOENT; /* since/.events has no revision */
    f->len = !top || top == stop ? 0 : top->path_len - (stop ? stop->path_len + 1 : 0);
    f->path = calloc(1, f->len + 1);
    if (!f->path)
        return QE_NOMEM;
    at = f->path + f->len;
    for (const struct watch_node *n = top; n && n != stop; n = n->parent) {
        size_t len;
        const char *name = node_name(n, &len);

        at -= len;
        memcpy(at, name, len);
        if (at > f->path)
            *--at = '/';
    }
    return 0;
}

/* The same for a stream. *after is the revision in since/REV, and -1 in watch/. */
static int stream_path(const struct watch_node *file, struct feed_filter *f, int64_t *after)
{
    char first[STORE_NAME_MAX + 1];
    int err = events_path(file, f, first);

    *after = *first ? strtoll(first, NULL, 10) : -1;
    return err;
}

static int stream_open(fuse_req_t req, const struct watch_node *file, struct watch_stream **out)
{
    struct fs *fs = fs_of(req);
    struct watch_stream **first = &fs->control->streams.all, *s = calloc(1, sizeof *s);
    struct feed_link *link = calloc(1, sizeof *link);
    int64_t after;
    int err = s && link ? stream_path(file, &link->s.filter, &after) : QE_NOMEM;

    if (!err && after > 0)
        err = store_rev_exists(fs->reader, after);
    if (!err)
        err = perm_of(req, &link->s.filter.who);
    if (!err) {
        link->s.ready = on_ready;
        link->stream = s;
        s->feed = &link->s;
        s->uid = fuse_req_ctx(req)->uid;
        err = feed_open(fs, s->feed, after);
    }
    if (err) {
        if (link) {
            free(link->s.filter.path);
            perm_fini(&link->s.filter.who);
        }
        free(link);
        free(s);
        return err;
    }
    s->next = *first;
    if (*first)
        (*first)->prev = s;
    *first = s;
    *out = s;
    return 0;
}

/* Whether the file is about a revision that this member does not have yet, and another one may. */
static bool is_ahead(fuse_req_t req, const struct watch_node *file)
{
    struct fs *fs = fs_of(req);
    struct feed_filter f = {0};
    struct store_glance g;
    int64_t after;
    int err = stream_path(file, &f, &after);

    free(f.path);
    replica_glance(fs->replica, &g);
    return !err && after > g.rev && replica_barrier_needed(fs->replica);
}

/* Whether a node can be opened in this way. 0 or QE_*. */
static int open_allowed(struct fs *fs, fuse_ino_t node, const struct fuse_file_info *fi)
{
    const struct watch_node *n = node_find(fs, node);

    if (!n || !n->file)
        return n || fs_number_of(node) == VIEW_ROOT ? QE_ISDIR : QE_STALE;
    if ((fi->flags & O_ACCMODE) != O_RDONLY || fi->flags & O_TRUNC)
        return QE_ACCES;
    return fs->stage >= FS_STOPPING ? QE_SHUTDOWN : 0;
}

/* Replies: the open file. Errors: EACCES: opened for writing; EISDIR; ERANGE: the revision does not
 * exist yet; ESTALE: it has been compacted; EMFILE: the user has too many open. */
static void watch_open_now(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct fs *fs = fs_of(req);
    const struct watch_node *n = node_find(fs, node);
    struct watch_stream *s = NULL;
    int err = open_allowed(fs, node, fi);

    if (!err && streams_of(fs, fuse_req_ctx(req)->uid) >= STREAMS_PER_UID)
        err = QE_MFILE;
    if (!err)
        err = stream_open(req, n, &s);
    if (err) {
        fuse_reply_err(req, fs_errno(err));
        return;
    }
    fi->fh = (uintptr_t)s;
    fi->direct_io = 1;
    fi->nonseekable = 1;
    if (!opened_reply_stream(req, fi)) /* the caller was killed: no RELEASE will come */
        stream_close(fs, s);
}

static void watch_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    const struct watch_node *n = node_find(fs_of(req), node);

    if (n && n->file && is_ahead(req, n))
        gate_control_open(req, node, fi, watch_open_now);
    else
        watch_open_now(req, node, fi);
}

/* Queues a read, and answers it if there are events. */
static void stream_read(fuse_req_t req, struct watch_stream *s, size_t size)
{
    struct stream_read *r = calloc(1, sizeof *r), **end = &s->reads;

    if (!r) {
        fuse_reply_err(req, ENOMEM);
        return;
    }
    *r = (struct stream_read){.stream = s, .req = req, .size = size};
    while (*end)
        end = &(*end)->next;
    *end = r;
    stream_serve(s);
    for (r = s->reads; r && r->req != req; r = r->next)
        ;
    if (r) /* not answered: it waits */
        fuse_req_interrupt_func(req, on_interrupt, r);
}

static void stream_read_seen(fuse_req_t req, const struct caller_request *what, struct proc_seen seen)
{
    struct watch_stream *s = what->file;

    if (!fs_of(req)->control->streams.all) { /* the member has closed them meanwhile */
        fuse_reply_buf(req, NULL, 0);
        return;
    }
    if (seen.kind == PROC_CALL_UNKNOWN && fs_of(req)->features.splices_by_reads) {
        s->unseen = true;
        features_lack(fs_of(req), LACKS_SPLICE);
    }
    if (seen.splices)
        fuse_reply_err(req, EINVAL);
    else
        stream_read(req, s, what->size);
}

/* Replies: lines; no bytes when the member stops. Errors: EAGAIN: O_NONBLOCK, and there are no
 * events yet; EINTR; ESTALE: the next events have been compacted; EINVAL: sendfile(2) and splice(2)
 * have to give way to read(2). They hold the lock of a pipe while they wait, and the reader of that
 * pipe could not even be killed.
 *
 * Only some kernels send them as reads of pages, and stable updates change which ones do. So we look
 * at the caller's system call on every kernel. If that cannot be seen, the second read tells: only
 * these two calls move the position of a stream. The second part of a very large read(2) has a
 * position too, and the error ends that call with its first part. */
static void watch_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi)
{
    struct watch_stream *s = (struct watch_stream *)(uintptr_t)fi->fh;

    (void)node;
    if (kernel_reads_page(fi) || off > 0)
        fuse_reply_err(req, EINVAL);
    else if (fi->flags & O_NONBLOCK && (s->reads || !feed_ready(fs_of(req), s->feed)))
        fuse_reply_err(req, EAGAIN);
    else if (!(fi->flags & O_NONBLOCK))
        caller_see(req, &(struct caller_request){.file = s, .size = size}, stream_read_seen);
    else
        stream_read(req, s, size);
}

static void watch_poll(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, struct fuse_pollhandle *ph)
{
    struct watch_stream *s = (struct watch_stream *)(uintptr_t)fi->fh;
    bool ready = feed_ready(fs_of(req), s->feed);

    (void)node;
    if (ph) {
        if (s->ph)
            fuse_pollhandle_destroy(s->ph);
        s->ph = ph;
    }
    fuse_reply_poll(req, ready ? POLLIN | POLLRDNORM | (s->feed->state == FEED_FAILED ? POLLERR : 0) : 0);
}

static void watch_release(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    (void)node;
    stream_close(fs_of(req), (struct watch_stream *)(uintptr_t)fi->fh);
    fuse_reply_err(req, 0);
}

/* ---- log/ ---- */

static void log_view_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    struct feed_filter filter = {0};
    char range[STORE_NAME_MAX + 1];
    int err = open_allowed(fs_of(req), node, fi);

    if (!err)
        err = events_path(node_find(fs_of(req), node), &filter, range);
    if (err)
        fuse_reply_err(req, fs_errno(err));
    else
        log_file_open(req, fi, range, filter.path);
}

/* The size of the file is not known before it is opened, so it has no pages: as for a stream. */
static void log_view_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi)
{
    (void)node;
    if (kernel_reads_page(fi))
        fuse_reply_err(req, EINVAL);
    else
        control__read(req, size, off, fi);
}

static void log_view_release(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    (void)node;
    control__release(req, fi);
}

const struct control_view control__log_view = {
    .refusal = EPERM,
    .lookup = watch_lookup,
    .forget = watch_forget,
    .getattr = watch_getattr,
    .open = log_view_open,
    .read = log_view_read,
    .release = log_view_release,
    .opendir = listing_open_empty,
    .readdir = listing_readdir,
    .releasedir = opened_dir_release,
};

/* ---- The end ---- */

void watch_stop(struct fs *fs)
{
    feed_stop(fs);
    for (struct watch_stream *s = fs->control->streams.all; s; s = s->next)
        on_ready(s->feed);
}

bool watch_in_use(struct fs *fs)
{
    for (const struct watch_stream *s = fs->control->streams.all; s; s = s->next)
        if (s->ended || feed_amid(s->feed))
            return true;
    return false;
}

void watch_close(struct fs *fs)
{
    struct watch_names *names = &fs->control->watch_names;

    feed_end(fs);
    while (fs->control->streams.all)
        stream_close(fs, fs->control->streams.all);
    while (names->by_number)
        node_free(names, names->by_number);
}

const struct control_view control__watch_view = {
    .refusal = EPERM,
    .lookup = watch_lookup,
    .forget = watch_forget,
    .getattr = watch_getattr,
    .open = watch_open,
    .read = watch_read,
    .release = watch_release,
    .poll = watch_poll,
    .opendir = listing_open_empty,
    .readdir = listing_readdir,
    .releasedir = opened_dir_release,
};
