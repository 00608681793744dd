/* The notes of the locks of flock(2) and fcntl(2), and how the next daemon goes on with them.
 *
 * A lock is noted before its grant is answered, and the note goes before UNLOCK is sent. So each
 * lock that a program counts on has a note, and each note has its row in the store. */
#include "fs/mount/commit/flock_parts.h"

#include <stdlib.h>

void flock__note(struct file_lock *l, enum note_kind kind)
{
    struct notebook *book = l->fs->notebook;
    const struct note *file = l->h->note;
    struct note *n = l->note = file ? note_needed(book) : NULL;

    if (!n)
        return;
    n->node = l->ino;
    n->opened_ns = file->opened_ns;
    n->lock = (struct noted_lock){.owner = l->owner,
                                  .request = kind == NOTE_LOCK ? locks_request(l->lock) : 0,
                                  .first = l->start,
                                  .last = l->end,
                                  .fh = (uint32_t)(file - book->notes),
                                  .uid = l->uid,
                                  .pid = l->pid,
                                  .whole = l->whole,
                                  .exclusive = l->exclusive,
                                  .replaces = kind == NOTE_REQUEST && l->covers,
                                  .granted_ns = l->granted_ns};
    note_publish(n, kind);
}

void flock__note_range(const struct file_lock *l)
{
    if (!l->note)
        return;
    l->note->lock.first = l->start;
    l->note->lock.last = l->end;
}

void flock__note_replacing(const struct file_lock *l)
{
    if (l->note)
        l->note->lock.replaces = true;
}

/* The open file that goes on holding the lock. NULL: the lock goes back. */
static struct handle *holder_of(struct fs *fs, const struct note *n)
{
    const uint32_t needed = NOTE_SERVED | NOTE_LOCKED;
    const struct note *file = note_file_of(fs->notebook, n);

    if (!file || !n->lock.request || file->is_lost || file->closed_by ||
        (file->bits & (needed | NOTE_RELEASED)) != needed)
        return NULL;
    return (struct handle *)(uintptr_t)file->object;
}

int flock_revive(struct fs *fs, struct note *n)
{
    const struct noted_lock *noted = &n->lock;
    const struct lock_want want = {.class = noted->whole ? STORE_LOCK_WHOLE : STORE_LOCK_RANGE,
                                   .ino = n->node,
                                   .owner = noted->owner,
                                   .last = INT64_MAX,
                                   .uid = noted->uid,
                                   .pid = noted->pid};
    struct handle *h = holder_of(fs, n);
    struct file_lock *l;
    struct lock *lock;

    if (!h) {
        note_free(fs->notebook, n);
        return 0;
    }
    lock = locks_adopt(fs, &want, noted->request, 0, &(struct lock_calls){0}, NULL);
    if (!lock || !flock__table(fs) || !(l = malloc(sizeof *l)))
        return QE_NOMEM;
    *l = (struct file_lock){.fs = fs,
                            .h = h,
                            .ino = want.ino,
                            .whole = noted->whole,
                            .exclusive = noted->exclusive,
                            .owner = want.owner,
                            .start = noted->first,
                            .end = noted->last,
                            .pid = want.pid,
                            .uid = want.uid,
                            .granted_ns = noted->granted_ns,
                            .lock = lock,
                            .note = n};
    flock__list(l, flock__inode(h));
    if (l->whole)
        h->lock_owner = l->owner;
    else
        fs->locks->ranges_used = true;
    return 0;
}

/* The UNLOCK is sent again, and its new note takes the place of this one. An owner without locks on
 * the file needs none, since the comparison gives back all of its rows. */
int flock_revive_unlock(struct fs *fs, struct note *n)
{
    const struct noted_lock range = n->lock;
    struct inode *in = inode_find(fs, n->node);
    struct file_lock *spare;
    int err;

    note_free(fs->notebook, n);
    if (in && in->real)
        in = in->real;
    if (!in || !flock__next_range(in->locks, range.owner, 0, INT64_MAX))
        return 0;
    spare = malloc(sizeof *spare);
    err = spare ? locks_unrange(fs, in->ino, range.owner, range.first, range.last, NULL, NULL)
                : QE_NOMEM;
    if (!err)
        flock__cut(in, range.owner, range.first, range.last, &spare);
    free(spare);
    return err;
}
