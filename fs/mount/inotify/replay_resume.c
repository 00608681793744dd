/* What the replay carries over a restart (fs/mount/linger): one revision, below all that still
 * waits. The next daemon reads the later changes from history, as when there were too many. */
#include <stdlib.h>
#include <sys/param.h>

#include "fs/mount/file/heir.h"
#include "fs/mount/host/notebook.h"
#include "fs/mount/inotify/replay_parts.h"

enum { LOOK_MAX = 64 }; /* more changes are looked through only when the daemon leaves */

static int64_t first_waiting(const struct replay *r, int64_t first)
{
    for (const struct replay_key *k = r->queue.keys; k; k = k->hh.next)
        for (const struct replay_link *l = k->line; l; l = l->next)
            first = l->item->row ? first : MIN(first, l->item->rev);
    for (const struct replay_silent *s = r->silent; s; s = s->hh.next)
        first = MIN(first, s->rev);
    for (const struct replay_closing *c = r->closing; c; c = c->hh.next)
        first = MIN(first, c->rev);
    return first;
}

void replay__note_told(struct replay *r, bool leaves)
{
    struct notebook *book = r->fs->notebook;
    int64_t told;

    pthread_mutex_lock(&r->lock);
    if (book)
        replay__writers_save(r, book);
    pthread_mutex_unlock(&r->lock);
    if (!book || !r->running || r->stock ||
        (!leaves && r->queue.n + HASH_COUNT(r->silent) + HASH_COUNT(r->closing) > LOOK_MAX))
        return;
    pthread_mutex_lock(&r->lock);
    told = r->stock_due ? r->stock_from : r->behind ? r->mailed : MAX(r->mailed, r->changed);
    if (r->mail)
        told = MIN(told, r->mail->rev - 1);
    pthread_mutex_unlock(&r->lock);
    book->told = first_waiting(r, told + 1) - 1;
}

void replay__resume(struct replay *r)
{
    struct notebook *book = r->fs->notebook;

    if (!book)
        return;
    replay__writers_load(r, book);
    if (book->generation && book->told < r->changed) {
        r->resumed = r->changed;
        r->taken = r->mailed = book->told;
        r->behind = true;
        replay__wake(r);
    }
    book->told = r->mailed;
}

void replay__find_heirs(struct replay *r, const struct replay_mail *list)
{
    struct store_change *changes = NULL;
    size_t n = 0, cap = 0;

    for (const struct replay_mail *m = list; m && m->rev <= r->resumed; m = m->next) {
        if (ARRAY_RESERVE(changes, cap, n + 1)) {
            log_warn("replay", "out of memory: bind mounts of files may keep their old content, so "
                               "mount them again");
            break;
        }
        changes[n++] = (struct store_change){.rev = m->rev,
                                             .op = m->op,
                                             .ino = m->ino,
                                             .parent = m->parent,
                                             .name = {m->names, m->name_len},
                                             .made = m->made};
    }
    heir_changed(r->fs, changes, n);
    free(changes);
}
