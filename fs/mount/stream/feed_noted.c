#include "fs/mount/stream/feed_noted.h"

#include <stdlib.h>
#include <string.h>

#include "store/base/failpoint.h"

/* Without memory the stream ends with this daemon. */
void feed_note(struct fs *fs, const struct feed_stream *s, struct note *n)
{
    const struct feed_filter *f = &s->filter;
    const size_t groups = f->who.n_groups * sizeof *f->who.groups;
    struct buf text = {0};

    n->control.uid = f->who.uid;
    n->control.stream.gid = f->who.gid;
    feed_note_position(fs, s, n);
    if (s->state != FEED_FAILED && !buf_append(&text, f->path, f->len + 1) &&
        !(groups && buf_append(&text, f->who.groups, groups))) {
        note_set_text(fs->notebook, n, text.data, text.len);
        n->bits |= NOTE_RESUMES;
    }
    buf_fini(&text);
}

/* A stream that has failed has no position, and must fail after a restart too. */
void feed_note_position(struct fs *fs, const struct feed_stream *s, struct note *n)
{
    struct noted_stream *noted = &n->control.stream;
    const uint32_t next = !noted->current;

    noted->positions[next] = noted->positions[noted->current];
    feed_position(fs, s, &noted->positions[next]);
    if (s->state == FEED_FAILED)
        n->bits &= ~(uint32_t)NOTE_RESUMES;
    atomic_thread_fence(memory_order_release);
    noted->current = next;
}

void feed_reply(fuse_req_t req, uint64_t unique, const struct feed_stream *s, struct note *n,
                const struct buf *bytes)
{
    struct fs *fs = fs_of(req);

    if (n) {
        notebook_begin_answer(fs->notebook, n, FUSE_READ, unique);
        (void)FAILPOINT("fs.stream.unnoted");
        feed_note_position(fs, s, n);
        (void)FAILPOINT("fs.stream.noted");
    }
    fuse_reply_buf(req, (const char *)bytes->data, bytes->len);
    if (n) {
        (void)FAILPOINT("fs.stream.answered");
        notebook_end_answer(fs->notebook);
    }
}

int feed_open_noted(struct fs *fs, struct feed_stream *s, const struct note *n)
{
    const struct noted_stream *noted = &n->control.stream;
    struct feed_filter *f = &s->filter;
    struct buf text = {0};
    const int err = note_text(fs->notebook, n, &text);
    size_t groups;

    f->path = (char *)text.data;
    if (err)
        return err;
    f->len = strlen(f->path);
    groups = text.len - f->len - 1;
    f->who = (struct perm){.uid = n->control.uid, .gid = noted->gid};
    if (groups) {
        f->who.groups = malloc(groups);
        if (!f->who.groups)
            return QE_NOMEM;
        memcpy(f->who.groups, f->path + f->len + 1, groups);
        f->who.n_groups = groups / sizeof *f->who.groups;
    }
    s->resume = noted->positions[noted->current];
    return feed_open(fs, s, s->resume.after);
}
