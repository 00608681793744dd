#include "fs/mount/commit/section_commit.h"

#include <stdlib.h>

#include "fs/mount/file/holder.h"
#include "fs/mount/host/proc.h"
#include "fs/mount/locks/client.h"
#include "fs/mount/wait/look.h"

/* An open file whose commit has to come before the end of the lock. */
struct guarded {
    struct guarded *next;
    struct commit_group *group;
    struct handle *h;  /* a reference */
    bool is_of_holder; /* else its result is not reported */
    bool is_for_release;
};

static void guarded_settled(struct fs *fs, void *data, int err)
{
    struct guarded *g = data;

    handle_unref(g->h);
    commit_group_settled(fs, g->group, g->is_of_holder ? err : 0);
    free(g);
}

static void commit_guarded(struct guarded *g)
{
    const struct commit_call call = {.kind = COMMIT_UNASKED,
                                     .is_for_close = true,
                                     .is_unfinished = !g->h->released,
                                     .is_for_release = g->is_for_release,
                                     .then = guarded_settled,
                                     .data = g};

    commit_start(g->h, &call);
}

static void writer_seen(struct fs *fs, struct look seen, void *data)
{
    if (seen.killed || seen.err)
        guarded_settled(fs, data, seen.err);
    else
        commit_guarded(data);
}

/* A process closes its files in any order when it ends. Only a look tells whether it was killed. */
static void commit_unless_killed(struct guarded *g)
{
    const struct handle *h = g->h;
    const struct look_for what = {.tid = h->tgid, .ino = h->in->node, .ino2 = h->in->ino};
    const bool may_drop =
        !h->released && draft_is_dirty(&h->draft) && !draft_is_appending(&h->draft);

    if (may_drop && proc_is_exiting(h->tgid)) {
        if (look_start(h->fs, &what, writer_seen, g))
            guarded_settled(h->fs, g, QE_NOMEM);
    } else if (may_drop && proc_is_dying(h->tgid)) {
        guarded_settled(h->fs, g, 0);
    } else {
        commit_guarded(g);
    }
}

static bool is_left_to_caller(const struct handle *h, const struct inode *locked)
{
    return locked && handle_first(locked) == handle_first(h->in) && holder_lock_of(h);
}

/* The commit of a closed file is waited for whoever has written it, since that process may be gone.
 * 0 or QE_NOMEM. */
static int list_guarded(struct fs *fs, struct section_call c, struct guarded **end)
{
    for (struct handle *h = fs->inodes->section_writers, *next; h; h = next) {
        bool is_of_holder;

        next = h->section.next;
        if (!draft_is_pending(&h->draft)) {
            section_unlist_writer(h);
            continue;
        }
        if (h->section.begun_ns < c.ending->since_ns || is_left_to_caller(h, c.locked))
            continue;
        is_of_holder = section_has_draft(c.ending, h);
        if ((!is_of_holder && !h->released) || handle_is_deleted(h))
            continue;
        *end = malloc(sizeof **end);
        if (!*end)
            return QE_NOMEM;
        **end = (struct guarded){
            .h = h, .is_of_holder = is_of_holder, .is_for_release = c.is_for_release};
        handle_ref(h);
        end = &(*end)->next;
    }
    return 0;
}

/* A lock that is in doubt may have another holder by now, so its end hurries nothing. A commit can
 * free any open file, so all are listed before the first one begins. */
void section_commit(struct fs *fs, struct section_call c, commit_then_cb then, void *data)
{
    struct guarded *files = NULL;
    struct commit_group *group;
    int err;

    if (!c.ending || !fs->inodes->section_writers || fs->stage == FS_STOPPED ||
        locks_in_doubt(fs)) {
        then(fs, data, 0);
        return;
    }
    group = commit_group_new(then, data);
    if (!group) {
        then(fs, data, QE_NOMEM);
        return;
    }
    err = list_guarded(fs, c, &files);
    for (struct guarded *g = files, *next; g; g = next) {
        next = g->next;
        g->group = group;
        group->left++;
        commit_unless_killed(g);
    }
    commit_group_settled(fs, group, err);
}
