/* How a read runs:
 *   1. open(2) makes a struct watch_stream, which has a stream of the feed
 * (fs/mount/stream/feed.h).
 *   2. A read is queued (events_read), and stream_serve answers it if the feed has events.
 *   3. Else the read waits. When events come, the feed calls on_ready, which serves it.
 *   4. Any signal to the reader ends the wait with EINTR: on_interrupt marks the read, and
 *      watch_look answers it. */
#include "fs/mount/control/events.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "fs/mount/control/control.h"
#include "fs/mount/control/state.h"
#include "fs/mount/host/features.h"
#include "fs/mount/host/kernel.h"
#include "fs/mount/host/opened.h"
#include "fs/mount/stream/feed_noted.h"
#include "fs/mount/wait/caller.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum {
    STREAMS_PER_UID = 1000, /* files that a user may have open; beyond that: EMFILE */
    NOTE_MS = 1000,         /* between two notes of the positions of quiet streams */
};

struct stream_read { /* a read that waits for events */
    struct stream_read *next;
    struct watch_stream *stream;
    fuse_req_t req;
    uint64_t unique; /* of the request, if the mount has a notebook */
    size_t size;
    bool interrupted; /* the reader got a signal */
};

struct watch_stream { /* an open file */
    struct fs *fs;
    fuse_ino_t node;
    struct note *note;          /* may be NULL */
    struct feed_stream *feed;   /* the `s` of a struct feed_link; owned */
    struct stream_read *reads;  /* in order of arrival; owned */
    struct fuse_pollhandle *ph; /* wakes processes that poll the file; NULL: none; owned */
    uid_t uid;                  /* of the process that opened the file */
    bool ended;                 /* a read has returned the end of the file */
    bool unseen;                /* it was read by a system call that could not be seen */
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
        const uint64_t unique = r->unique;
        int err = feed_read(fs, s->feed, r->size, &out);

        if (!err && out.len == 0 && !feed_stopped(fs))
            return;
        read_end(&s->reads);
        s->ended = s->ended || (!err && out.len == 0);
        if (err)
            fuse_reply_err(req, fs_errno(err));
        else
            feed_reply(req, unique, s->feed, s->note, &out);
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
        fuse_req_t req = s->reads->req;

        read_end(&s->reads);
        fuse_reply_buf(req, NULL, 0);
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

/* NULL: out of memory. */
static struct watch_stream *stream_new(struct fs *fs, fuse_ino_t node, uid_t uid)
{
    struct watch_stream *s = malloc(sizeof *s);
    struct feed_link *link = s ? calloc(1, sizeof *link) : NULL;

    if (!link) {
        free(s);
        return NULL;
    }
    link->s.ready = on_ready;
    link->stream = s;
    *s = (struct watch_stream){.fs = fs, .node = node, .feed = &link->s, .uid = uid};
    return s;
}

/* For one that the feed has not opened. */
static void stream_discard(struct watch_stream *s)
{
    free(s->feed->filter.path);
    perm_fini(&s->feed->filter.who);
    free(s->feed);
    free(s);
}

static void stream_add(struct watch_stream *s)
{
    s->next = s->fs->control->streams.all;
    if (s->next)
        s->next->prev = s;
    s->fs->control->streams.all = s;
}

static enum note_kind stream_note(void *stream, struct note *n)
{
    struct watch_stream *s = stream;

    s->note = n;
    if (n) {
        n->node = s->node;
        feed_note(s->fs, s->feed, n);
    }
    return NOTE_CONTROL;
}

static int stream_open(fuse_req_t req, struct watch_stream *s, int64_t after)
{
    int err = streams_of(s->fs, s->uid) >= STREAMS_PER_UID ? QE_MFILE : 0;

    if (!err && after > 0)
        err = store_rev_exists(s->fs->reader, after);
    if (!err)
        err = perm_of(req, &s->feed->filter.who);
    return err ? err : feed_open(s->fs, s->feed, after);
}

void events_open(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi, char *path,
                 int64_t after)
{
    struct watch_stream *s = stream_new(fs_of(req), node, fuse_req_ctx(req)->uid);
    int err;

    if (!s) {
        free(path);
        fuse_reply_err(req, ENOMEM);
        return;
    }
    s->feed->filter.path = path;
    s->feed->filter.len = strlen(path);
    err = stream_open(req, s, after);
    if (err) {
        stream_discard(s);
        fuse_reply_err(req, fs_errno(err));
        return;
    }
    stream_add(s);
    fi->fh = (uintptr_t)s;
    fi->direct_io = 1;
    fi->nonseekable = 1;
    if (!opened_reply_stream(req, fi,
                             stream_note)) /* the caller was killed: no RELEASE will come */
        stream_close(s->fs, s);
}

/* Queues a read, and answers it if there are events. */
static void stream_read(fuse_req_t req, const struct caller_request *what)
{
    struct watch_stream *s = what->file;
    struct stream_read *r = calloc(1, sizeof *r), **end = &s->reads;

    if (!r) {
        fuse_reply_err(req, ENOMEM);
        return;
    }
    *r = (struct stream_read){.stream = s, .req = req, .unique = what->unique, .size = what->size};
    while (*end)
        end = &(*end)->next;
    *end = r;
    stream_serve(s);
    for (r = s->reads; r && r->req != req; r = r->next)
        ;
    if (r) /* not answered: it waits */
        fuse_req_interrupt_func(req, on_interrupt, r);
}

static void stream_read_seen(fuse_req_t req, const struct caller_request *what,
                             struct proc_seen seen)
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
        stream_read(req, what);
}

/* Replies: lines; no bytes when the member stops. Errors: EAGAIN: O_NONBLOCK, and there are no
 * events yet; EINTR; ESTALE: the next events have been compacted; EINVAL: sendfile(2) and splice(2)
 * have to give way to read(2). They hold the lock of a pipe while they wait, and the reader of that
 * pipe could not even be killed.
 *
 * Only some kernels send them as reads of pages, and stable updates change which ones do. So we
 * look at the caller's system call on every kernel. If that cannot be seen, the second read tells:
 * only these two calls move the position of a stream. The second part of a very large read(2) has a
 * position too, and the error ends that call with its first part. */
void events_read(fuse_req_t req, fuse_ino_t node, size_t size, off_t off, struct fuse_file_info *fi)
{
    struct watch_stream *s = (struct watch_stream *)(uintptr_t)fi->fh;
    const struct caller_request what = {
        .file = s, .size = size, .unique = s->note ? s->fs->notebook->serving : 0};

    (void)node;
    if (kernel_reads_page(fi) || off > 0)
        fuse_reply_err(req, EINVAL);
    else if (fi->flags & O_NONBLOCK && (s->reads || !feed_ready(fs_of(req), s->feed)))
        fuse_reply_err(req, EAGAIN);
    else if (!(fi->flags & O_NONBLOCK))
        caller_see(req, &what, stream_read_seen);
    else
        stream_read(req, &what);
}

void events_poll(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi,
                 struct fuse_pollhandle *ph)
{
    struct watch_stream *s = (struct watch_stream *)(uintptr_t)fi->fh;
    bool ready = feed_ready(fs_of(req), s->feed);

    (void)node;
    if (ph) {
        if (s->ph)
            fuse_pollhandle_destroy(s->ph);
        s->ph = ph;
    }
    fuse_reply_poll(req, ready ? POLLIN | POLLRDNORM | (s->feed->state == FEED_FAILED ? POLLERR : 0)
                               : 0);
}

void events_release(fuse_req_t req, fuse_ino_t node, struct fuse_file_info *fi)
{
    (void)node;
    stream_close(fs_of(req), (struct watch_stream *)(uintptr_t)fi->fh);
    fuse_reply_err(req, 0);
}

/* ---- Restarts ---- */

/* A stream whose next events have been compacted does not go on, and so is ESTALE. */
int watch_revive(struct fs *fs, struct note *n)
{
    struct watch_stream *s = stream_new(fs, n->node, n->control.uid);
    int err;

    if (!s)
        return QE_NOMEM;
    err = feed_open_noted(fs, s->feed, n);
    if (err) {
        stream_discard(s);
        return err == QE_NOMEM ? err : 0;
    }
    stream_add(s);
    s->note = n;
    n->object = (uintptr_t)s;
    return 0;
}

bool events_is_open(const struct fs *fs, fuse_ino_t node)
{
    const struct watch_stream *s = fs->control->streams.all;

    while (s && s->node != node)
        s = s->next;
    return s;
}

/* The last event of a quiet stream may be compacted long before a crash. */
int watch_tick(struct fs *fs)
{
    struct watch_streams *streams = &fs->control->streams;
    int64_t now;

    if (!streams->all || !fs->notebook)
        return -1;
    now = clock_boottime_ns();
    if (now - streams->noted_ns >= NOTE_MS * MS) {
        streams->noted_ns = now;
        for (const struct watch_stream *s = streams->all; s; s = s->next)
            feed_note_position(fs, s->feed, s->note);
    }
    return NOTE_MS;
}

void watch_freeze(struct fs *fs)
{
    for (struct watch_stream *s = fs->control->streams.all; s; s = s->next) {
        feed_note_position(fs, s->feed, s->note);
        s->note = NULL;
    }
}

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

void events_close_all(struct fs *fs)
{
    feed_end(fs);
    while (fs->control->streams.all)
        stream_close(fs, fs->control->streams.all);
}
