#include "fs/mount/file/key_name.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/mount/host/proc.h"

static void set_name(struct key_name *key, uint64_t parent, const char *name)
{
    assert(strlen(name) < sizeof key->name);
    key->parent = parent;
    memcpy(key->name, name, strlen(name) + 1);
}

/* A deleted file keeps the name that it had. */
static void update_name(struct fs *fs, struct key_name *key, uint64_t ino)
{
    struct buf name = {0};
    uint64_t parent;

    if (fs->stage != FS_STOPPED && !store_name(fs->reader, ino, &parent, &name))
        set_name(key, parent, buf_cstr(&name));
    buf_fini(&name);
}

int key_name_open(struct handle *h, fuse_req_t req, uint64_t parent, const char *name)
{
    const struct creation *c = h->in->creation;

    if (!h->in->lease || !h->writable)
        return 0;
    h->key_name = calloc(1, sizeof *h->key_name);
    if (!h->key_name)
        return QE_NOMEM;
    if (c)
        set_name(h->key_name, c->parent, c->name);
    else if (name)
        set_name(h->key_name, parent, name);
    else
        update_name(h->fs, h->key_name, h->in->ino);
    return h->key_name->parent ? perm_of(req, &h->key_name->opener) : QE_STALE;
}

void key_name_close(struct handle *h)
{
    if (h->key_name)
        perm_fini(&h->key_name->opener);
    free(h->key_name);
}

struct store_condition key_name_condition(struct handle *h, uint64_t ino)
{
    struct key_name *key = h->key_name;

    update_name(h->fs, key, ino);
    return (struct store_condition){.kind = STORE_IF_BOUND,
                                    .parent = key->parent,
                                    .name = {key->name, strlen(key->name)},
                                    .ino = ino};
}

bool key_name_is_deleted(const struct handle *h)
{
    struct store_attr attr;

    return h->in->making == CREATION_NONE &&
           store_getattr(h->fs->reader, STORE_HEAD, h->in->ino, &attr) == QE_NOENT;
}

/* Only root can give a file away. A new group gets no more than its users had as others. */
static void inherit_rights(struct creation *c, const struct store_attr *last,
                           const struct store_attr *dir)
{
    const struct perm *who = &c->who;

    c->mode = last->mode & ACCESSPERMS;
    c->uid = who->uid == 0 ? last->uid : who->uid;
    if (who->uid == 0 || perm_in_group(who, last->gid))
        c->gid = last->gid;
    else
        c->gid = dir->mode & S_ISGID ? dir->gid : who->gid;
    if (c->gid != last->gid)
        c->mode &= ~(uint32_t)S_IRWXG | (c->mode & S_IRWXO) << 3;
}

static int copy_user(const struct perm *from, struct perm *to)
{
    *to = *from;
    to->groups = calloc(from->n_groups + 1, sizeof *to->groups);
    for (size_t i = 0; to->groups && i < from->n_groups; i++)
        to->groups[i] = from->groups[i];
    return to->groups ? 0 : QE_NOMEM;
}

int key_name_create_again(struct handle *h, const struct rights *rights)
{
    const struct key_name *key = h->key_name;
    struct fs *fs = h->fs;
    struct store_attr dir, last;
    struct creation *c;
    struct perm who;
    uint64_t ino;
    const int err = store_getattr(fs->reader, STORE_HEAD, key->parent, &dir);

    if (err)
        return err;
    if (!perm_allows(&key->opener, dir.mode, dir.uid, dir.gid, PERM_WRITE | PERM_SEARCH))
        return QE_ACCES;
    if (!h->in->kept)
        return QE_STALE;
    last = *h->in->kept;
    rights_show(rights, &last);
    ino = replica_new_ino(fs->replica, STORE_FILE);
    if (!ino)
        return QE_TIMEDOUT;
    c = copy_user(&key->opener, &who) ? NULL : creation_new(fs, h->in, key->parent, key->name);
    if (!c) {
        perm_fini(&who);
        return QE_NOMEM;
    }
    c->who = who;
    c->session = PROC_ANY_SESSION; /* no lookup may find it, since its node has the old number */
    inherit_rights(c, &last, &dir);
    inode_bind(fs, h->in, ino);
    return 0;
}
