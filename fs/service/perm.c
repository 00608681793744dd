/* The rules are those of fs/namei.c, fs/attr.c and fs/xattr.c in Linux. */
#include "fs/service/perm.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* ---- Users ---- */

/* Takes an id out of a namespace, or into it. All ones: it is not mapped. */
static uint32_t translate(const struct perm_map *map, uint32_t id, bool inwards)
{
    for (const struct perm_range *r = map->ranges; r < map->ranges + map->n; r++) {
        const uint32_t from = inwards ? r->outside : r->inside;

        if (id >= from && id - from < r->count)
            return id - from + (inwards ? r->inside : r->outside);
    }
    return UINT32_MAX;
}

static bool is_mapped(const struct perm_map *map, uint32_t id)
{
    return translate(map, id, true) != UINT32_MAX;
}

static uint32_t shown_id(const struct perm_map *map, uint32_t id)
{
    return is_mapped(map, id) ? translate(map, id, true) : PERM_OVERFLOW_ID;
}

uint32_t perm_shown_uid(const struct perm *p, uint32_t uid)
{
    return p->ns ? shown_id(&p->ns->uids, uid) : uid;
}

uint32_t perm_shown_gid(const struct perm *p, uint32_t gid)
{
    return p->ns ? shown_id(&p->ns->gids, gid) : gid;
}

uint32_t perm_meant_gid(const struct perm *p, uint32_t shown)
{
    return p->ns ? translate(&p->ns->gids, shown, false) : shown;
}

/* The capabilities that count for every inode. */
static unsigned caps_of(const struct perm *p)
{
    return p->uid == 0 ? PERM_CAP_ALL & ~p->lacks : p->gained;
}

bool perm_is_root(const struct perm *p)
{
    const unsigned needed = PERM_CAP_CHOWN | PERM_CAP_DAC_OVERRIDE | PERM_CAP_FOWNER;

    return p->uid == 0 && (caps_of(p) & needed) == needed;
}

bool perm_reads_all(const struct perm *p)
{
    return caps_of(p) & (PERM_CAP_DAC_OVERRIDE | PERM_CAP_DAC_READ_SEARCH);
}

static struct store_user as_user(const struct perm *p)
{
    return (struct store_user){p->uid, p->gid, p->groups, p->n_groups};
}

bool perm_in_group(const struct perm *p, gid_t gid)
{
    const struct store_user user = as_user(p);

    return store_user_in_group(&user, gid);
}

bool perm_equals(const struct perm *a, const struct perm *b)
{
    return a->uid == b->uid && a->gid == b->gid && caps_of(a) == caps_of(b) &&
           a->hides_groups == b->hides_groups && a->n_groups == b->n_groups &&
           (!a->n_groups || !memcmp(a->groups, b->groups, a->n_groups * sizeof *a->groups)) &&
           !a->ns == !b->ns && (!a->ns || a->ns->caps == b->ns->caps);
}

void perm_fini(struct perm *p)
{
    free(p->groups);
    free(p->ns);
    p->groups = NULL;
    p->ns = NULL;
    p->n_groups = 0;
}

/* ---- The decision ---- */

static bool is_capable(const struct perm *p, unsigned cap, const struct store_attr *a)
{
    return caps_of(p) & cap || (p->ns && p->ns->caps & cap && is_mapped(&p->ns->uids, a->uid) &&
                                is_mapped(&p->ns->gids, a->gid));
}

static bool acts_as_owner(const struct perm *p, const struct store_attr *a)
{
    return p->uid == a->uid || is_capable(p, PERM_CAP_FOWNER, a);
}

/* Whoever may be in the group unseen gets only what both the group and the others may. */
static bool has_access(const struct perm *p, unsigned want, const struct store_attr *a)
{
    const struct store_user user = as_user(p);
    const uint32_t mode = p->hides_groups ? a->mode & (~UINT32_C(7) | a->mode >> 3) : a->mode;

    return store_user_may(&user, mode, a->uid, a->gid, want) ||
           is_capable(p, PERM_CAP_DAC_OVERRIDE, a) ||
           (!(want & PERM_WRITE) && is_capable(p, PERM_CAP_DAC_READ_SEARCH, a));
}

int perm_decide(const struct perm *p, enum perm_act act, const struct store_attr *a,
                const struct store_attr *other)
{
    assert(!other == (act < PERM_CHGRP));
    switch (act) {
    case PERM_CHMOD:
        return acts_as_owner(p, a) ? 0 : QE_PERM;
    case PERM_TOUCH:
        return acts_as_owner(p, a) || has_access(p, PERM_WRITE, a) ? 0 : QE_ACCES;
    case PERM_XATTR:
        if (S_ISLNK(a->mode) || (S_ISDIR(a->mode) && a->mode & S_ISVTX && !acts_as_owner(p, a)))
            return QE_PERM;
        return has_access(p, PERM_WRITE, a) ? 0 : QE_ACCES;
    case PERM_SETGID:
        return perm_in_group(p, a->gid) || is_capable(p, PERM_CAP_FSETID, a) ? 0 : QE_PERM;
    case PERM_CHGRP:
        if (p->uid == a->uid && perm_in_group(p, other->gid))
            return 0;
        return is_capable(p, PERM_CAP_CHOWN, a) ? 0 : QE_PERM;
    case PERM_REMOVE:
        if (!has_access(p, PERM_WRITE | PERM_SEARCH, other))
            return QE_ACCES;
        return other->mode & S_ISVTX && p->uid != other->uid && !acts_as_owner(p, a) ? QE_PERM : 0;
    case PERM_FOLLOW: /* fs.protected_symlinks, which binds root too */
        if (!(other->mode & S_ISVTX) || !(other->mode & S_IWOTH))
            return 0;
        return a->uid == p->uid || a->uid == other->uid ? 0 : QE_ACCES;
    default:
        return has_access(p, act, a) ? 0 : QE_ACCES;
    }
}

/* ---- Other ways to ask ---- */

bool perm_allows(const struct perm *p, uint32_t mode, uint32_t uid, uint32_t gid, unsigned want)
{
    assert(want < PERM_CHMOD);
    return !perm_decide(p, want, &(struct store_attr){.mode = mode, .uid = uid, .gid = gid}, NULL);
}

int perm_to_remove(const struct perm *p, const struct store_attr *dir,
                   const struct store_attr *file)
{
    return perm_decide(p, PERM_REMOVE, file, dir);
}

int perm_find(const struct perm *p, struct store_reader *r, int64_t at, const char *path,
              size_t len, struct store_attr *out)
{
    const char *const end = path + len;
    int err = store_getattr(r, at, STORE_ROOT_INO, out);

    while (!err && path < end) {
        const char *slash = memchr(path, '/', (size_t)(end - path)), *stop = slash ? slash : end;

        if (stop > path && store_ino_kind(out->ino) != STORE_DIR)
            return QE_NOENT;
        if (stop > path && p && perm_decide(p, PERM_SEARCH, out, NULL))
            return QE_ACCES;
        if (stop > path)
            err = store_lookup(r, at, out->ino, path, (size_t)(stop - path), out);
        path = slash ? slash + 1 : end;
    }
    return err;
}

static bool allows_today(const void *who, const struct store_attr *a, unsigned want)
{
    return !perm_decide(who, want, a, NULL);
}

struct store_today today_of(const struct perm *who)
{
    return (struct store_today){.allows = perm_reads_all(who) ? NULL : allows_today, .who = who};
}
