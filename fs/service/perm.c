#include "fs/service/perm.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

void perm_fini(struct perm *p)
{
    free(p->groups);
    p->groups = NULL;
    p->n_groups = 0;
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

bool perm_allows(const struct perm *p, uint32_t mode, uint32_t uid, uint32_t gid, unsigned want)
{
    const struct store_user user = as_user(p);

    return p->uid == 0 || store_user_may(&user, mode, uid, gid, want);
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
        if (stop > path && p && !perm_allows(p, out->mode, out->uid, out->gid, PERM_SEARCH))
            return QE_ACCES;
        if (stop > path)
            err = store_lookup(r, at, out->ino, path, (size_t)(stop - path), out);
        path = slash ? slash + 1 : end;
    }
    return err;
}

int perm_to_remove(const struct perm *p, const struct store_attr *dir,
                   const struct store_attr *file)
{
    if (!perm_allows(p, dir->mode, dir->uid, dir->gid, PERM_WRITE | PERM_SEARCH))
        return QE_ACCES;
    return dir->mode & S_ISVTX && p->uid != 0 && p->uid != file->uid && p->uid != dir->uid ? QE_PERM
                                                                                           : 0;
}

struct store_today today_of(const struct perm *who)
{
    return (struct store_today){.user = {who->uid, who->gid, who->groups, who->n_groups}};
}
