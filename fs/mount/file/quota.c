#include "fs/mount/file/quota.h"

#include <assert.h>
#include <sys/param.h>

#include "fs/service/reserve.h"

/* What a new file takes of the quota besides its content. */
static int64_t entry_cost(const struct creation *c)
{
    size_t bytes = STORE_ENTRY_COST + c->name_len;

    for (size_t i = 0; i < c->n_xattrs; i++)
        bytes += c->xattrs[i].name.len + c->xattrs[i].value.len;
    return (int64_t)bytes;
}

/* What the next commit needs if it adds `growth` bytes to the content. */
static int64_t needed(const struct handle *h, int64_t growth)
{
    return MAX(growth, 0) + (creation_is_local(h->in) ? entry_cost(h->in->creation) : 0);
}

int quota_admit(struct fs *fs, int64_t bytes)
{
    const int err = reserve_for_write(fs->replica, &fs->reserved_bytes, bytes);

    if (!err)
        fs->reserved_bytes -= bytes;
    return err;
}

int quota_reserve(struct handle *h, int64_t size)
{
    struct draft *d = &h->draft;
    const int64_t more = MAX(needed(h, d->growth + size - h->size) - d->reserved, 0);
    const int err = reserve_for_write(h->fs->replica, &h->fs->reserved_bytes, more);

    if (!err)
        d->reserved += more;
    return err;
}

void quota_note(struct handle *h)
{
    struct draft *d = &h->draft;
    const int64_t bytes = draft_is_dirty(d) ? needed(h, d->growth) : 0;

    h->fs->reserved_bytes += bytes - d->reserved;
    d->reserved = bytes;
    assert(h->fs->reserved_bytes >= bytes);
}

void quota_send(struct handle *h, struct draft_commit *k)
{
    k->reserved = h->draft.reserved;
    h->draft.reserved = 0;
}

void quota_settled(struct handle *h, struct draft_commit *k)
{
    assert(h->fs->reserved_bytes >= k->reserved);
    h->fs->reserved_bytes -= k->reserved;
    k->reserved = 0;
}
