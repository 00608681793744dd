#include "fs/mount/file/early.h"

#include <string.h>

#include "store/base/clock.h"

void early_note_look(struct inode *in)
{
    in->looked_ns = clock_boottime_ns();
}

/* Whether the thread has opened the empty file with O_TRUNC, and has done nothing since. Many
 * runtimes call fstat after each open. */
static bool has_only_truncated(const struct inode *in, pid_t tid)
{
    for (const struct handle *h = in->handles; h; h = h->next)
        if (h->draft.owes_time && tid > 0 && h->tid == tid)
            return true;
    return false;
}

void early_note_stat(struct inode *in, pid_t tid, const struct handle *shown)
{
    const bool sees_edits = shown && draft_is_dirty(&shown->draft);

    if (!sees_edits && !has_only_truncated(in, tid))
        early_note_look(in);
}

void early_note_release(const struct handle *h)
{
    if (h->readable && !draft_is_pending(&h->draft))
        early_note_look(h->in);
}

void early_note_missing(struct fs *fs, uint64_t parent, const char *name)
{
    for (struct creation *c = fs->inodes->creations; c; c = c->next)
        if (c->parent == parent && !strcmp(c->name, name))
            c->was_missed = true;
}

void early_note_listing(struct fs *fs, uint64_t dir, pid_t tid)
{
    for (struct creation *c = fs->inodes->creations; c; c = c->next)
        if (c->parent == dir && !c->was_missed && !creation_is_found_by(c, tid))
            c->was_missed = creation_name_is_free(fs, c);
}

void early_note_any(struct fs *fs)
{
    fs->inodes->looked_ns = clock_boottime_ns();
}

bool early_was_looked_at(const struct handle *writer, int64_t since_ns)
{
    if (writer->in->looked_ns >= since_ns || writer->fs->inodes->looked_ns >= since_ns)
        return true;
    for (const struct handle *h = writer->in->handles; h; h = h->next)
        if (h != writer && h->readable && !h->released)
            return true;
    return false;
}
