/* Commits of this member of which the kernel does not tell all. It tells of a write while that is
 * still private, and of a close only when the open file ends. So each commit is told once more.
 * They wait here, one for each file, so that a busy writer causes few calls of the replayer.
 *
 * A file that is closed again and again waits until it is quiet. Until then the kernel's IN_MODIFY
 * for each write also follows the commit before it. */
#include <stdlib.h>

#include "fs/mount/file/inode.h"
#include "fs/mount/inotify/replay_parts.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { SILENT_AT_ONCE = 8 };            /* files that are told in one round */
#define SILENT_PACE_NS INT64_C(5000000) /* between two rounds: writers must not suffer */
#define RELEASE_NS INT64_C(100000000)   /* a close is followed by its release in much less */
#define QUIET_NS INT64_C(50000000)      /* a file is quiet after so long without a close */
#define PUT_OFF_NS INT64_C(500000000)   /* at most, since writes to a mapping cause no IN_MODIFY */

void replay__own_add(struct replay *r, enum replay_kind kind, uint64_t ino, uint64_t parent,
                     int64_t rev, int64_t applied_ns)
{
    struct replay_silent *s;

    HASH_FIND(hh, r->silent, &ino, sizeof ino, s);
    if (s) {
        s->rev = rev;
        s->kind = s->kind == REPLAY_CONTENT ? s->kind : kind;
        r->stats.superseded++;
        return;
    }
    s = malloc(sizeof *s);
    if (!s) {
        r->stats.failed++;
        return;
    }
    *s = (struct replay_silent){
        .kind = kind, .ino = ino, .rev = rev, .applied_ns = applied_ns, .parent = parent};
    HASH_ADD(hh, r->silent, ino, sizeof s->ino, s);
    if (!s->hh.tbl) {
        free(s);
        r->stats.failed++;
    }
}

/* The kernel may have forgotten a closed file by now. Its directory can still be watched. */
static uint64_t parent_of(struct replay *r, const struct replay_silent *s)
{
    struct buf name = {0};
    uint64_t parent = s->parent;

    if (!parent && !replay__is_known(r, s->ino) &&
        store_name(r->fs->reader, s->ino, &parent, &name))
        parent = 0; /* it was deleted */
    buf_fini(&name);
    return parent;
}

static bool is_put_off(struct replay *r, const struct replay_silent *s, int64_t now_ns)
{
    const struct inode *in = s->kind == REPLAY_MODIFY ? inode_find(r->fs, s->ino) : NULL;

    return in && in->is_closed_often && now_ns - in->closed_ns < QUIET_NS &&
           now_ns - s->applied_ns < PUT_OFF_NS;
}

static void tell_one(struct replay *r, struct replay_silent *s)
{
    const struct replay_item item = {.kind = s->kind,
                                     .rev = s->rev,
                                     .applied_ns = s->applied_ns,
                                     .ino = s->ino,
                                     .parent = parent_of(r, s)};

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

static struct replay_closing *closing_of(const struct replay *r, uint64_t file)
{
    struct replay_closing *c;

    HASH_FIND(hh, r->closing, &file, sizeof file, c);
    return c;
}

void replay_closed(struct fs *fs, uint64_t file, uint64_t ino, int64_t rev)
{
    struct replay *r = fs->replay;
    struct replay_closing *c = closing_of(r, file);
    struct inode *in = inode_find(fs, ino);
    const int64_t now_ns = clock_boottime_ns();

    if (in) {
        in->is_closed_often = now_ns - in->closed_ns < QUIET_NS;
        in->closed_ns = now_ns;
    }
    if (c)
        c->rev = rev;
    if (c || !r->running)
        return;
    c = malloc(sizeof *c);
    if (c) {
        *c = (struct replay_closing){.file = file, .ino = ino, .rev = rev, .closed_ns = now_ns};
        HASH_ADD(hh, r->closing, file, sizeof c->file, c);
    }
    if (c && c->hh.tbl)
        return;
    free(c); /* memory is short, so it cannot wait for the release */
    replay__own_add(r, REPLAY_CONTENT, ino, 0, rev, now_ns);
}

/* The kernel has sent IN_CLOSE_WRITE by now. So IN_MODIFY always comes behind it. */
void replay_released(struct fs *fs, uint64_t file)
{
    struct replay_closing *c = closing_of(fs->replay, file);

    if (!c)
        return;
    replay__own_add(fs->replay, REPLAY_MODIFY, c->ino, 0, c->rev, c->closed_ns);
    HASH_DEL(fs->replay->closing, c);
    free(c);
}

/* Tells of commits by a close whose open file lives on in another process. */
static void tell_closing(struct replay *r, int64_t now_ns)
{
    struct replay_closing *c;

    while ((c = r->closing) && now_ns - c->closed_ns >= replay__grace_ns(RELEASE_NS)) {
        replay__own_add(r, REPLAY_CONTENT, c->ino, 0, c->rev, now_ns);
        HASH_DEL(r->closing, c);
        free(c);
    }
}

void replay__own_tell(struct replay *r, int64_t now_ns)
{
    tell_closing(r, now_ns);
    tell_silent(r, now_ns);
}

int replay__own_wait_ms(const struct replay *r)
{
    if (!r->silent && !r->closing)
        return -1;
    return (int)((r->silent ? SILENT_PACE_NS : RELEASE_NS) / MS);
}

void replay__own_fini(struct replay *r)
{
    struct replay_silent *s, *tmp;
    struct replay_closing *c, *tmp2;

    HASH_ITER(hh, r->silent, s, tmp) {
        HASH_DEL(r->silent, s);
        free(s);
    }
    HASH_ITER(hh, r->closing, c, tmp2) {
        HASH_DEL(r->closing, c);
        free(c);
    }
}
