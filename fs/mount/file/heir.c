#include "fs/mount/file/heir.h"

#include <stdlib.h>
#include <string.h>

#include "fs/mount/file/noted.h"

struct succession {
    uint64_t old, heir; /* inode numbers */
};

struct successions {
    size_t n;
    struct succession list[]; /* sorted by `old` */
};

static int compare(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int by_old(const void *a, const void *b)
{
    return compare(((const struct succession *)a)->old, ((const struct succession *)b)->old);
}

/* ---- On the loop ---- */

/* The last file that has taken the place of `ino`, or `ino` itself. */
static uint64_t last_heir(const struct successions *all, uint64_t ino)
{
    struct succession key = {.old = ino};
    const struct succession *found;

    while ((found = bsearch(&key, all->list, all->n, sizeof key, by_old)))
        key.old = found->heir;
    return key.old;
}

/* inode_unused may free other nodes than its own. So the table is not walked meanwhile. */
static void on_replaced(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino,
                        void *data)
{
    uint64_t *nodes = NULL;
    size_t n = 0, cap = 0;

    (void)req, (void)err, (void)rev, (void)ino;
    for (struct inode *in = fs->inodes->by_node; in; in = in->hh.next) {
        const uint64_t file = in->heir ? in->heir : in->ino;
        const uint64_t heir = in->lease ? file : last_heir(data, file);

        if (heir == file)
            continue;
        in->heir = heir;
        noted_node(in);
        if (!ARRAY_RESERVE(nodes, cap, n + 1)) /* else it follows after its next close */
            nodes[n++] = in->node;
    }
    for (size_t i = 0; i < n; i++) {
        struct inode *in = inode_find(fs, nodes[i]);

        if (in)
            inode_unused(fs, in);
    }
    free(nodes);
    free(data);
}

/* ---- On the store thread ---- */

static bool removes_file(const struct store_change *c)
{
    return c->op == STORE_EV_DELETE && store_ino_kind(c->ino) == STORE_FILE;
}

static bool makes_file(const struct store_change *c)
{
    return c->op == STORE_EV_PUT && c->made != STORE_MADE_NOTHING;
}

/* Whether one revision both removes and makes files. Only a transaction does. */
static bool may_replace(const struct store_change *changes, size_t n)
{
    int64_t removed = 0, made = 0;

    for (size_t i = 0; i < n && (!made || made != removed); i++) {
        if (removes_file(&changes[i]))
            removed = changes[i].rev;
        if (makes_file(&changes[i]))
            made = changes[i].rev;
    }
    return made && made == removed;
}

/* Orders changes by revision, directory and name. */
static int by_place(const void *left, const void *right)
{
    const struct store_change *a = left, *b = right;
    int order = compare((uint64_t)a->rev, (uint64_t)b->rev);

    if (!order)
        order = compare(a->parent, b->parent);
    if (!order)
        order = compare(a->name.len, b->name.len);
    return order ? order : memcmp(a->name.data, b->name.data, a->name.len);
}

/* NULL: out of memory. */
static struct successions *find_successions(const struct store_change *changes, size_t n)
{
    struct store_change *made = malloc(n * sizeof *made);
    struct successions *all = made ? calloc(1, sizeof *all + n * sizeof *all->list) : NULL;
    size_t n_made = 0;

    if (!all) {
        free(made);
        return NULL;
    }
    for (size_t i = 0; i < n; i++)
        if (makes_file(&changes[i]))
            made[n_made++] = changes[i];
    qsort(made, n_made, sizeof *made, by_place);
    for (const struct store_change *c = changes; c < changes + n; c++) {
        const struct store_change *heir =
            removes_file(c) ? bsearch(c, made, n_made, sizeof *made, by_place) : NULL;

        if (heir && heir->ino != c->ino)
            all->list[all->n++] = (struct succession){c->ino, heir->ino};
    }
    qsort(all->list, all->n, sizeof *all->list, by_old);
    free(made);
    return all;
}

void heir_changed(struct fs *fs, const struct store_change *changes, size_t n)
{
    struct successions *all;

    if (n == 0 || !may_replace(changes, n))
        return;
    all = find_successions(changes, n);
    if (all && all->n && pending_post(fs, on_replaced, all) == 0)
        return;
    if (!all || all->n)
        log_warn("mount",
                 "out of memory: bind mounts of files that revision %lld has replaced keep their "
                 "old content, so mount them again",
                 (long long)changes[n - 1].rev);
    free(all);
}
