#include "fs/mount/file/mirror.h"

#include <assert.h>
#include <string.h>
#include <unistd.h>

#include "fs/mount/file/holder.h"
#include "fs/mount/file/pages.h"

bool mirror_is_kept(const struct inode *in)
{
    for (const struct handle *h = in->handles; h; h = h->next)
        if (handle_can_change_pages(h))
            return true;
    return false;
}

static int note(struct handle *h, off_t off, size_t size, const void *data, size_t len)
{
    struct inode *in = h->in;
    struct buf *mirror = &in->mirror;
    const size_t end = (size_t)off + len;
    int err = 0;

    if (off <= in->zeroed_from && in->zeroed_from < off + (off_t)size)
        in->zeroed_from = in->zeroed_to = 0;
    if (!mirror_is_kept(in))
        return 0;
    if (len && end > mirror->len)
        err = content_admit(h->fs, end - mirror->len, h->uid);
    if (!err && len)
        err = buf_write_at(mirror, (size_t)off, data, len);
    if (!err && end < mirror->len)
        memset(mirror->data + end, 0,
               size - len < mirror->len - end ? size - len : mirror->len - end);
    content_count(h->fs, mirror->cap, &in->mirror_counted);
    return err;
}

/* The kernel takes `size` for the end of the file. It never reads the pages behind that one. */
static void expect_zeros(struct inode *in, off_t size)
{
    const off_t page = getpagesize();

    in->zeroed_from = size;
    in->zeroed_to = (size + page - 1) / page * page;
}

int mirror_note_read(struct handle *h, off_t off, size_t size, const void *data, size_t len)
{
    const off_t given = holder_locks(h->in) ? pages_given_size(h->fs, h->in) : 0;
    const int err = note(h, off, size, data, len);

    if (off < given && given < off + (off_t)len)
        expect_zeros(h->in, given);
    return err;
}

/* The kernel writes a part of a page only where it takes the file to end. */
int mirror_note_written(struct handle *h, off_t off, const void *data, size_t size)
{
    const off_t end = off + (off_t)size;
    const int err = note(h, off, size, data, size);

    if (end % getpagesize() != 0 && (size_t)end < h->in->mirror.len)
        expect_zeros(h->in, end);
    return err;
}

bool mirror_expects_zeros(const struct inode *in)
{
    return in->zeroed_from < in->zeroed_to;
}

void mirror_begin_write(struct inode *in, off_t off, size_t size)
{
    const off_t end = off + (off_t)size;

    if (!in->n_writing || off < in->writing_from)
        in->writing_from = off;
    if (!in->n_writing || in->writing_to < end)
        in->writing_to = end;
    in->n_writing++;
}

void mirror_end_write(struct inode *in)
{
    assert(in->n_writing > 0);
    in->n_writing--;
}

static bool is_changed(const struct inode *in, size_t at, uint8_t byte)
{
    if (in->n_writing && in->writing_from <= (off_t)at && (off_t)at < in->writing_to)
        return false;
    if (byte == 0 && in->zeroed_from <= (off_t)at && (off_t)at < in->zeroed_to)
        return false;
    return byte != (at < in->mirror.len ? in->mirror.data[at] : 0);
}

/* Whether a write may include unchanged bytes, which keeps the edits few. It must not if a process
 * on another member may be changing these bytes under a lock of its own. */
static bool may_rewrite(const struct handle *h, off_t off, size_t size)
{
    return size == 0 || !h->fs->shared || holder_excludes(h->in, off, size);
}

/* Puts into `out` what `h` shows at `off`, padded with zeros. */
static int copy_shown(struct handle *h, off_t off, size_t size, struct buf *out)
{
    const void *shown = NULL;
    size_t len = 0;
    int err = cursor_read_page(h, size, off, &shown, &len);

    if (!err)
        err = buf_append(out, shown, len);
    return err ? err : buf_resize(out, size);
}

int mirror_write_changes(const struct inode *in, struct handle *h, off_t off, const void *pages,
                         size_t size)
{
    const uint8_t *bytes = pages;
    struct buf merged = {0};
    size_t begin = 0, end = 0; /* of the write that is being collected */
    int err = copy_shown(h, off, size, &merged);

    for (size_t i = 0; !err && i < size; i++) {
        if (!is_changed(in, (size_t)off + i, bytes[i]))
            continue;
        merged.data[i] = bytes[i];
        if (begin == end || !may_rewrite(h, off + (off_t)end, i - end)) {
            err = draft_write(h, merged.data + begin, end - begin, off + (off_t)begin, true);
            begin = i;
        }
        end = i + 1;
    }
    if (!err && begin < end)
        err = draft_write(h, merged.data + begin, end - begin, off + (off_t)begin, true);
    buf_fini(&merged);
    return err;
}

void mirror_free(struct fs *fs, struct inode *in)
{
    buf_fini(&in->mirror);
    content_count(fs, 0, &in->mirror_counted);
}
