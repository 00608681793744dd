#include "fs/file/pages.h"

#include <pthread.h>
#include <stdlib.h>

#include "fs/hash.h"
#include "fs/host/drops.h"

/* A file of which the kernel may have pages. */
struct mapped {
    uint64_t ino;    /* key: number in the store */
    fuse_ino_t *nodes; /* owned; the kernel's numbers: several if the file has aliases */
    size_t n, cap;
    UT_hash_handle hh;
};

struct pages {
    pthread_mutex_t lock; /* of `mapped`; not held while the kernel is told */
    struct mapped *mapped;
    _Atomic size_t n_mapped; /* usually 0, which needs no lock to see */
};

int pages_open(struct fs *fs)
{
    fs->pages = calloc(1, sizeof *fs->pages);
    if (!fs->pages)
        return QE_NOMEM;
    pthread_mutex_init(&fs->pages->lock, NULL);
    return 0;
}

void pages_close(struct fs *fs)
{
    struct mapped *m, *tmp;

    if (!fs->pages)
        return;
    HASH_ITER(hh, fs->pages->mapped, m, tmp) {
        HASH_DEL(fs->pages->mapped, m);
        free(m->nodes);
        free(m);
    }
    pthread_mutex_destroy(&fs->pages->lock);
    free(fs->pages);
    fs->pages = NULL;
}

/* Finds or makes the entry of a file. NULL: out of memory. Under the lock. */
static struct mapped *mapped_for(struct pages *c, uint64_t ino)
{
    struct mapped *m;

    HASH_FIND(hh, c->mapped, &ino, sizeof ino, m);
    if (m || !(m = calloc(1, sizeof *m)))
        return m;
    m->ino = ino;
    HASH_ADD(hh, c->mapped, ino, sizeof m->ino, m);
    if (!m->hh.tbl) {
        free(m);
        return NULL;
    }
    atomic_fetch_add(&c->n_mapped, 1);
    return m;
}

/* Takes a node out of the entry of `ino`. The last one takes its place. Under the lock. */
static void mapped_remove(struct pages *c, uint64_t ino, fuse_ino_t node)
{
    struct mapped *m;

    HASH_FIND(hh, c->mapped, &ino, sizeof ino, m);
    for (size_t i = 0; m && i < m->n; i++)
        if (m->nodes[i] == node)
            m->nodes[i] = m->nodes[--m->n];
    if (!m || m->n)
        return;
    HASH_DEL(c->mapped, m);
    atomic_fetch_sub(&c->n_mapped, 1);
    free(m->nodes);
    free(m);
}

void pages_mapped(struct fs *fs, struct inode *in)
{
    struct pages *c = fs->pages;
    struct mapped *m;
    int err;

    pthread_mutex_lock(&c->lock);
    if (in->mapped) /* it was a file in the making, whose number was that of its node */
        mapped_remove(c, in->node, in->node);
    in->mapped = true;
    m = mapped_for(c, in->ino);
    err = m ? ARRAY_RESERVE(m->nodes, m->cap, m->n + 1) : QE_NOMEM;
    if (!err)
        m->nodes[m->n++] = in->node;
    pthread_mutex_unlock(&c->lock);
    if (err)
        log_warn("mount", "out of memory: a mapping of inode %llu will not show what other members write", (unsigned long long)in->ino);
}

void pages_unmapped(struct fs *fs, const struct inode *in)
{
    pthread_mutex_lock(&fs->pages->lock);
    mapped_remove(fs->pages, in->ino, in->node);
    pthread_mutex_unlock(&fs->pages->lock);
}

/* The store thread, for which the FUSE loop never waits. It goes backwards, so that it misses no node
 * when one is removed meanwhile. */
static void pages_drop(struct fs *fs, uint64_t ino)
{
    struct pages *c = fs->pages;

    for (size_t left = SIZE_MAX; left;) {
        fuse_ino_t node = 0;
        struct mapped *m;

        pthread_mutex_lock(&c->lock);
        HASH_FIND(hh, c->mapped, &ino, sizeof ino, m);
        left = !m ? 0 : m->n < left ? m->n : left;
        if (left)
            node = m->nodes[--left];
        pthread_mutex_unlock(&c->lock);
        if (node)
            drops_file(fs, node);
    }
}

void pages_changed(struct fs *fs, const struct store_change *changes, size_t n)
{
    /* This mount's own commits count, too: a page may have been read while the commit was on its
     * way. */
    for (size_t i = 0; i < n && atomic_load(&fs->pages->n_mapped); i++)
        if (changes[i].op == STORE_EV_PUT)
            pages_drop(fs, changes[i].ino);
}
