#include "fs/mount/commit/reread.h"

#include "fs/mount/file/dropped.h"
#include "fs/mount/file/relation.h"
#include "fs/mount/host/proc.h"

static bool misses_edits(const struct handle *h, pid_t tid)
{
    const struct call c = call_by(h, tid);

    for (const struct handle *o = handle_first(h->in); o; o = handle_next(o))
        if (o->draft.edits.n && (o->size || o->cursor.size) && relation_is_script(&c, o))
            return true;
    return false;
}

/* The oldest path is forgotten for a new one. */
static bool is_first_time(struct inode_table *t, const struct buf *path)
{
    const uint64_t hash = store_name_hash(0, path->data, path->len);

    for (size_t i = 0; i < REREAD_PATHS_MAX; i++)
        if (t->reread_paths[i] == hash)
            return false;
    t->reread_paths[t->n_reread_paths++ % REREAD_PATHS_MAX] = hash;
    return true;
}

void reread_note(struct handle *h, pid_t tid)
{
    struct buf path = {0};
    char comm[16];

    if (!atomic_load(&h->fs->n_dirty) || h->cursor.peeks || h->cursor.in_middle ||
        h->missed_edits || draft_is_whole(&h->draft) || !misses_edits(h, tid))
        return;
    h->missed_edits = true;
    atomic_fetch_add(&h->fs->old_reads, 1);
    dropped_path(h->fs, h->in, &path);
    if (is_first_time(h->fs->inodes, &path)) {
        proc_comm(tid, comm);
        log_warn("commit",
                 "pid %d (%s) reads the old content of \"%s\": that process or its ancestor is "
                 "still writing the file, and has to close or fsync it first",
                 (int)proc_tgid(tid), comm, buf_cstr(&path));
    }
    buf_fini(&path);
}
