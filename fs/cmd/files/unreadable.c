#include "fs/cmd/files/unreadable.h"

#include <errno.h>
#include <string.h>

#include "fs/cmd/files/save.h"

static bool is_denied(struct side *s, const char *path)
{
    struct buf content = {0};
    struct side_entry e;
    struct stat st;
    const bool denied =
        !side_stat(s, path, &e, &st) && side_content(&e, st.st_mode, &content) == EACCES;

    buf_fini(&content);
    return denied;
}

void unreadable_spare_swap_files(struct copy *p)
{
    for (size_t i = 0; i < p->k.changes.n; i++) {
        struct change *x = &p->k.changes.list[i];

        if (x->kind == CHANGE_REMOVED || x->type != S_IFREG || !save_is_swap_file(x->path) ||
            !strcmp(x->path, p->path) || patch_leaves_out(&p->touched, x->path) ||
            !is_denied(&p->source, x->path))
            continue;
        x->spared = true;
        client_warn("\"%s\" is left out: it is named like an editor's swap file, and you may not "
                    "read it",
                    x->path);
    }
}

static bool is_same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

/* Today's side is the transaction, so its commit fails if the file changes meanwhile. */
static bool has_same_status(struct copy *p, const char *path)
{
    struct side_entry e;
    struct stat then, now;

    return !side_stat(&p->source, path, &e, &then) && !side_stat(&p->txn.tree, path, &e, &now) &&
           then.st_mode == now.st_mode && then.st_uid == now.st_uid && then.st_gid == now.st_gid &&
           then.st_size == now.st_size && is_same_time(then.st_mtim, now.st_mtim) &&
           is_same_time(then.st_ctim, now.st_ctim);
}

/* Neither proof is enough alone. The log hides what happens in a directory that the user may not
 * list, and the rename of a directory can bring another file with the same times. */
int unreadable_spare_unchanged(struct unreadable *u, struct change *x)
{
    struct copy *p = u->copy;

    if (!u->touched.c) {
        u->touched = (struct patch){.c = p->c, .path = p->path};
        if (patch_touch_between(&u->touched, p->source_rev, p->txn.seen))
            return OPTS_EXIT_FAILED;
    }
    x->spared = !patch_has_touched(&u->touched, x->path) && has_same_status(p, x->path);
    return x->spared ? 0 : compare_unreadable(&p->k, &p->source, x->path, EACCES);
}

void unreadable_fini(struct unreadable *u)
{
    patch_clear(&u->touched);
}
