#include "fs/mount/file/kept.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/param.h>

#include "fs/common/hash.h"
#include "fs/mount/host/kernel.h"
#include "store/base/clock.h"
#include "store/base/failpoint.h"
#include "store/base/units.h"

#define TICKS_NS INT64_C(20000000)   /* the kernel rounds a timeout up, by two ticks at most */
#define BUSY_NS SECOND               /* a name that has changed is not granted for so long */
#define QUIET_NS INT64_C(5000000000) /* after this time, nobody reads or writes any more */
enum {
    SLOT_BITS = 12,
    GRANTS_MAX = 65536, /* taking them all back costs the raft loop 50 ms */
    EXPIRE_MAX = 4096,  /* grants that end in one call */
    KEYS_MAX = 1024,    /* an entry with more keys touches everything */
};

/* Attributes have a grant under their inode, and one under its name: an unlink names no inode. */
struct grant {
    uint64_t key;
    fuse_ino_t dir;    /* the name is kept in this directory; or 0 */
    fuse_ino_t node;   /* the attributes of this node are kept; or 0 */
    int64_t until_ns;  /* unless a caller ran late */
    UT_hash_handle hh; /* the oldest comes first */
};

struct slot {
    uint64_t index;   /* the last entry that touches the key */
    uint64_t missed;  /* the name that was missing last */
    int64_t fence_ns; /* of a directory: kept_fence.names_ns */
    int64_t busy_ns;  /* of a name: it is not granted until then */
    int64_t below_ns; /* of a `top`: something below it is kept until then */
};

struct kept {
    struct fs *fs;
    pthread_mutex_t lock; /* of all that follows */
    struct grant *grants;
    bool switching;
    uint64_t heard;
    int64_t now_ns;            /* when the lock was taken */
    int64_t by_time_ns;        /* until then all fences end by time */
    int64_t api_ns;            /* until then etcd's clients count as writing */
    int64_t moves_ns;          /* until then a rename may have taken grants to another `top` */
    _Atomic int64_t wanted_ns; /* until then grants count as wanted; read without the lock */
    struct slot all;           /* what holds for every key */
    struct slot slots[1 << SLOT_BITS];
};

static struct kept *lock(struct fs *fs)
{
    pthread_mutex_lock(&fs->kept->lock);
    fs->kept->now_ns = clock_boottime_ns();
    return fs->kept;
}

static void unlock(struct kept *k)
{
    pthread_mutex_unlock(&k->lock);
}

static struct slot *slot_of(struct kept *k, uint64_t key)
{
    return &k->slots[(key * UINT64_C(0x9E3779B97F4A7C15)) >> (64 - SLOT_BITS)];
}

static uint64_t index_of(struct kept *k, uint64_t key)
{
    return MAX(k->all.index, slot_of(k, key)->index);
}

/* When the wrong names of a directory run out. 0: it has no fence. */
static int64_t fence_of(struct kept *k, fuse_ino_t dir)
{
    const int64_t names_ns = MAX(k->all.fence_ns, slot_of(k, dir)->fence_ns);

    return k->now_ns < names_ns + KEPT_LATE_NS ? names_ns : 0;
}

static struct grant *find(struct kept *k, uint64_t key)
{
    struct grant *g;

    HASH_FIND(hh, k->grants, &key, sizeof key, g);
    return g;
}

static void forget(struct kept *k, struct grant *g)
{
    HASH_DEL(k->grants, g);
    free(g);
}

int kept_open(struct fs *fs)
{
    fs->kept = calloc(1, sizeof *fs->kept);
    if (!fs->kept)
        return QE_NOMEM;
    fs->kept->fs = fs;
    pthread_mutex_init(&fs->kept->lock, NULL);
    return 0;
}

void kept_close(struct fs *fs)
{
    if (!fs->kept)
        return;
    while (fs->kept->grants)
        forget(fs->kept, fs->kept->grants);
    pthread_mutex_destroy(&fs->kept->lock);
    free(fs->kept);
    fs->kept = NULL;
}

/* ---- Grants ---- */

bool kept_wants_top(struct fs *fs)
{
    struct kept *k = lock(fs);
    const bool wants = k->now_ns < k->api_ns;

    unlock(k);
    return wants;
}

/* Whether all that touches the place or `key` was applied before the store was read. */
static bool is_untouched(struct kept *k, const struct kept_place *p, uint64_t key)
{
    const uint64_t keys[] = {key, p->name, p->top,
                             p->top == STORE_TOUCHES_BELOW ? key : STORE_TOUCHES_MOVED};

    atomic_store(&k->wanted_ns, k->now_ns + QUIET_NS);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (index_of(k, keys[i]) > p->reached && !FAILPOINT("fs.keep.untouched"))
            return false;
    return !k->switching && k->now_ns >= slot_of(k, p->top)->busy_ns;
}

/* Makes a grant, or prolongs it. NULL: there is no room. */
static struct grant *renew(struct kept *k, const struct kept_place *p, uint64_t key)
{
    struct grant *g = find(k, key);

    if (!g) {
        g = HASH_COUNT(k->grants) < GRANTS_MAX ? calloc(1, sizeof *g) : NULL;
        if (!g)
            return NULL;
        g->key = key;
        HASH_ADD(hh, k->grants, key, sizeof g->key, g);
        if (!g->hh.tbl) {
            free(g);
            return NULL;
        }
    }
    HASH_TO_END(hh, k->grants, g);
    g->until_ns = k->now_ns + KEPT_NS + TICKS_NS;
    slot_of(k, p->top)->below_ns = g->until_ns + KEPT_LATE_NS;
    return g;
}

/* A name that is missed only once is usually about to be made, so it is not granted. */
bool kept_add_name(struct fs *fs, const struct kept_place *place, fuse_ino_t dir, bool missing)
{
    struct kept *k = lock(fs);
    struct slot *s = slot_of(k, place->name);
    const bool is_busy = k->now_ns < MAX(s->busy_ns, k->all.busy_ns) && !FAILPOINT("fs.keep.busy");
    const bool is_new = missing && s->missed != place->name;
    const bool may =
        is_untouched(k, place, place->name) && !is_busy && !is_new && !fence_of(k, dir);
    struct grant *g = may ? renew(k, place, place->name) : NULL;

    assert(store_ino_kind(dir) == STORE_DIR);
    if (missing)
        s->missed = place->name;
    if (g)
        g->dir = dir;
    unlock(k);
    return g;
}

bool kept_add_attributes(struct fs *fs, const struct kept_place *place, fuse_ino_t node)
{
    struct kept *k = lock(fs);
    const bool is_fenced = store_ino_kind(node) == STORE_DIR && fence_of(k, node);
    const bool may = is_untouched(k, place, node) && !is_fenced;
    struct grant *named = may ? renew(k, place, place->name) : NULL;
    struct grant *own = named ? renew(k, place, node) : NULL;

    if (own)
        own->node = named->node = node;
    unlock(k);
    return own;
}

/* ---- Taking back ---- */

/* Each grant is dropped only once, since a drop also voids the answer to an lseek(2). */
static void take_attributes(struct kept *k, fuse_ino_t node)
{
    struct grant *own = find(k, node);

    if (!own || !own->node)
        return;
    own->node = 0;
    if (!FAILPOINT("fs.keep.drop"))
        kernel_drop_attributes(k->fs, node);
}

/* `s` is the slot of the directory, or that of all keys. */
static void raise_fence(struct kept *k, struct slot *s, fuse_ino_t dir, int64_t names_ns)
{
    if (FAILPOINT("fs.keep.fence"))
        return;
    s->fence_ns = MAX(s->fence_ns, names_ns);
    kernel_drop_attributes(k->fs, dir);
}

static void take_key(struct kept *k, uint64_t key)
{
    struct grant *g = find(k, key);
    struct slot *s = slot_of(k, key);

    if ((g && g->dir) || k->now_ns < s->busy_ns)
        s->busy_ns = k->now_ns + BUSY_NS;
    if (!g)
        return;
    if (g->dir)
        raise_fence(k, slot_of(k, g->dir), g->dir, g->until_ns);
    take_attributes(k, g->node);
    forget(k, g);
}

static void take_all(struct kept *k, uint64_t index)
{
    bool is_busy = k->now_ns < k->all.busy_ns;

    k->all.index = MAX(k->all.index, index);
    while (k->grants && !FAILPOINT("fs.keep.all")) {
        struct grant *g = k->grants;

        if (g->dir)
            raise_fence(k, &k->all, g->dir, g->until_ns);
        is_busy = is_busy || g->dir;
        take_attributes(k, g->node);
        forget(k, g);
    }
    if (is_busy)
        k->all.busy_ns = k->now_ns + BUSY_NS;
}

static bool is_directory(uint64_t key)
{
    return !fs_is_control(key) && store_ino_kind(key) == STORE_DIR;
}

/* The kernel moves a name together with its timeout. So a rename takes a fence along. */
static void follow_renames(struct kept *k, const uint64_t *keys, size_t n)
{
    int64_t names_ns = 0;

    k->moves_ns = k->now_ns + BUSY_NS;
    for (size_t i = 0; i < n; i++)
        if (is_directory(keys[i]))
            names_ns = MAX(names_ns, fence_of(k, keys[i]));
    for (size_t i = 0; names_ns && i < n; i++) {
        if (is_directory(keys[i]))
            raise_fence(k, slot_of(k, keys[i]), keys[i], names_ns);
        else
            slot_of(k, keys[i])->busy_ns = k->now_ns + BUSY_NS;
    }
}

/* A write of etcd's clients names only the first name of its path. It may change all below that. */
static void take_below(struct kept *k, uint64_t index, const uint64_t *keys, size_t n)
{
    bool is_kept = k->now_ns < k->moves_ns;

    k->api_ns = k->now_ns + QUIET_NS;
    for (size_t i = 0; i < n; i++) {
        struct slot *s = slot_of(k, keys[i]);

        is_kept = is_kept || k->now_ns < s->below_ns;
        s->below_ns = 0;
        s->busy_ns = k->now_ns + BUSY_NS;
    }
    if (is_kept)
        take_all(k, index);
}

/* While nobody asks for grants, entries are not decoded. */
void kept_heard(struct fs *fs, uint64_t index, const void *entry, size_t len)
{
    uint64_t keys[KEYS_MAX];
    size_t n = 0;
    const bool is_known = entry && clock_boottime_ns() < atomic_load(&fs->kept->wanted_ns) &&
                          store_entry_touches(entry, len, keys, KEYS_MAX, &n);
    struct kept *k = lock(fs);
    bool renames = false, is_below = false;

    k->heard = MAX(k->heard, index);
    for (size_t i = 0; is_known && i < n; i++) {
        struct slot *s = slot_of(k, keys[i]);

        s->index = MAX(s->index, index);
        take_key(k, keys[i]);
        renames = renames || keys[i] == STORE_TOUCHES_MOVED;
        is_below = is_below || keys[i] == STORE_TOUCHES_BELOW;
    }
    if (renames)
        follow_renames(k, keys, n);
    if (is_below)
        take_below(k, index, keys, n);
    if (!is_known)
        take_all(k, index);
    unlock(k);
}

void kept_switching(struct fs *fs, bool begins)
{
    struct kept *k = lock(fs);

    k->switching = begins;
    k->by_time_ns = k->now_ns + KEPT_NS + TICKS_NS;
    take_all(k, 0);
    unlock(k);
}

void kept_take_name(struct fs *fs, uint64_t name)
{
    struct kept *k = lock(fs);

    take_key(k, name);
    slot_of(k, name)->busy_ns = k->now_ns + BUSY_NS;
    unlock(k);
}

void kept_take_attributes(struct fs *fs, fuse_ino_t node)
{
    if (!fs->keeps)
        return;
    take_attributes(lock(fs), node);
    unlock(fs->kept);
}

/* Attributes are dropped at the end of their grant, so no caller can be too late for them. */
bool kept_expire(struct fs *fs, bool lapsed)
{
    struct kept *k = lock(fs);
    bool any;

    for (int n = 0; n < EXPIRE_MAX && k->grants; n++) {
        if (k->now_ns < k->grants->until_ns + KEPT_LATE_NS)
            break;
        take_attributes(k, k->grants->node);
        forget(k, k->grants);
    }
    for (const struct grant *g = lapsed ? k->grants : NULL; g; g = g->hh.next)
        if (g->key == g->node)
            take_attributes(k, g->node);
    any = k->grants;
    unlock(k);
    return any;
}

/* ---- Fences ---- */

bool kept_is_fenced(struct fs *fs, fuse_ino_t dir, struct kept_fence *out)
{
    struct kept *k;
    int64_t names_ns;

    if (!fs->keeps)
        return false;
    k = lock(fs);
    names_ns = fence_of(k, dir);
    if (out)
        *out = (struct kept_fence){.names_ns = names_ns,
                                   .index = MAX(index_of(k, dir), index_of(k, STORE_TOUCHES_BELOW)),
                                   .heard = k->heard,
                                   .by_time = k->now_ns < k->by_time_ns};
    unlock(k);
    return names_ns;
}

bool kept_is_touched(struct fs *fs, uint64_t name, uint64_t index)
{
    struct kept *k = lock(fs);
    const bool is_touched = index_of(k, name) > index;

    unlock(k);
    return is_touched;
}

bool kept_was_renamed(struct fs *fs, uint64_t name, int64_t at_ns)
{
    struct kept *k = lock(fs);
    const bool was = at_ns < MAX(slot_of(k, name)->busy_ns, k->all.fence_ns + KEPT_LATE_NS);

    unlock(k);
    return was;
}
