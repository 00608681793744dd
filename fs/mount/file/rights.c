#include "fs/mount/file/rights.h"

#include <sys/stat.h>

enum { MODE_BITS = 07777 };

static uint32_t without_privileges(uint32_t mode)
{
    return mode & ~(uint32_t)(S_ISUID | (mode & S_IXGRP ? S_ISGID : 0));
}

void rights_add(struct rights *r, const struct store_op *set, const struct store_attr *now)
{
    if (set->valid & STORE_ATTR_MODE) {
        r->set.mode = set->mode;
        r->found.mode = now->mode & MODE_BITS;
        r->valid &= ~(uint32_t)STORE_ATTR_KILLPRIV;
    }
    if (set->valid & STORE_ATTR_UID)
        r->set.uid = set->uid;
    if (set->valid & (STORE_ATTR_UID | STORE_ATTR_MODE))
        r->found.uid = r->valid & STORE_ATTR_UID ? r->found.uid : now->uid;
    if (set->valid & STORE_ATTR_GID)
        r->set.gid = set->gid;
    if (set->valid & (STORE_ATTR_GID | STORE_ATTR_MODE))
        r->found.gid = r->valid & STORE_ATTR_GID ? r->found.gid : now->gid;
    r->valid |= set->valid & RIGHTS_VALID;
}

/* Which of them still count. A later chown takes suid and sgid away, as it does on a disk. */
static uint32_t still_valid(const struct rights *r, const struct store_attr *now)
{
    uint32_t valid = r->valid;

    if (now->uid != r->found.uid)
        valid &= ~(uint32_t)STORE_ATTR_UID;
    if (now->gid != r->found.gid)
        valid &= ~(uint32_t)STORE_ATTR_GID;
    if ((now->mode & MODE_BITS) != r->found.mode)
        valid &= ~(uint32_t)STORE_ATTR_MODE;
    if ((valid & STORE_ATTR_MODE) && (now->uid != r->found.uid || now->gid != r->found.gid))
        valid |= STORE_ATTR_KILLPRIV;
    return valid;
}

void rights_commit(const struct rights *r, const struct store_attr *now, struct store_op *op)
{
    op->valid |= still_valid(r, now);
    op->mode = r->set.mode;
    op->uid = r->set.uid;
    op->gid = r->set.gid;
}

void rights_show(const struct rights *r, struct store_attr *attr)
{
    const uint32_t valid = still_valid(r, attr);

    if (valid & STORE_ATTR_MODE)
        attr->mode = (attr->mode & S_IFMT) | r->set.mode;
    if (valid & STORE_ATTR_UID)
        attr->uid = r->set.uid;
    if (valid & STORE_ATTR_GID)
        attr->gid = r->set.gid;
    if (valid & STORE_ATTR_KILLPRIV)
        attr->mode = without_privileges(attr->mode);
}

/* ---- A new file whose name was taken ---- */

/* An owner can always read, and may hold the file open already. Its groups are not known, so it
 * counts as a member of its file's group. */
static bool owner_may_read(const struct creation *c, const struct store_attr *other)
{
    return other->uid == 0 || other->uid == c->who.uid || other->uid == c->uid ||
           (c->mode & S_IROTH) || ((c->mode & S_IRGRP) && other->gid == c->gid);
}

/* `mode` without the classes of users that cannot read by `limit`. */
static uint32_t closed_like(uint32_t mode, uint32_t limit)
{
    if ((mode & S_IROTH) && !(limit & S_IROTH))
        mode &= ~(uint32_t)S_IRWXO;
    if ((mode & S_IRGRP) && !(limit & (S_IRGRP | S_IROTH)))
        mode &= ~(uint32_t)S_IRWXG;
    return mode;
}

static bool may_set(const struct creation *c, const struct store_attr *other)
{
    return c->who.uid == 0 || c->who.uid == other->uid;
}

/* The rights of `other`, with what the maker has set, and closed to those who cannot read `c`. Only
 * a chmod opens the file to more readers, and only if no content of the other process stays. */
static struct rights_values wanted_of(const struct creation *c, const struct store_attr *other)
{
    const bool replaces = !other->size || edits_are_whole(&c->edits);
    struct rights_values v = {other->mode & MODE_BITS, other->uid, other->gid};

    if (replaces && (c->was_set & STORE_ATTR_MODE))
        v.mode = c->mode;
    else if ((c->was_set & STORE_ATTR_MODE) || (replaces && may_set(c, other)))
        v.mode = closed_like(c->mode, v.mode);
    if (replaces && (c->was_set & STORE_ATTR_UID))
        v.uid = c->uid;
    if (replaces && (c->was_set & STORE_ATTR_GID))
        v.gid = c->gid;
    v.mode = closed_like(v.mode, v.gid == c->gid ? c->mode : c->mode & ~(uint32_t)S_IRGRP);
    if (v.uid != c->uid || v.gid != c->gid)
        v.mode = without_privileges(v.mode);
    return v;
}

int rights_of_maker(const struct creation *c, const struct store_attr *other, struct rights *out)
{
    const struct rights_values found = {other->mode & MODE_BITS, other->uid, other->gid};
    const struct rights_values v = wanted_of(c, other);

    *out = (struct rights){.set = v, .found = found};
    out->valid = (v.mode != found.mode ? STORE_ATTR_MODE : 0) |
                 (v.uid != found.uid ? STORE_ATTR_UID : 0) |
                 (v.gid != found.gid ? STORE_ATTR_GID : 0);
    if (!owner_may_read(c, other))
        return QE_ACCES;
    if (out->valid && !may_set(c, other))
        return c->was_set ? QE_PERM : QE_ACCES;
    return 0;
}
