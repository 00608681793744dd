#include "fs/mount/tree/at_rest.h"

#include <assert.h>
#include <sys/param.h>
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

/* One that is for a lock or a mapping, or has been read to its end, has done its job. */
static bool may_splice_soon(const struct handle *h)
{
    return is_young(h->opened_ns) && !h->n_locks && !h->paged &&
           (!h->cursor.was_read || h->cursor.in_middle || h->splicer.served);
}

/* What the open file `h` allows for a page of the newest version. */
static enum rest rest_beside(const struct handle *h, const struct store_attr *newest)
{
    if (draft_is_pending(&h->draft))
        return REST_NONE;
    if (h->splicer.is_direct || !cursor_is_behind(h, newest))
        return REST_FOR_ALL;
    return may_splice_soon(h) ? REST_NONE : REST_BESIDE_OLDER;
}

static bool is_alone(const struct handle *h)
{
    for (const struct handle *o = h->in->handles; o; o = o->next)
        if (o != h && (!o->released || draft_is_pending(&o->draft)))
            return false;
    return true;
}

enum rest at_rest_in_tree(const struct handle *h)
{
    const struct content *own = h->cursor.base;
    struct inode *in = h->in;
    enum rest rest = REST_FOR_ALL;
    struct store_attr newest;

    if (splicer_misfits(&h->splicer, h->size))
        return REST_NONE;
    if (draft_is_pending(&h->draft) || (h->writable && !own)) /* nobody else may find its edits */
        return is_alone(h) ? REST_FOR_ALL : REST_NONE;
    if (!own || (in->program && in->program->id != own->id))
        return REST_NONE;
    in->spliced = true;
    if (!is_newest(h->fs, in->ino, in->node, own->id, &newest))
        return REST_NONE;
    for (const struct handle *o = in->handles; o && rest != REST_NONE; o = o->next) {
        const enum rest allowed = rest_beside(o, &newest);

        rest = MIN(rest, allowed);
    }
    if (rest != REST_NONE)
        pages_keep_size(h->fs, in->ino, &newest, in->mapped || !h->splicer.kernel_size);
    return rest;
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

enum rest at_rest_in_view(struct fs *fs, const struct view_file *f, uint64_t newest)
{
    const struct view_file *o = fs->view_files;
    enum rest rest = REST_FOR_ALL;

    if (f->size >= 0 && (f->version != newest || splicer_misfits(&f->splicer, f->size)))
        return REST_NONE;
    for (int n = 0; o && n < VIEW_FILES_SEARCHED; o = o->next, n++) {
        if (o->node != f->node || o->size < 0 || o->version == newest || o->splicer.is_direct)
            continue;
        if (is_young(o->opened_ns) && !o->has_ended)
            return REST_NONE;
        rest = REST_BESIDE_OLDER;
    }
    return o ? REST_BESIDE_OLDER : rest;
}

enum rest at_rest_in_local(struct fs *fs, const struct view_file *f)
{
    const uint64_t ino = fs_number_of(f->node);
    struct store_attr newest;
    enum rest rest = REST_NONE;

    if (is_newest(fs, ino, f->node, (int64_t)f->version, &newest))
        rest = at_rest_in_view(fs, f, f->version);
    if (rest != REST_NONE)
        pages_keep_size(fs, ino, &newest, !f->splicer.kernel_size);
    return rest;
}
