#include "fs/mount/file/program.h"

#include <string.h>

bool program_is_elf(const struct buf *content)
{
    return content->len >= 4 && memcmp(content->data, "\177ELF", 4) == 0;
}

void program_unpin(struct inode *in)
{
    content_unref(in->program);
    in->program = NULL;
    in->runs = false;
}

/* Whether the store has another content than the one that runs. */
static bool is_outdated(struct fs *fs, const struct inode *in)
{
    struct store_attr attr;

    return in->runs && store_getattr(fs->reader, STORE_HEAD, in->ino, &attr) == 0 &&
           attr.content != in->program->id;
}

/* A stand-in stays as long as it runs. Else the kernel would take the file that its programs run
 * for deleted. */
struct inode *program_node(struct fs *fs, struct inode *in)
{
    const bool needed = is_outdated(fs, in);
    struct inode *alias;

    for (alias = in->real ? NULL : in->next_alias; alias; alias = alias->next_alias)
        if (alias->stands_in && (needed || alias->runs) && !is_outdated(fs, alias))
            return alias;
    alias = needed ? inode_add(fs, inode_new_stand_in(fs, STORE_FILE)) : NULL;
    if (!alias)
        return in;
    inode_bind(fs, alias, in->ino);
    alias->stands_in = true;
    return alias;
}

static bool has_writer(const struct inode *in)
{
    for (const struct handle *h = in->handles; h; h = h->next)
        if (h->writable && !h->released)
            return true;
    return false;
}

bool program_admits(struct handle *h, int flags)
{
    struct inode *in = h->in;

    if (is_outdated(h->fs, in))
        return false;
    /* A writer of this member may map the file, and has to see what it writes. */
    if (h->writable || !in->runs)
        program_unpin(in);
    if (!in->program && h->cursor.base && program_is_elf(&h->cursor.base->bytes) &&
        !has_writer(in)) {
        in->program = h->cursor.base;
        in->program->refs++;
    }
    in->runs = in->runs || (in->program && flags & OPEN_FOR_EXEC);
    return true;
}

void program_runs(struct handle *h)
{
    if (!h->in->program) {
        h->in->program = h->cursor.base;
        h->in->program->refs++;
    }
    h->in->runs = true;
}

int program_read_page(struct handle *h, size_t size, off_t off, const void **data, size_t *len)
{
    const struct buf *bytes = h->in->program ? &h->in->program->bytes : NULL;
    size_t have;

    if (!bytes)
        return cursor_read_page(h, size, off, data, len);
    h->in->runs = true;
    have = (uint64_t)off < bytes->len ? bytes->len - (size_t)off : 0;
    *len = have < size ? have : size;
    *data = *len ? bytes->data + off : NULL;
    return 0;
}

int64_t program_size(const struct inode *in, int64_t size)
{
    const int64_t pinned = in->runs ? (int64_t)in->program->bytes.len : 0;

    return pinned > size ? pinned : size;
}
