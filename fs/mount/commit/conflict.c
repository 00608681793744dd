#include "fs/mount/commit/conflict.h"

#include <utlist.h>

#include "fs/mount/locks/client.h"
#include "store/base/clock.h"

enum { EMPTY_CHANGES_MAX = 256 }; /* so many changes of an empty file are searched for a content */

/* A file that cannot be read keeps the version 0, so that any content counts as a conflict. */
static void begin_wait(struct conflict_check *c, const struct handle *h,
                       const struct commit_call *call)
{
    struct fs *fs = h->fs;
    const struct creation *creation = h->in->creation;
    struct store_attr attr;

    *c = (struct conflict_check){.ino = h->in->ino};
    c->wait.fs = fs;
    c->wait.since_ns = clock_boottime_ns();
    c->wait.has_caller = call->req || (call->then && !h->released);
    if (fs->stage == FS_STOPPED)
        return;
    c->wait.had_locks = locks_may_be_held(fs);
    if (creation) {
        c->name = store_name_hash(creation->parent, creation->name, creation->name_len);
    } else if (!store_getattr(fs->reader, STORE_HEAD, c->ino, &attr)) {
        c->rev = attr.mod_rev;
        c->version = attr.version;
    }
}

void conflict_begin(struct conflict_check *c, const struct handle *h,
                    const struct commit_call *call)
{
    if (call->waited)
        *c = *call->waited;
    else
        begin_wait(c, h, call);
    DL_APPEND(h->fs->inodes->conflict_checks, c);
}

void conflict_end(struct conflict_check *c)
{
    DL_DELETE(c->wait.fs->inodes->conflict_checks, c);
}

void conflict_set_target(struct conflict_check *c, uint64_t ino)
{
    if (ino && ino != c->ino) { /* another file has taken the name, so all of it is newer */
        c->ino = ino;
        c->rev = c->version = 0;
    }
    c->wait.unchanged =
        (struct store_condition){.kind = STORE_IF_UNCHANGED, .ino = ino, .number = c->rev};
}

void conflict_note_stored(const struct conflict_check *c, uint64_t ino, int64_t rev)
{
    for (struct conflict_check *o = c->wait.fs->inodes->conflict_checks; o; o = o->next) {
        const bool is_same_file = o->ino == ino || (c->name && o->name == c->name);

        if (o != c && is_same_file && o->wait.since_ns >= c->wait.since_ns && o->rev < rev) {
            o->version = o->ino == ino ? o->version + 1 : c->version + 1;
            o->ino = ino;
        }
    }
}

/* Whether the file has been empty in all its versions after revision `since`, and in that one, as
 * after touch or flock. What cannot be read counts as a content. */
static bool has_stayed_empty(struct fs *fs, struct store_attr attr, int64_t since)
{
    for (int i = 0; i < EMPTY_CHANGES_MAX && attr.size == 0; i++) {
        if (attr.version <= 1 || attr.mod_rev <= since)
            return true;
        if (store_getattr(fs->reader, attr.mod_rev - 1, attr.ino, &attr))
            return false;
    }
    return false;
}

/* It looks at `rev`, since later revisions may have commits that are not noted yet. */
int conflict_find(struct conflict_check *c, int64_t rev)
{
    struct fs *fs = c->wait.fs;
    struct store_attr attr;
    int err;

    if (!c->wait.unchanged.ino || !atomic_load(&c->wait.is_conditional))
        return 0;
    if (fs->stage == FS_STOPPED)
        return QE_SHUTDOWN;
    err = store_getattr(fs->reader, rev, c->wait.unchanged.ino, &attr);
    if (err)
        return err;
    if (attr.version != c->version && !has_stayed_empty(fs, attr, c->rev))
        return QE_CANCELED;
    c->version = attr.version;
    c->rev = rev;
    return 0;
}
