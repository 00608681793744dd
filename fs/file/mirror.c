#include "fs/file/mirror.h"

#include <string.h>

static bool may_be_written(const struct inode *in)
{
    for (const struct handle *h = in->handles; h; h = h->next)
        if (h->readable && h->writable)
            return true;
    return false;
}

int mirror_note(struct handle *h, off_t off, size_t size, const void *data, size_t len)
{
    struct inode *in = h->in;
    struct buf *mirror = &in->mirror;
    const size_t end = (size_t)off + len;
    int err = 0;

    if (!may_be_written(in))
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

int mirror_merge(const struct inode *in, struct handle *h, off_t off, const void *page, size_t size,
                 struct buf *out)
{
    const uint8_t *bytes = page;
    const void *shown = NULL;
    size_t len = 0;
    int err = handle_read_page(h, size, off, &shown, &len);

    if (!err)
        err = buf_append(out, shown, len);
    if (!err)
        err = buf_resize(out, size);
    for (size_t i = 0, at = (size_t)off; !err && i < size; i++, at++)
        if (bytes[i] != (at < in->mirror.len ? in->mirror.data[at] : 0))
            out->data[i] = bytes[i];
    return err;
}

void mirror_free(struct fs *fs, struct inode *in)
{
    buf_fini(&in->mirror);
    content_count(fs, 0, &in->mirror_counted);
}
