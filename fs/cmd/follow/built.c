#include "fs/cmd/follow/built.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/follow/edits.h"
#include "fs/cmd/follow/survey.h"
#include "fs/cmd/follow/top_links.h"
#include "store/base/fds.h"

/* ---- Sets of hashes, each a sorted array in a buffer ---- */

static int by_value(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

static void set_add(struct buf *set, uint64_t hash)
{
    client_memory(buf_append(set, &hash, sizeof hash) ? NULL : set);
}

static void set_sort(struct buf *set)
{
    if (set->len)
        qsort(set->data, set->len / sizeof(uint64_t), sizeof(uint64_t), by_value);
}

static bool set_has(const struct buf *set, uint64_t hash)
{
    return set->len && bsearch(&hash, set->data, set->len / sizeof hash, sizeof hash, by_value);
}

/* ---- Differences ---- */

static bool is_only_local(struct comparison *k, const struct change *x)
{
    struct side_entry e;
    struct stat st;

    return x->kind == CHANGE_REMOVED && side_stat(k->new, x->path, &e, &st) == ENOENT;
}

/* A file that the tree lacks is known by its name alone, since the service may go on writing it.
 * With the name of the copy in the hash, a record that a crash has left matches nothing. */
static uint64_t hash_of(struct comparison *k, struct change *x, const char *copy)
{
    const char *below = side_below(k->old, x->path);
    const uint64_t facts[] = {
        XXH3_64bits(copy, strlen(copy)), x->kind, x->type, survey_hash(k, x, below),
        edits_sum_of(&(struct changes){.list = x, .n = 1}, CHANGE_REMOVED, k->old)};

    return XXH3_64bits(facts, sizeof facts);
}

static uint64_t hash_of_parent(const char *path)
{
    const char *slash = strrchr(path, '/');

    return XXH3_64bits(path, slash ? (size_t)(slash - path) : 0);
}

/* ---- Recording ---- */

/* 0 or an exit status. The hashes come from contents too, so the file is private. */
static int save(const struct mirror *m, struct comparison *k)
{
    const int fd = openat(m->shelf.fd, MIRROR_BUILT, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int error = fd < 0 ? errno : 0;
    struct buf set = {0};

    for (size_t i = 0; i < k->changes.n; i++)
        set_add(&set, hash_of(k, &k->changes.list[i], m->next));
    if (!error)
        error = fds_write_all(fd, set.data, set.len);
    if (fd >= 0 && close(fd) && !error)
        error = errno;
    buf_fini(&set);
    if (error)
        return client_fail(m->c, "cannot write to \"%s\": %s", m->shelf.path, strerror(error));
    return 0;
}

void built_record(struct mirror *m, const struct comparison *k)
{
    struct side copy = {.root = m->fd, .top = k->old->top, .name = m->next, .said = m->dir};
    struct comparison left = {
        .c = m->c, .old = &copy, .new = k->new, .owners = k->owners, .plain = true};
    const bool had_record = unlinkat(m->shelf.fd, MIRROR_BUILT, 0) == 0;
    const int error = top_links_adopt(m); /* `sed -i` replaces a link by a file */

    if (error)
        client_warn("cannot keep the edits that the reload command has made in \"%s\": %s", m->dir,
                    strerror(error));
    if (!had_record && edits_sum(m->fd, m->next) == m->next_sum)
        return;
    if (compare(&left, copy.top, true) || (left.changes.n > 0 && save(m, &left))) {
        client_warn("the next update will undo what the reload command has changed in \"%s\": %s",
                    m->dir, buf_cstr(m->c->why));
        buf_clear(m->c->why);
    }
    compare_fini(&left);
    side_forget(&copy);
}

bool built_exists(const struct mirror *m)
{
    return faccessat(m->shelf.fd, MIRROR_BUILT, F_OK, 0) == 0;
}

/* ---- Filtering ---- */

static void load(const struct mirror *m, struct buf *set)
{
    const int fd = openat(m->shelf.fd, MIRROR_BUILT, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    const int error = fd < 0 ? errno : path_read_all(fd, set);

    if (fd >= 0)
        close(fd);
    if (error)
        client_warn("cannot read \"%s/" MIRROR_BUILT "\": %s", m->shelf.path, strerror(error));
    set_sort(set);
}

/* Spares what is built. That includes all that has come into a built directory since, as in
 * __pycache__. Returns whether anything else differs. */
static bool spare_built(const struct mirror *m, struct comparison *k)
{
    const char *dir = NULL;
    struct buf built = {0};
    bool differs = false;

    load(m, &built);
    for (size_t i = 0; i < k->changes.n; i++) {
        struct change *x = &k->changes.list[i];

        if (dir && (x->kind != CHANGE_REMOVED || !path_is_within(x->path, dir)))
            dir = NULL;
        x->spared = dir || set_has(&built, hash_of(k, x, m->good));
        if (!dir && x->spared && x->kind == CHANGE_REMOVED)
            dir = x->path;
        differs = differs || !x->spared;
    }
    buf_fini(&built);
    return differs;
}

/* Each reload gets the contents of the tree, since it may append to a file or fill in a template.
 * And a file may have been built from one beside it that is now removed, such as a retired key. */
static void choose_what_is_rebuilt(struct comparison *k)
{
    struct buf dirs = {0};

    for (size_t i = 0; i < k->changes.n; i++)
        if (k->changes.list[i].kind == CHANGE_REMOVED && !k->changes.list[i].spared)
            set_add(&dirs, hash_of_parent(k->changes.list[i].path));
    set_sort(&dirs);
    for (size_t i = 0; i < k->changes.n; i++) {
        struct change *x = &k->changes.list[i];

        if (x->spared && x->kind == CHANGE_CHANGED)
            x->spared = survey_has_same_content(k, x);
        else if (x->spared)
            x->spared = is_only_local(k, x) && !set_has(&dirs, hash_of_parent(x->path));
    }
    buf_fini(&dirs);
}

void built_filter(const struct mirror *m, struct comparison *k)
{
    if (spare_built(m, k))
        choose_what_is_rebuilt(k);
    changes_drop_spared(&k->changes);
}
