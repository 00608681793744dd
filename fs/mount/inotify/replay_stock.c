/* Finds out what has changed when history does not tell: another member's database was installed,
 * or history was compacted too early. Only what the kernel knows can be watched. So each of these
 * nodes is compared with the revision that was told last (`from`).
 *
 * New names in known directories are told, and new contents and attributes. Nothing says which
 * names have gone. So a directory whose list has changed is told as changed itself (IN_ATTRIB), and
 * its watchers can list it again. replay__stock does a part of the work between two requests. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "fs/mount/file/inode.h"
#include "fs/mount/inotify/replay_parts.h"
#include "store/base/clock.h"

enum { PART_NODES = 32, PART_NAMES = 256, QUEUE_ENOUGH = 1000 };

struct replay_stock {
    int64_t from;
    bool has_diverged; /* `from` was of another history, so everything counts as changed */
    uint64_t *nodes; /* that the kernel knew at the beginning */
    size_t n, at;    /* the next one is nodes[at] */
    char after[STORE_NAME_MAX]; /* of a directory that is looked at in parts: the last name */
    size_t after_len;
};

struct entry {
    uint64_t ino;
    size_t at, len; /* of the name in `names` */
};

/* A part of a listing. */
struct part {
    struct buf list, names; /* of struct entry */
    size_t n;
    int err;
};

static bool part_add(void *data, const void *name, size_t len, uint64_t ino)
{
    struct part *p = data;
    const struct entry e = {.ino = ino, .at = p->names.len, .len = len};

    p->err = buf_append(&p->names, name, len);
    if (!p->err)
        p->err = buf_append(&p->list, &e, sizeof e);
    return !p->err && ++p->n < PART_NAMES;
}

static enum replay_kind making(uint32_t mode)
{
    return S_ISDIR(mode) ? REPLAY_MKDIR : S_ISLNK(mode) ? REPLAY_SYMLINK : REPLAY_FILE;
}

static void tell(struct replay *r, enum replay_kind kind, const struct store_attr *a, const char *name, size_t len)
{
    replay__add(r, &(struct replay_item){.kind = kind, .rev = a->mod_rev, .applied_ns = clock_boottime_ns(), .ino = a->ino, .parent = a->parent},
                name, len, "", 0);
}

static bool has_changed(const struct replay_stock *s, const struct store_attr *a)
{
    return s->has_diverged || a->mod_rev > s->from;
}

/* Tells of a name if it is new, or of its file if that has changed. A file that the kernel knows is
 * one of `nodes`, and told with those. */
static void look_at_entry(struct replay *r, const struct replay_stock *s, const struct entry *e, const char *name)
{
    struct store_attr a;

    if (store_getattr(r->fs->reader, STORE_HEAD, e->ino, &a) || !has_changed(s, &a))
        return;
    if (a.create_rev > s->from)
        tell(r, making(a.mode), &a, name, e->len);
    else if (!replay__is_known(r, e->ino))
        tell(r, S_ISREG(a.mode) ? REPLAY_CONTENT : REPLAY_ATTRIB, &a, name, e->len);
}

/* Looks at some names of a directory. True: these were the last ones. */
static bool look_at_names(struct replay *r, struct replay_stock *s, uint64_t dir)
{
    struct part p = {0};
    const struct entry *list;
    int err = store_list(r->fs->reader, STORE_HEAD, dir, s->after, s->after_len, part_add, &p);

    list = (const struct entry *)(const void *)p.list.data;
    for (size_t i = 0; !err && !p.err && i < p.n; i++) {
        look_at_entry(r, s, &list[i], (const char *)p.names.data + list[i].at);
        memcpy(s->after, p.names.data + list[i].at, list[i].len);
        s->after_len = list[i].len;
    }
    if (err || p.err || p.n < PART_NAMES)
        s->after_len = 0;
    buf_fini(&p.list);
    buf_fini(&p.names);
    return s->after_len == 0;
}

/* The same for a node, with its names if it is a directory. */
static bool look_at_node(struct replay *r, struct replay_stock *s, uint64_t node)
{
    struct store_attr a;
    int64_t list_rev;

    if (!replay__is_known(r, node) || store_getattr(r->fs->reader, STORE_HEAD, node, &a))
        return true;
    if (S_ISDIR(a.mode) && !store_list_rev(r->fs->reader, node, &list_rev) && list_rev > a.mod_rev)
        a.mod_rev = list_rev;
    if (s->after_len == 0 && has_changed(s, &a) && (a.create_rev <= s->from || !replay__is_known(r, a.parent)))
        tell(r, S_ISREG(a.mode) ? REPLAY_CONTENT : REPLAY_ATTRIB, &a, "", 0);
    return !S_ISDIR(a.mode) || look_at_names(r, s, node);
}

static struct replay_stock *stock_new(struct replay *r, int64_t from, bool has_diverged)
{
    struct replay_stock *s = calloc(1, sizeof *s);
    struct inode *in, *tmp;

    if (s)
        s->nodes = calloc(HASH_COUNT(r->fs->inodes->by_node) + 1, sizeof *s->nodes);
    if (!s || !s->nodes) {
        free(s);
        log_warn("replay", "out of memory: inotify watchers are not told of recent changes, so restart them");
        return NULL;
    }
    s->from = from;
    s->has_diverged = has_diverged;
    HASH_ITER(hh, r->fs->inodes->by_node, in, tmp)
        if (in->nlookup && in->asked && in->making == CREATION_NONE)
            s->nodes[s->n++] = in->ino;
    return s;
}

void replay__stock_fini(struct replay *r)
{
    if (r->stock)
        free(r->stock->nodes);
    free(r->stock);
    r->stock = NULL;
}

void replay__stock(struct replay *r)
{
    struct replay_stock *s;
    bool has_diverged;
    int64_t from;

    if (!r->running || r->held)
        return;
    if (replay__mail_stock(r, &from, &has_diverged)) { /* may come while another one is under way */
        if (r->stock && r->stock->from < from)
            from = r->stock->from;
        has_diverged = has_diverged || (r->stock && r->stock->has_diverged);
        replay__stock_fini(r);
        r->stock = stock_new(r, from, has_diverged);
    }
    s = r->stock;
    if (!s || r->queue.n > QUEUE_ENOUGH)
        return;
    for (int i = 0; i < PART_NODES && s->at < s->n; i++) {
        if (look_at_node(r, s, s->nodes[s->at])) {
            s->at++;
            s->after_len = 0; /* the directory may have gone before its last name */
        }
    }
    atomic_store(&r->queue_bytes, r->queue.bytes);
    if (s->at == s->n)
        replay__stock_fini(r);
    else
        replay__wake(r);
    replay__dispatch(r);
}
