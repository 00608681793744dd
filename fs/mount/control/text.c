#include "fs/mount/control/text.h"

#include <fcntl.h>
#include <stdlib.h>

#include "fs/mount/control/state.h"
#include "fs/common/hash.h"
#include "fs/mount/host/kernel.h"
#include "store/base/crc32c.h"

struct text { /* of an open file */
    uint64_t fh;
    size_t len;
    uint32_t crc;
    bool counts; /* it is open for reading only: a writer may keep its file open for days */
    bool fits;   /* the kernel's size is known to be no less than `len` */
};

struct text_node {
    fuse_ino_t node; /* hash key */
    struct text *texts;
    size_t n, cap;
    UT_hash_handle hh;
};

static struct text_node *find(struct fs *fs, fuse_ino_t node)
{
    struct text_node *t;

    HASH_FIND(hh, fs->control->texts, &node, sizeof node, t);
    return t;
}

static void drop(struct fs *fs, struct text_node *t)
{
    HASH_DEL(fs->control->texts, t);
    free(t->texts);
    free(t);
}

static struct text_node *find_or_add(struct fs *fs, fuse_ino_t node)
{
    struct text_node *t = find(fs, node);

    if (t || !(t = calloc(1, sizeof *t)))
        return t;
    t->node = node;
    HASH_ADD(hh, fs->control->texts, node, sizeof t->node, t);
    if (t->hh.tbl)
        return t;
    free(t);
    return NULL;
}

int text_opened(struct fs *fs, fuse_ino_t node, const struct fuse_file_info *fi, const void *text,
                size_t len)
{
    struct text mine = {.fh = fi->fh, .len = len, .crc = crc32c(0, text, len)};
    struct text_node *t;

    if ((fi->flags & O_ACCMODE) == O_WRONLY)
        return 0;
    t = find_or_add(fs, node);
    if (!t || ARRAY_RESERVE(t->texts, t->cap, t->n + 1))
        return QE_NOMEM;
    mine.counts = (fi->flags & O_ACCMODE) == O_RDONLY;
    if (t->n == 0)
        kernel_raise_size(fs, node, (int64_t)len, 0);
    mine.fits = mine.counts && t->n == 0;
    for (size_t i = 0; mine.counts && i < t->n; i++)
        mine.fits = mine.fits || (t->texts[i].fits && t->texts[i].len >= len);
    t->texts[t->n++] = mine;
    return 0;
}

void text_closed(struct fs *fs, fuse_ino_t node, const struct fuse_file_info *fi)
{
    struct text_node *t = find(fs, node);

    for (size_t i = 0; t && i < t->n; i++)
        if (t->texts[i].fh == fi->fh)
            t->texts[i] = t->texts[--t->n];
    if (t && t->n == 0)
        drop(fs, t);
}

bool text_refuses(struct fs *fs, fuse_ino_t node, const struct fuse_file_info *fi)
{
    const struct text_node *t = kernel_reads_page(fi) ? find(fs, node) : NULL;
    const struct text *mine = NULL;

    for (size_t i = 0; t && i < t->n; i++)
        if (t->texts[i].fh == fi->fh)
            mine = &t->texts[i];
    for (size_t i = 0; mine && i < t->n; i++)
        if (!mine->fits || t->texts[i].len != mine->len || t->texts[i].crc != mine->crc)
            return true;
    return false;
}

void text_set_size(struct fs *fs, struct fuse_entry_param *e, size_t len)
{
    const struct text_node *t = find(fs, e->ino);

    for (size_t i = 0; t && i < t->n; i++)
        if (t->texts[i].counts && t->texts[i].len > len)
            len = t->texts[i].len;
    e->attr.st_size = (off_t)len;
    e->attr.st_blocks = (blkcnt_t)(len + 511) / 512;
}

void text_end(struct fs *fs)
{
    struct text_node *t, *tmp;

    HASH_ITER(hh, fs->control->texts, t, tmp)
        drop(fs, t);
}
