#include "fs/mount/tree/at_rest.h"

#include <assert.h>
#include <utlist.h>

#include "fs/mount/file/pages.h"
#include "store/base/clock.h"
#include "store/base/units.h"
#include "store/snapshot.h"

enum {
    /* A program splices soon after its open. One that only keeps the file open must not make the
     * calls of others fail for good. */
    YOUNG_S = 5,
    VIEW_FILES_SEARCHED = 4096,
};

static bool is_young(int64_t opened_ns)
{
    return clock_boottime_ns() - opened_ns < YOUNG_S * SECOND;
}

/* Whether the store's newest version is `version`. From now on, a commit drops the node's pages. */
static bool is_newest(struct fs *fs, uint64_t ino, fuse_ino_t node, int64_t version,
                      struct store_attr *newest)
{
    int err;

    store_snapshot_end(fs->reader); /* it may be from before a commit that has dropped nothing */
    pages_spliced(fs, ino, node);
    err = store_getattr(fs->reader, STORE_HEAD, ino, newest);
    if (err == QE_NOENT) /* a deleted file changes no more */
        *newest = (struct store_attr){.content = version};
    return (!err || err == QE_NOENT) && newest->content == version;
}

/* ---- In the tree ---- */

static bool may_splice_older(const struct handle *h, const struct store_attr *newest)
{
    return !h->splicer.is_direct && !h->cursor.at_end && cursor_is_behind(h, newest) &&
           is_young(h->opened_ns);
}

static bool is_alone(const struct handle *h)
{
    for (const struct handle *o = h->in->handles; o; o = o->next)
        if (o != h && (!o->released || draft_is_pending(&o->draft)))
            return false;
    return true;
}

bool at_rest_in_tree(const struct handle *h)
{
    const struct content *own = h->cursor.base;
    struct inode *in = h->in;
    struct store_attr newest;

    if (splicer_misfits(&h->splicer, h->size))
        return false;
    if (draft_is_pending(&h->draft) || (h->writable && !own)) /* nobody else may find its edits */
        return is_alone(h);
    if (!own || (in->program && in->program->id != own->id))
        return false;
    in->spliced = true;
    if (!is_newest(h->fs, in->ino, in->node, own->id, &newest))
        return false;
    for (const struct handle *o = in->handles; o; o = o->next)
        if (draft_is_pending(&o->draft) || may_splice_older(o, &newest))
            return false;
    pages_keep_size(h->fs, in->ino, &newest, in->mapped || !h->splicer.kernel_size);
    return true;
}

/* ---- In views ---- */

void at_rest_add_view_file(struct fs *fs, struct view_file *f, fuse_ino_t node, uint64_t version,
                           int64_t size)
{
    assert(node);
    *f = (struct view_file){
        .node = node, .version = version, .size = size, .opened_ns = clock_boottime_ns()};
    DL_PREPEND(fs->view_files, f);
}

void at_rest_remove_view_file(struct fs *fs, struct view_file *f)
{
    if (f->node)
        DL_DELETE(fs->view_files, f);
}

bool at_rest_in_view(struct fs *fs, const struct view_file *f, uint64_t newest)
{
    const struct view_file *o = fs->view_files;

    if (f->size >= 0 && (f->version != newest || splicer_misfits(&f->splicer, f->size)))
        return false;
    for (int n = 0; o && n < VIEW_FILES_SEARCHED && is_young(o->opened_ns); o = o->next, n++)
        if (o->node == f->node && o->size >= 0 && o->version != newest && !o->splicer.is_direct &&
            !o->has_ended)
            return false;
    return true;
}

bool at_rest_in_local(struct fs *fs, const struct view_file *f)
{
    const uint64_t ino = fs_number_of(f->node);
    struct store_attr newest;

    if (!is_newest(fs, ino, f->node, (int64_t)f->version, &newest) ||
        !at_rest_in_view(fs, f, f->version))
        return false;
    pages_keep_size(fs, ino, &newest, !f->splicer.kernel_size);
    return true;
}
