/* A transaction that is open during a restart comes back as a failed one. If its name were free,
 * `mkdir -p txn/NAME/tree/DIR` would begin another one, and a script would commit half its work. */
#include <stdlib.h>
#include <string.h>

#include "fs/mount/control/control.h"
#include "fs/mount/control/state.h"
#include "fs/mount/control/txn/txn.h"
#include "fs/mount/host/notebook.h"
#include "store/base/clock.h"

static_assert(sizeof((struct note *)0)->txn.name == TXN_NAME_MAX + 1, "a note has room for a name");

void txn_note(struct txn *t)
{
    struct notebook *book = t->fs->notebook;

    if (!book)
        return;
    t->note = note_new(book);
    if (!t->note) {
        book->is_full = true;
        return;
    }
    t->note->txn.uid = t->uid;
    t->note->txn.gid = t->gid;
    strcpy(t->note->txn.name, t->name);
    note_publish(t->note, NOTE_TRANSACTION);
}

void txn_drop_note(struct txn *t)
{
    if (t->note)
        note_free(t->fs->notebook, t->note);
    t->note = NULL;
}

int txn_revive(struct fs *fs, struct note *n)
{
    struct txns *txns = &fs->control->txns;
    struct txn *t = malloc(sizeof *t);

    if (!t)
        return QE_NOMEM;
    *t = (struct txn){.fs = fs,
                      .serial = notebook_first_number(fs) + ++txns->last_serial,
                      .view = TXN_VIEW_LAST,
                      .uid = n->txn.uid,
                      .gid = n->txn.gid,
                      .begun_ns = clock_realtime_ns(),
                      .state = TXN_FAILED,
                      .err = QE_STALE,
                      .note = n,
                      .next = txns->all};
    strcpy(t->name, n->txn.name);
    txn_used(t);
    txns->all = t;
    return buf_printf(&t->reason, "the member has restarted");
}
