#include "replica/tokens/view.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "store/base/clock.h"
#include "store/base/failpoint.h"

static const int64_t TOO_LARGE_FOR_NS = 5000000000;

/* ---- Waking ---- */

/* A rope is a directory, or a name in one. Each view that it concerns has a bell on it. */
struct view_rope {
    UT_hash_handle hh;
    uint64_t key;
    struct view_bell *bells;
};

struct view_bell {
    struct view *view;
    struct view_rope *rope;
    struct view_bell *prev, *next;
};

static void take_bells_down(struct views *vs, struct view *v)
{
    for (size_t i = 0; i < v->n_bells; i++) {
        struct view_rope *rope = v->bells[i].rope;

        DL_DELETE(rope->bells, &v->bells[i]);
        if (rope->bells)
            continue;
        invariant(vs->ropes);
        HASH_DEL(vs->ropes, rope);
        free(rope);
    }
    free(v->bells);
    v->bells = NULL;
    v->n_bells = 0;
}

static struct view_rope *rope_of(struct views *vs, uint64_t key)
{
    struct view_rope *rope;

    HASH_FIND(hh, vs->ropes, &key, sizeof key, rope);
    if (rope || !(rope = calloc(1, sizeof *rope)))
        return rope;
    rope->key = key;
    HASH_ADD(hh, vs->ropes, key, sizeof key, rope);
    if (rope->hh.tbl)
        return rope;
    free(rope);
    return NULL;
}

static int hang_bells(struct views *vs, struct view *v, const struct buf *keys)
{
    const size_t n = keys->len / sizeof(uint64_t);

    take_bells_down(vs, v);
    v->bells = calloc(n + 1, sizeof *v->bells);
    for (; v->bells && v->n_bells < n; v->n_bells++) {
        struct view_bell *bell = &v->bells[v->n_bells];
        uint64_t key;

        memcpy(&key, keys->data + v->n_bells * sizeof key, sizeof key);
        *bell = (struct view_bell){.view = v, .rope = rope_of(vs, key)};
        if (!bell->rope)
            break;
        DL_APPEND(bell->rope->bells, bell);
    }
    return v->n_bells == n ? 0 : QE_NOMEM;
}

static void pull(struct views *vs, uint64_t key, bool by_removal, bool by_hurry)
{
    struct view_rope *rope;

    HASH_FIND(hh, vs->ropes, &key, sizeof key, rope);
    for (struct view_bell *bell = rope ? rope->bells : NULL; bell; bell = bell->next) {
        bell->view->is_woken = true;
        bell->view->woke_by_removal = by_removal;
        bell->view->woke_by_hurry = bell->view->woke_by_hurry || by_hurry;
    }
}

/* The failpoints show that the tests need each rule. */
void views_wake(struct views *vs, const struct store_event *e, bool hurries)
{
    const bool removes =
        e && !e->cause.len && (e->op == STORE_EV_DELETE || e->op == STORE_EV_RMDIR);

    for (struct view *v = e ? NULL : vs->all; v; v = v->hh.next)
        v->is_woken = true;
    if (!e)
        return;
    if (!FAILPOINT("tokens.wake.inside"))
        pull(vs, e->parent, removes, hurries);
    if (!FAILPOINT("tokens.wake.step"))
        pull(vs, store_name_hash(e->parent, e->name.data, e->name.len), removes, false);
    if (e->op == STORE_EV_RENAME && !FAILPOINT("tokens.wake.old_inside"))
        pull(vs, e->old_parent, false, false);
    if (e->op == STORE_EV_RENAME && !FAILPOINT("tokens.wake.old_step"))
        pull(vs, store_name_hash(e->old_parent, e->old_name.data, e->old_name.len), false, false);
}

/* ---- What differs ---- */

static int note_removed(struct view *v, const char *path, int64_t rev)
{
    struct view_removed *list = realloc(v->removed, (v->n_removed + 1) * sizeof *list);
    char *copy = list ? strdup(path) : NULL;

    v->removed = list ? list : v->removed;
    if (!copy)
        return QE_NOMEM;
    if (v->n_removed == VIEW_REMOVED_MAX) {
        v->whole_rev = list->rev;
        free(list->path);
        memmove(list, list + 1, --v->n_removed * sizeof *list);
    }
    list[v->n_removed++] = (struct view_removed){copy, rev};
    return 0;
}

/* Gives the entries of `now` their revisions, and notes what was removed. `changed` gets indexes.
 */
static int find_differences(struct view *v, struct path_listing *now, int64_t rev,
                            struct buf *changed, bool *has_removed)
{
    const struct path_listing *old = &v->listing;
    size_t i = 0, j = 0;
    int err = 0;

    while (!err && (i < old->n || j < now->n)) {
        const int order = i == old->n   ? 1
                          : j == now->n ? -1
                                        : listing_order(old->list[i].path, now->list[j].path);

        if (order < 0) {
            *has_removed = true;
            err = note_removed(v, old->list[i].path, rev);
        } else if (order > 0 || path_entries_differ(&old->list[i], &now->list[j])) {
            now->list[j].changed_rev = rev;
            err = buf_append(changed, &j, sizeof j);
        } else {
            now->list[j].changed_rev = old->list[i].changed_rev;
        }
        i += order <= 0;
        j += order >= 0;
    }
    return err;
}

bool view_is_hurried(struct store_reader *reader, int64_t rev)
{
    struct store_revision r;

    return !store_revision_after(reader, rev - 1, &r) && r.rev == rev &&
           store_is_hurried(r.author.name[STORE_AUTHOR_MESSAGE]);
}

/* A directory that was published elsewhere, and has come here by a rename, does not count. */
static bool is_hurried(const struct view *v, const struct scan *s)
{
    struct store_attr then;

    return s->listing.n && !s->is_behind && view_is_hurried(s->reader, s->last_rev) &&
           !view_find(s->reader, s->last_rev, v->path, NULL, &then) &&
           then.ino == s->listing.list->ino;
}

/* Returns whether they differ. */
static bool take_above(struct view *v, struct scan *s)
{
    const struct path_listing old = v->above;
    bool differs = old.n != s->above.n;

    for (size_t i = 0; !differs && i < old.n; i++)
        differs = path_entries_differ(&old.list[i], &s->above.list[i]);
    v->above = s->above;
    s->above = old;
    return differs;
}

/* If nothing differs, both listings have the same names at the same indexes. */
static int take_scan(struct views *vs, struct view *v, struct scan *s, bool *differs)
{
    const bool hurries = s->last_rev >= v->last_rev && is_hurried(v, s);
    const bool brings_hurry =
        (hurries || v->woke_by_hurry) && (s->last_rev > v->last_rev || s->is_behind);
    const struct path_listing old = v->listing;
    struct buf changed = {0};
    bool has_removed = false;
    const int err = find_differences(v, &s->listing, s->rev, &changed, &has_removed);

    vs->n_names += s->listing.n - old.n;
    v->listing = s->listing;
    vs->bytes += s->bytes - v->bytes;
    v->bytes = s->bytes;
    s->listing = old;
    *differs = take_above(v, s) || changed.len || has_removed || brings_hurry;
    v->hurried_rev = brings_hurry ? s->rev : v->hurried_rev;
    v->woke_by_hurry = false;
    v->last_rev = s->last_rev > v->last_rev ? s->last_rev : v->last_rev;
    v->is_hurried = hurries;
    if (!*differs) {
        buf_fini(&changed);
        return err;
    }
    free(v->changed);
    v->changed = (size_t *)changed.data;
    v->n_changed = changed.len / sizeof *v->changed;
    v->before_rev = v->changed_rev;
    v->is_removal = v->woke_by_removal && v->n_changed == 0;
    return err;
}

int view_walk(struct views *vs, struct view *v, int64_t rev, bool *differs)
{
    struct scan s = {.reader = vs->reader, .rev = rev, .old = &v->listing};
    int err = scan(&s, v->path);

    *differs = false;
    if (!err && (vs->n_names - v->listing.n + s.listing.n > VIEWS_NAMES_MAX ||
                 vs->bytes - v->bytes + s.bytes > VIEWS_BYTES_MAX))
        err = QE_NOSPC;
    if (!err)
        err = hang_bells(vs, v, &s.keys);
    if (!err)
        err = take_scan(vs, v, &s, differs);
    scan_fini(&s);
    if (err == QE_STALE)
        return err;
    v->is_woken = false;
    v->err = err;
    if (err == QE_2BIG || err == QE_NOSPC)
        v->kept_until_ns = clock_boottime_ns() + TOO_LARGE_FOR_NS;
    return 0;
}

/* ---- Life ---- */

int views_use(struct views *vs, const char *path, int64_t rev, struct view **out)
{
    const size_t len = strlen(path);
    struct view *v;
    bool differs;
    int err = 0;

    HASH_FIND(hh, vs->all, path, len, v);
    if (!v) {
        v = calloc(1, sizeof *v + len + 1);
        if (!v)
            return QE_NOMEM;
        memcpy(v->path, path, len + 1);
        HASH_ADD(hh, vs->all, path[0], len, v);
        if (!v->hh.tbl) {
            free(v);
            return QE_NOMEM;
        }
        err = view_walk(vs, v, rev, &differs);
        v->changed_rev = v->whole_rev = rev;
    }
    v->n_users++;
    err = err ? err : v->err;
    if (err)
        views_leave(vs, v);
    else
        *out = v;
    return err;
}

static void empty(struct views *vs, struct view *v)
{
    take_bells_down(vs, v);
    vs->n_names -= v->listing.n;
    vs->bytes -= v->bytes;
    v->bytes = 0;
    path_listing_fini(&v->listing);
    path_listing_fini(&v->above);
    while (v->n_removed)
        free(v->removed[--v->n_removed].path);
}

static void forget(struct views *vs, struct view *v)
{
    invariant(vs->all && v->n_users == 0);
    HASH_DEL(vs->all, v);
    free(v->removed);
    free(v->changed);
    free(v);
}

void views_leave(struct views *vs, struct view *v)
{
    if (--v->n_users > 0)
        return;
    empty(vs, v);
    if (!v->kept_until_ns)
        forget(vs, v);
}

void views_forget(struct views *vs, int64_t now_ns)
{
    for (struct view *v = vs->all, *next; v; v = next) {
        next = v->hh.next;
        if (v->n_users == 0 && v->kept_until_ns <= now_ns)
            forget(vs, v);
    }
}
