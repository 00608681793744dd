/* Events for commits of this mount, besides those of the kernel. commit/notify.h decides which
 * commits are told again. This file causes those events, and sees to it that IN_CLOSE_WRITE follows
 * each commit that is not unfinished.
 *
 * - A close waits until its events have been told. The kernel's IN_CLOSE_WRITE then comes last.
 * - Other commits that are told again wait in `silent`, one for each file, so that a busy writer
 *   causes few calls of the replayer. They get IN_CLOSE_WRITE only if the kernel's will not serve.
 * - A file that is closed again and again goes that way too, and waits until it is quiet. Until
 *   then the kernel's IN_MODIFY for each write also follows the commit before it.
 * - The kernel sends IN_CLOSE_WRITE only when the open file ends. A commit waits for that in
 *   `closing`. If the open file lives on, after an fsync or in a child, it goes to `silent`. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "fs/mount/file/inode.h"
#include "fs/mount/inotify/replay_parts.h"
#include "fs/mount/wait/until.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum {
    SILENT_AT_ONCE = 8,  /* files that are told in one round */
    LINE_LOOK_MAX = 256, /* so many items of a file are searched for those of a close */
};
#define SILENT_PACE_NS (5 * MS)  /* between two rounds: writers must not suffer */
#define RELEASE_NS (250 * MS)    /* writers pause between fsync and close, but seldom so long */
#define QUIET_NS (50 * MS)       /* a file is quiet after so long without a close */
#define PUT_OFF_NS (500 * MS)    /* at most */
#define CLOSE_WAIT_NS (100 * MS) /* a close waits at most so long for the replayer */

/* ---- Commits that are told in rounds ---- */

static struct replay_silent *silent_of(const struct replay *r, uint64_t ino)
{
    struct replay_silent *s;

    HASH_FIND(hh, r->silent, &ino, sizeof ino, s);
    return s;
}

static void add_silent(struct replay *r, uint64_t ino, int64_t rev, enum replay_kind kind)
{
    struct replay_silent *s = silent_of(r, ino);

    if (s) {
        s->kind = kind == REPLAY_CONTENT ? kind : s->kind;
        s->rev = rev > s->rev ? rev : s->rev;
        r->stats.superseded++;
        return;
    }
    s = malloc(sizeof *s);
    if (!s) {
        r->stats.failed++;
        return;
    }
    *s = (struct replay_silent){
        .ino = ino, .rev = rev, .applied_ns = clock_boottime_ns(), .kind = kind};
    HASH_ADD(hh, r->silent, ino, sizeof s->ino, s);
    if (!s->hh.tbl) {
        free(s);
        r->stats.failed++;
    }
}

/* The kernel may have forgotten a closed file by now. Its directory can still be watched. */
static uint64_t parent_of(struct replay *r, uint64_t ino)
{
    struct buf name = {0};
    uint64_t parent = 0;

    if (!replay__is_known(r, ino) && store_name(r->fs->reader, ino, &parent, &name))
        parent = 0; /* it was deleted */
    buf_fini(&name);
    return parent;
}

static bool is_put_off(struct replay *r, const struct replay_silent *s, int64_t now_ns)
{
    const struct inode *in = inode_find(r->fs, s->ino);

    return s->kind == REPLAY_CONTENT && in && in->is_closed_often &&
           now_ns - in->closed_ns < QUIET_NS && now_ns - s->applied_ns < PUT_OFF_NS;
}

static void tell_one(struct replay *r, struct replay_silent *s)
{
    const struct replay_item item = {.kind = s->kind,
                                     .rev = s->rev,
                                     .applied_ns = s->applied_ns,
                                     .ino = s->ino,
                                     .parent = parent_of(r, s->ino)};

    HASH_DEL(r->silent, s);
    replay__add(r, &item, "", 0, "", 0);
    free(s);
}

/* Adds items for the files of `silent`, if it is time. */
static void tell_silent(struct replay *r, int64_t now_ns)
{
    int n = 0;

    if (!r->silent || now_ns < r->silent_next_ns || r->held)
        return;
    r->silent_next_ns = now_ns + SILENT_PACE_NS;
    for (struct replay_silent *s = r->silent, *next; s && n < SILENT_AT_ONCE; s = next) {
        next = s->hh.next;
        if (is_put_off(r, s, now_ns))
            continue;
        tell_one(r, s);
        n++;
    }
}

/* ---- Commits that wait for the kernel's IN_CLOSE_WRITE ---- */

static struct replay_closing *closing_of(const struct replay *r, uint64_t file)
{
    struct replay_closing *c;

    HASH_FIND(hh, r->closing, &file, sizeof file, c);
    return c;
}

/* The time counts from the first commit, so that a writer that syncs all the time is told of too.
 */
static void await_release(struct replay *r, const struct replay_commit *commit, int64_t now_ns)
{
    struct replay_closing *c = closing_of(r, commit->file);

    if (!c && (c = malloc(sizeof *c))) {
        *c = (struct replay_closing){.file = commit->file, .ino = commit->ino, .since_ns = now_ns};
        HASH_ADD(hh, r->closing, file, sizeof c->file, c);
    }
    if (c && c->hh.tbl) {
        c->rev = commit->rev;
        return;
    }
    free(c); /* memory is short, so it cannot wait for the release */
    add_silent(r, commit->ino, commit->rev, REPLAY_CONTENT);
}

static void end_closing(struct replay *r, struct replay_closing *c)
{
    if (!c)
        return;
    HASH_DEL(r->closing, c);
    free(c);
}

void replay_released(struct fs *fs, uint64_t file)
{
    end_closing(fs->replay, closing_of(fs->replay, file));
}

static int64_t closing_left_ns(const struct replay_closing *c, int64_t now_ns)
{
    return c->since_ns + replay__grace_ns(RELEASE_NS) - now_ns;
}

static void tell_closing(struct replay *r, int64_t now_ns)
{
    struct replay_closing *c;

    while ((c = r->closing) && closing_left_ns(c, now_ns) <= 0) {
        add_silent(r, c->ino, c->rev, REPLAY_CONTENT);
        end_closing(r, c);
    }
}

/* ---- Closes that wait for the replayer ---- */

struct waiting_close {
    uint64_t ino;
    int64_t rev;
    bool is_unfinished;
};

/* Whether the queue has no more items of the commit. Behind too many others, it is taken to have.
 */
static bool is_told(struct replay *r, const struct waiting_close *w)
{
    const struct replay_link *l = replay_queue_line(&r->queue, w->ino);

    for (int i = 0; l && i < LINE_LOOK_MAX && l->item->rev != w->rev; i++)
        l = l->next;
    return !l;
}

static int64_t close_end_ns(struct fs *fs, const void *data)
{
    return is_told(fs->replay, data) ? 0 : INT64_MAX;
}

/* The commit has succeeded, however the wait has ended. If the close comes before its IN_MODIFY
 * after all, another IN_CLOSE_WRITE has to follow. */
static void answer_close(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                         void *data)
{
    struct waiting_close *w = data;
    struct inode *in = inode_find(fs, w->ino);

    (void)err, (void)rev, (void)ino;
    if (in) /* or a slow replayer would keep the closes so far apart that each one waits */
        in->closed_ns = clock_boottime_ns();
    if (req)
        fuse_reply_err(req, 0);
    if (fs->replay->running && !w->is_unfinished && !is_told(fs->replay, w))
        add_silent(fs->replay, w->ino, w->rev, REPLAY_CONTENT);
    free(w);
}

/* Notes a close that needs more events. Returns whether another one has come just before. */
static bool is_closed_often(struct fs *fs, uint64_t ino, int64_t now_ns)
{
    struct inode *in = inode_find(fs, ino);

    if (!in)
        return false;
    in->is_closed_often = now_ns - in->closed_ns < QUIET_NS;
    in->closed_ns = now_ns;
    return in->is_closed_often;
}

/* Tells IN_MODIFY, and answers the close after that. False: the close does not wait. */
static bool tell_before_close(struct replay *r, const struct replay_commit *commit, int64_t now_ns)
{
    const struct replay_item item = {.kind = REPLAY_MODIFY,
                                     .rev = commit->rev,
                                     .applied_ns = now_ns,
                                     .ino = commit->ino,
                                     .parent = parent_of(r, commit->ino)};
    struct waiting_close *w =
        is_closed_often(r->fs, commit->ino, now_ns) ? NULL : malloc(sizeof *w);
    struct replay_silent *earlier = silent_of(r, commit->ino);

    if (!w)
        return false;
    if (earlier && earlier->kind == REPLAY_MODIFY) /* it must not come behind the close */
        tell_one(r, earlier);
    *w = (struct waiting_close){commit->ino, commit->rev, commit->is_unfinished};
    replay__add(r, &item, "", 0, "", 0);
    until_wait(commit->close, &(struct until_call){.end_ns = close_end_ns,
                                                   .settle = answer_close,
                                                   .data = w,
                                                   .longest_ns = replay__grace_ns(CLOSE_WAIT_NS)});
    return true;
}

/* ---- Commits that come in ---- */

/* If the file has lost the name already, the event of that removal or rename tells enough. */
static void tell_name(struct replay *r, const struct replay_commit *commit, int64_t now_ns)
{
    const struct replay_item item = {.kind = REPLAY_NAME,
                                     .rev = commit->rev,
                                     .applied_ns = now_ns,
                                     .ino = commit->ino,
                                     .parent = commit->parent};
    const char *name = commit->missed_name;
    struct store_attr attr;

    if (!store_lookup(r->fs->reader, STORE_HEAD, commit->parent, name, strlen(name), &attr) &&
        attr.ino == commit->ino)
        replay__add(r, &item, name, strlen(name), "", 0);
}

static void tell_again(struct replay *r, const struct replay_commit *commit, int64_t now_ns)
{
    replay_drain(r->fs); /* older changes come first */
    if (commit->missed_name)
        tell_name(r, commit, now_ns);
    if (commit->close && tell_before_close(r, commit, now_ns)) {
        if (!commit->is_unfinished)
            await_release(r, commit, now_ns);
        return;
    }
    if (commit->close)
        fuse_reply_err(commit->close, 0);
    if (commit->is_unfinished || (commit->file && !commit->close)) {
        add_silent(r, commit->ino, commit->rev, REPLAY_MODIFY);
        if (!commit->is_unfinished)
            await_release(r, commit, now_ns);
        return;
    }
    end_closing(r, closing_of(r, commit->file));
    add_silent(r, commit->ino, commit->rev, REPLAY_CONTENT);
}

void replay_committed(struct fs *fs, const struct replay_commit *commit)
{
    struct replay *r = fs->replay;

    assert(commit->is_told_again || !(commit->close || commit->missed_name));
    if (!r->running || fs->stage != FS_SERVING || fs->opt->no_inotify) {
        if (commit->close)
            fuse_reply_err(commit->close, 0);
    } else if (commit->is_told_again) {
        tell_again(r, commit, clock_boottime_ns());
        replay__dispatch(r);
    } else if (commit->file && !commit->is_unfinished) {
        await_release(r, commit, clock_boottime_ns());
    }
}

int64_t replay_telling(struct fs *fs, uint64_t ino)
{
    const struct replay_silent *s = silent_of(fs->replay, ino);
    const struct replay_link *last = replay_queue_last(&fs->replay->queue, ino);

    if (s)
        return s->kind == REPLAY_MODIFY ? s->rev : 0;
    return last && last->item->kind == REPLAY_MODIFY ? last->item->rev : 0;
}

bool replay_keeps_close(struct fs *fs, struct replay_commit *commit)
{
    commit->rev = replay_telling(fs, commit->ino);
    if (!commit->rev || fs->replay->held ||
        !(commit->is_unfinished || closing_of(fs->replay, commit->file)))
        return false;
    replay_committed(fs, commit);
    return true;
}

/* ---- The loop ---- */

void replay__own_tell(struct replay *r, int64_t now_ns)
{
    tell_closing(r, now_ns);
    tell_silent(r, now_ns);
}

int replay__own_wait_ms(const struct replay *r, int64_t now_ns)
{
    if (r->silent)
        return (int)(SILENT_PACE_NS / MS);
    return r->closing ? (int)(closing_left_ns(r->closing, now_ns) / MS) + 1 : -1;
}

void replay__own_fini(struct replay *r)
{
    struct replay_silent *s, *tmp;

    HASH_ITER(hh, r->silent, s, tmp) {
        HASH_DEL(r->silent, s);
        free(s);
    }
    while (r->closing)
        end_closing(r, r->closing);
}
