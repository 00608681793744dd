#include "fs/mount/linger/unfinished.h"

#include <stdlib.h>

/* Never 0, and the same if the kernel sends the request again. */
static uint32_t tag_of(uint64_t unique)
{
    return (uint32_t)unique | 1;
}

void unfinished_release(struct notebook *book, uint64_t unique, uint64_t fh)
{
    struct note *n = note_of(book, fh);

    if (n)
        n->closed_by = tag_of(unique);
}

bool unfinished_has_release(struct notebook *book, uint64_t unique, uint64_t fh)
{
    const struct note *n = note_of(book, fh);

    return n && n->closed_by == tag_of(unique) && !(n->bits & NOTE_RELEASED);
}

/* ---- Ranges that were asked for ---- */

static int by_owner(const void *left, const void *right)
{
    const struct note *a = left, *b = right;

    if (a->node != b->node)
        return a->node < b->node ? -1 : 1;
    return (a->lock.owner > b->lock.owner) - (a->lock.owner < b->lock.owner);
}

static bool may_be_replaced(const struct note *held, const struct note *requests, size_t n)
{
    size_t i;

    ARRAY_SEARCH(i, n, by_owner(&requests[i], held) < 0);
    for (; i < n && !by_owner(&requests[i], held); i++) {
        const struct noted_lock *asked = &requests[i].lock;

        if (asked->replaces || (asked->first <= held->lock.last && held->lock.first <= asked->last))
            return true;
    }
    return false;
}

static void lose_file_of(struct notebook *book, const struct note *lock)
{
    struct note *file = note_file_of(book, lock);

    if (file)
        file->is_lost = true;
}

/* The next daemon withdraws these requests. One that was granted takes along what its owner held of
 * its bytes, so that counts as lost. Without memory all ranges do. */
static void lose_replaced_ranges(struct notebook *book)
{
    struct note *const end = book->notes + book->n_notes;
    struct buf requests = {0};
    size_t count;
    int err = 0;

    for (struct note *n = book->notes; n < end; n++) {
        if (n->kind != NOTE_REQUEST)
            continue;
        if (n->lock.replaces)
            lose_file_of(book, n);
        err = err ? err : buf_append(&requests, n, sizeof *n);
        note_free(book, n);
    }
    count = requests.len / sizeof(struct note);
    if (count)
        qsort(requests.data, count, sizeof(struct note), by_owner);
    for (const struct note *n = book->notes; (count || err) && n < end; n++)
        if (n->kind == NOTE_LOCK && !n->lock.whole &&
            (err || may_be_replaced(n, (const struct note *)requests.data, count)))
            lose_file_of(book, n);
    buf_fini(&requests);
}

/* ---- The daemon is gone ---- */

void unfinished_begin(struct notebook *book)
{
    book->free_note = 0; /* a crash may have torn that list */
    if (book->received.header.opcode == FUSE_RELEASE)
        unfinished_release(book, book->received.header.unique, book->received.fh);
    book->received.header.opcode = 0;
    lose_replaced_ranges(book);
}

void unfinished_answer(struct notebook *book)
{
    struct note *n = note_of(book, book->answer.fh);

    if (n && book->answer.opcode == FUSE_OPEN)
        note_free(book, n);
    else if (n)
        n->control.stream.current = book->answer.position;
}

void unfinished_flush(struct notebook *book, const struct fuse_in_header *h)
{
    const struct fuse_flush_in *in = (const void *)(h + 1);
    struct note *n = fs_is_control(h->nodeid) ? NULL : note_needed(book);

    if (!n)
        return;
    n->node = h->nodeid;
    n->lock = (struct noted_lock){.owner = in->lock_owner, .last = INT64_MAX};
    n->kind = NOTE_UNLOCK;
}
