#include "fs/cmd/endpoint/unfinished.h"

#include <string.h>
#include <sys/param.h>

#include "fs/cmd/endpoint/listed.h"
#include "store/base/clock.h"
#include "store/base/units.h"

/* Most writers end at once, so the pauses between questions begin short. */
static const int64_t PAUSE_MIN_NS = 20 * MS, PAUSE_MAX_NS = SECOND;

struct path_entry *unfinished_add(struct unfinished *u, const char *path)
{
    struct path_entry *file = path_listing_find(&u->files, path);

    if (file)
        return file;
    u->pause_ns = PAUSE_MIN_NS;
    u->look_ns = clock_boottime_ns() + u->pause_ns;
    return client_memory(
        path_listing_put(&u->files, &(struct path_entry){.path = (char *)(uintptr_t)path}));
}

bool unfinished_drop(struct unfinished *u, const char *path)
{
    struct path_entry *file = path_listing_find(&u->files, path);

    if (file)
        path_listing_remove(&u->files, file);
    return file;
}

static void follow_directory(struct unfinished *u, const char *top, const struct event *rename)
{
    struct path_listing before = u->files;

    u->files = (struct path_listing){0};
    for (size_t i = 0; i < before.n; i++) {
        const char *path = before.list[i].path;
        const bool moves = path_is_within(path, rename->old_path);
        struct buf now = {0};

        client_memory(buf_printf(&now, "%s%s", moves ? rename->path : "",
                                 path + (moves ? strlen(rename->old_path) : 0))
                          ? NULL
                          : u);
        if (!moves || path_is_within(buf_cstr(&now), top))
            unfinished_add(u, buf_cstr(&now));
        buf_fini(&now);
    }
    path_listing_fini(&before);
}

/* Returns whether the event is passed on. */
static bool sift_event(struct unfinished *u, const char *top, const struct event *e,
                       struct events *out)
{
    const char *was = e->old_path ? e->old_path : e->path;

    if (e->is_unfinished) {
        if (path_is_within(e->path, top))
            unfinished_add(u, e->path);
        return false;
    }
    if (unfinished_drop(u, was) && (e->old_path || !strcmp(e->what, "attrib")))
        events_add_plain(out, e->rev, "put", was);
    if (e->old_path && u->files.n)
        follow_directory(u, top, e);
    return true;
}

void unfinished_sift(struct unfinished *u, const char *top, struct events *events)
{
    struct events out = {0};

    for (size_t i = 0; i < events->n; i++) {
        struct event *e = &events->list[i];

        if (!sift_event(u, top, e, &out))
            continue;
        events_add(&out, e);
        e->line = NULL;
    }
    events_free(events);
    *events = out;
}

void unfinished_collect(struct unfinished *u, const struct path_listing *now, int64_t now_rev,
                        int64_t at, struct events *out)
{
    for (size_t i = 0; i < u->files.n;) {
        struct path_entry *file = &u->files.list[i], *e = path_listing_find(now, file->path);
        const bool is_there = e && S_ISREG(e->mode);
        int64_t changed = 0;

        if (is_there && now_rev > at)
            (void)side_mod_revision(&(struct side_entry){.name = e->path, .listed = e}, &changed);
        if (is_there ? e->unfinished_ns || changed > MAX(at, file->changed_rev) : now_rev > at) {
            i++;
            continue;
        }
        if (is_there) {
            events_add_plain(out, at, "put", file->path);
            out->list[out->n - 1].is_late = true;
        }
        path_listing_remove(&u->files, file);
    }
}

int unfinished_look(struct client *c, struct unfinished *u, int64_t at, struct events *out)
{
    struct side tree = {.root = -1, .top = ""};
    struct revision_query query = {0};
    const int error = listed_open_names(c, &u->files, 0, &query, &tree);

    u->pause_ns = MIN(u->pause_ns + u->pause_ns / 2, PAUSE_MAX_NS);
    u->look_ns = clock_boottime_ns() + u->pause_ns;
    if (error)
        return client_fail(c, "cannot learn whether the writer of \"%s\" is done: %s",
                           u->files.list->path, client_strerror(error));
    unfinished_collect(u, tree.listing, query.rev, at, out);
    side_close(&tree);
    return 0;
}

const struct path_entry *unfinished_last(const struct path_listing *l)
{
    const struct path_entry *last = NULL;

    for (size_t i = 0; i < l->n; i++)
        if (l->list[i].unfinished_ns && (!last || l->list[i].unfinished_ns > last->unfinished_ns))
            last = &l->list[i];
    return last;
}

void unfinished_fini(struct unfinished *u)
{
    path_listing_fini(&u->files);
}
