#include "fs/mount/file/section.h"

#include <assert.h>
#include <string.h>
#include <utlist.h>

#include "fs/mount/file/holder.h"
#include "fs/mount/host/proc.h"
#include "store/base/clock.h"

enum { SEARCHED_MAX = 1000 }; /* behind so many new sections, a reader counts as a holder */

void section_begin(struct fs *fs, struct section *s)
{
    s->number = ++fs->inodes->n_sections;
    DL_PREPEND(fs->inodes->sections, s);
}

void section_end(struct fs *fs, struct section *s)
{
    if (s->number)
        DL_DELETE(fs->inodes->sections, s);
    s->number = 0;
}

bool section_has_holder(const struct section *s, pid_t tid)
{
    return proc_descends(tid, s->taker) || proc_descends(tid, s->opener);
}

/* ---- Writers ---- */

void section_list_writer(struct handle *h)
{
    assert(h->section.begun_ns);
    if (!h->section.prev)
        DL_APPEND2(h->fs->inodes->section_writers, h, section.prev, section.next);
}

void section_unlist_writer(struct handle *h)
{
    if (h->section.prev)
        DL_DELETE2(h->fs->inodes->section_writers, h, section.prev, section.next);
    h->section.prev = NULL;
}

/* For `flock LOCK COMMAND >>FILE`, dash opens the file itself. The holder lies between it and the
 * process that writes. */
static void note_lineage(struct handle *h, pid_t tid)
{
    pid_t *lineage = h->section.lineage;
    pid_t process = proc_tgid(tid);

    memset(lineage, 0, sizeof h->section.lineage);
    for (int i = 0; i < SECTION_LINEAGE_MAX && process > 1 && process != h->tgid; i++) {
        lineage[i] = process;
        process = proc_parent(process);
    }
}

void section_note_edit(struct handle *h, pid_t tid)
{
    const struct section *newest = h->fs->inodes->sections;
    const bool has_begun = h->draft.edits.bytes || h->draft.state == DRAFT_EDITS;

    if (!newest)
        return;
    if (has_begun && !(draft_is_appending(&h->draft) && h->section.begun_ns < newest->since_ns))
        return;
    h->section.begun_ns = clock_boottime_ns();
    note_lineage(h, tid);
    section_list_writer(h);
}

bool section_has_draft(const struct section *s, const struct handle *h)
{
    const pid_t *lineage = h->section.lineage;

    if (h->section.begun_ns < s->since_ns)
        return false;
    for (int i = 0; i < SECTION_LINEAGE_MAX && lineage[i]; i++)
        if (lineage[i] == s->taker || lineage[i] == s->opener)
            return true;
    return section_has_holder(s, h->tgid);
}

/* ---- Readers ---- */

static bool has_entered_section(const struct handle *h, pid_t tid)
{
    const struct section *s = h->fs->inodes->sections;

    for (int n = 0; s && s->number > h->section.seen; s = s->next, n++)
        if (n == SEARCHED_MAX || section_has_holder(s, tid))
            return true;
    return false;
}

int section_before_read(struct handle *h, pid_t tid, off_t off)
{
    const struct inode_table *table = h->fs->inodes;
    bool moves;

    if (!table->sections || table->sections->number <= h->section.seen)
        return 0;
    if (!h->writable && h->cursor.was_read && pinned_continues(&h->cursor.pinned, off))
        return 0;
    moves = !draft_is_whole(&h->draft) && !holder_lock_of(h) && has_entered_section(h, tid);
    h->section.seen = table->n_sections;
    return moves ? cursor_catch_up(h) : 0;
}
