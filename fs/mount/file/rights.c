#include "fs/mount/file/rights.h"

#include <sys/stat.h>

enum { MODE_BITS = 07777 };

uint32_t rights_without_privileges(uint32_t mode)
{
    return mode & ~(uint32_t)(S_ISUID | (mode & S_IXGRP ? S_ISGID : 0));
}

static void apply(uint32_t valid, struct rights_values set, struct store_attr *attr)
{
    if (valid & STORE_ATTR_MODE)
        attr->mode = (attr->mode & S_IFMT) | set.mode;
    if (valid & STORE_ATTR_UID)
        attr->uid = set.uid;
    if (valid & STORE_ATTR_GID)
        attr->gid = set.gid;
    if (valid & STORE_ATTR_KILLPRIV)
        attr->mode = rights_without_privileges(attr->mode);
}

void rights_set(const struct store_op *set, struct store_attr *attr)
{
    apply(set->valid, (struct rights_values){set->mode, set->uid, set->gid}, attr);
}

bool rights_narrow(const struct store_attr *now, const struct store_attr *shown,
                   struct store_op *set, struct store_op *out)
{
    struct store_attr want = *shown;
    uint32_t mode;

    apply(set->valid, (struct rights_values){set->mode, set->uid, set->gid}, &want);
    mode = now->mode & want.mode & MODE_BITS;
    if (want.gid != now->gid) /* the old group becomes a part of the others */
        mode &= ~(uint32_t)S_IRWXG | (want.mode & S_IRWXO) << 3;
    if (want.gid != now->gid || want.uid != now->uid)
        mode = rights_without_privileges(mode);
    *out = (struct store_op){.kind = STORE_OP_SETATTR, .ino = set->ino, .mode = mode};
    if (mode != (now->mode & MODE_BITS)) {
        out->valid = STORE_ATTR_MODE;
        set->valid = (set->valid | STORE_ATTR_MODE) & ~(uint32_t)STORE_ATTR_KILLPRIV;
        set->mode = want.mode & MODE_BITS;
    }
    if (want.uid != now->uid && now->uid != 0)
        out->valid |= STORE_ATTR_UID;
    return out->valid;
}

bool rights_widen(const struct store_attr *now, const struct store_op *set)
{
    struct store_attr want = *now;

    apply(set->valid, (struct rights_values){set->mode, set->uid, set->gid}, &want);
    return (want.mode & ~now->mode) || (want.uid != now->uid && want.uid != 0) ||
           (want.gid != now->gid && (want.mode & S_IRWXG));
}

/* Which of them still count. The rights of a content that came since are that content's own. A
 * later chown takes suid and sgid away, as it does on a disk. */
static uint32_t still_valid(const struct rights *r, const struct store_attr *now)
{
    const bool has_other_owner = now->uid != r->found.uid || now->gid != r->found.gid;
    uint32_t valid = r->valid;

    if (now->version == r->found_version) {
        valid &= now->uid == r->found.uid ? ~0U : ~(uint32_t)STORE_ATTR_UID;
        valid &= now->gid == r->found.gid ? ~0U : ~(uint32_t)STORE_ATTR_GID;
        valid &= (now->mode & MODE_BITS) == r->found.mode ? ~0U : ~(uint32_t)STORE_ATTR_MODE;
    }
    if (valid && (has_other_owner || !(valid & STORE_ATTR_MODE)))
        valid |= STORE_ATTR_KILLPRIV;
    return valid;
}

/* The caller's own narrowing has changed only what `set` names. */
void rights_add(struct rights *r, const struct store_op *set, const struct store_attr *now)
{
    r->valid = still_valid(r, now) | (set->valid & RIGHTS_VALID);
    if (set->valid & STORE_ATTR_UID)
        r->set.uid = set->uid;
    if (set->valid & STORE_ATTR_GID)
        r->set.gid = set->gid;
    if (set->valid & STORE_ATTR_MODE) {
        r->set.mode = set->mode;
        r->valid &= ~(uint32_t)STORE_ATTR_KILLPRIV;
    }
    r->found = (struct rights_values){now->mode & MODE_BITS, now->uid, now->gid};
    r->found_version = now->version;
    r->are_sent = false;
}

void rights_overrule(struct rights *r, const struct store_op *later)
{
    r->valid &= ~(later->valid & (STORE_ATTR_MODE | STORE_ATTR_UID | STORE_ATTR_GID));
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
    apply(still_valid(r, attr), r->set, attr);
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
        v.mode = rights_without_privileges(v.mode);
    return v;
}

int rights_of_maker(const struct creation *c, const struct store_attr *other, struct rights *out)
{
    const struct rights_values found = {other->mode & MODE_BITS, other->uid, other->gid};
    const struct rights_values v = wanted_of(c, other);

    *out = (struct rights){.set = v, .found = found, .found_version = other->version};
    out->valid = (v.mode != found.mode ? STORE_ATTR_MODE : 0) |
                 (v.uid != found.uid ? STORE_ATTR_UID : 0) |
                 (v.gid != found.gid ? STORE_ATTR_GID : 0);
    if (!owner_may_read(c, other))
        return QE_ACCES;
    if (out->valid && !may_set(c, other))
        return c->was_set ? QE_PERM : QE_ACCES;
    return 0;
}
