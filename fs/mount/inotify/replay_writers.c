/* Files whose writers are not done: commit/notify.h.
 *
 * A writer says when it is done. This table is for two other cases. If its machine is lost, the end
 * of its session stands for that. And history does not tell which commits were unfinished, nor when
 * their writer was done. So the table is kept while changes are not, and over a restart. */
#include <stdlib.h>

#include "fs/mount/host/notebook.h"
#include "fs/mount/inotify/replay_parts.h"

enum { WRITERS_MAX = 100000 }; /* further files get no event if their writer's machine is lost */

struct replay_writer {
    struct unfinished file;
    UT_hash_handle hh;
};

static struct replay_writer *find(const struct replay *r, uint64_t ino)
{
    struct replay_writer *w;

    HASH_FIND(hh, r->writers, &ino, sizeof ino, w);
    return w;
}

/* Returns the file's entry, which the caller is going to change. NULL: there is no room. */
static struct replay_writer *edit(struct replay *r, uint64_t ino)
{
    struct replay_writer *w = find(r, ino);

    r->are_writers_noted = false;
    if (w || HASH_COUNT(r->writers) == WRITERS_MAX || !(w = calloc(1, sizeof *w)))
        return w;
    w->file.ino = ino;
    HASH_ADD(hh, r->writers, file.ino, sizeof ino, w);
    if (w->hh.tbl)
        return w;
    free(w);
    return NULL;
}

static void forget(struct replay *r, struct replay_writer *w)
{
    if (!w)
        return;
    r->are_writers_noted = false;
    HASH_DEL(r->writers, w);
    free(w);
}

/* The close must not pass the changes that are still to be read from history. */
static void finish(struct replay *r, uint64_t ino)
{
    struct replay_writer *w = r->accepting && !r->behind ? NULL : edit(r, ino);

    if (w) {
        w->file.session = 0;
    } else if (r->accepting) {
        forget(r, find(r, ino));
        replay__mail_close(r, ino);
    }
}

static void finish_session(struct replay *r, uint64_t session)
{
    struct replay_writer *w, *next;

    HASH_ITER(hh, r->writers, w, next)
        if (w->file.session == session)
            finish(r, w->file.ino);
}

bool replay__writers_follow(struct replay *r, const struct store_change *c)
{
    struct replay_writer *w = find(r, c->ino);

    if (c->op == STORE_WRITER_DONE && !c->ino) {
        finish_session(r, c->session);
    } else if (c->op == STORE_WRITER_DONE && !c->is_local) {
        finish(r, c->ino);
    } else if (c->op == STORE_EV_PUT && c->is_unfinished) {
        w = edit(r, c->ino);
        if (w)
            w->file = (struct unfinished){c->ino, c->is_local ? UNFINISHED_OWN : c->session,
                                          w->file.first ? w->file.first : c->rev, c->rev};
    } else if (c->op == STORE_EV_PUT || c->op == STORE_EV_DELETE || c->op == STORE_WRITER_DONE) {
        forget(r, w);
    } else if (c->op == STORE_EV_ATTRIB && w && w->file.session == c->session) {
        w->file.last = c->rev;
        r->are_writers_noted = false;
        return true;
    }
    return c->is_unfinished;
}

bool replay__writers_recall(struct replay *r, const struct store_change *c)
{
    struct replay_writer *w = find(r, c->ino);

    if (w && c->rev <= w->file.last)
        return c->rev >= w->file.first;
    if (c->op == STORE_EV_PUT) /* its IN_CLOSE_WRITE is the one that was owed */
        forget(r, w);
    return false;
}

void replay__writers_flush(struct replay *r, bool all)
{
    struct replay_writer *w, *next;

    HASH_ITER(hh, r->writers, w, next)
        if (all || !w->file.session)
            finish(r, w->file.ino);
}

void replay__writers_save(struct replay *r, struct notebook *book)
{
    uint32_t n = 0;

    if (r->are_writers_noted)
        return;
    for (const struct replay_writer *w = r->writers; w && n < NOTEBOOK_UNFINISHED; w = w->hh.next)
        book->unfinished.list[n++] = w->file;
    book->unfinished.n = n;
    book->unfinished.generation = book->generation + 1;
    r->are_writers_noted = true;
}

/* What this daemon has applied already is newer. */
void replay__writers_load(struct replay *r, const struct notebook *book)
{
    const uint32_t n = book->unfinished.generation == book->generation ? book->unfinished.n : 0;

    for (uint32_t i = 0; i < n && i < NOTEBOOK_UNFINISHED; i++) {
        const struct unfinished *noted = &book->unfinished.list[i];
        const bool is_known = find(r, noted->ino);
        struct replay_writer *w = edit(r, noted->ino);

        if (w && !is_known)
            w->file = *noted;
        else if (w && !w->file.last)
            w->file = (struct unfinished){noted->ino, 0, noted->first, noted->last};
        else if (w && noted->first)
            w->file.first = noted->first;
    }
}

static void add_unknown(void *data, const struct store_writing *row)
{
    struct replay_writer *w = find(data, row->ino) ? NULL : edit(data, row->ino);

    if (w)
        w->file = (struct unfinished){row->ino, row->session, row->first, row->content};
}

void replay__writers_complete(struct replay *r, struct replica *replica)
{
    replica_open_writers(replica, add_unknown, r);
}

void replay__writers_fini(struct replay *r)
{
    while (r->writers)
        forget(r, r->writers);
}
