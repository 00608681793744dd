#include "fs/cmd/files/since.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "fs/cmd/endpoint/events.h"
#include "fs/cmd/endpoint/revision.h"
#include "fs/cmd/files/patch.h"
#include "fs/cmd/files/save.h"
#include "fs/cmd/files/spare.h"

/* `with_below`: the event replaces what is below its path too. A rename may name a path outside. */
static bool is_ours(const struct since *s, const char *path, bool with_below)
{
    const struct changes *all = &s->k->changes;
    struct side_entry entry;
    struct stat st;

    if (all->n == 0)
        return path_is_within(path, s->path) ? !side_stat(s->k->new, path, &entry, &st)
                                             : with_below && path_is_within(s->path, path);
    for (const struct change *x = all->list; x < all->list + all->n; x++)
        if (!x->same && (with_below ? path_is_within(x->path, path) : !strcmp(x->path, path)))
            return true;
    return false;
}

/* The log has one word for a new time, mode or owner. So the two revisions are compared. */
static int is_more_than_touch(const struct since *s, const struct event *e, bool *is_more)
{
    struct side old = {.root = -1, .top = ""}, new = old;
    struct comparison k = {
        .c = s->k->c, .old = &old, .new = &new, .owners = true, .lost_xattrs = true};
    int status = revision_open(k.c, s->rev, e->path, 0, &old);

    if (!status)
        status = revision_open(k.c, e->rev, e->path, 0, &new);
    if (!status)
        status = compare(&k, e->path, false);
    *is_more = k.changes.n > 0;
    compare_fini(&k);
    side_close(&old);
    side_close(&new);
    return status;
}

static int check_event(const struct since *s, const struct event *e)
{
    const bool is_attrib = !strcmp(e->what, "attrib");
    bool replaces = is_ours(s, e->path, !is_attrib && strcmp(e->what, "mkdir") != 0) ||
                    (e->old_path && is_ours(s, e->old_path, true));
    int status = 0;

    if (replaces && is_attrib && !s->counts_touch)
        status = is_more_than_touch(s, e, &replaces);
    if (status || !replaces || save_is_for_announcement(e))
        return status;
    return client_fail(s->k->c, "revision %" PRId64 " has changed \"%s\" since", e->rev, e->path);
}

/* The earlier command may have removed any file that the source lacks. An empty directory does not
 * count, since an announcement leaves one behind. */
static int check_none_has_come(const struct since *s, int64_t last)
{
    struct side now = {.root = -1, .top = ""};
    struct comparison k = {.c = s->k->c, .old = &now, .new = s->k->new, .names_only = true};
    size_t leased = 0;
    int status = revision_open(k.c, last, s->path, REVISION_DEEP, &now);

    if (!status)
        status = compare(&k, s->path, true);
    if (!status)
        status = spare_changes(&k, s->path, NULL, NULL, &leased);
    for (size_t i = 0; !status && i < k.changes.n; i++)
        if (k.changes.list[i].kind == CHANGE_REMOVED && k.changes.list[i].type != S_IFDIR)
            status =
                client_fail(k.c, "\"%s\" was created after that revision", k.changes.list[i].path);
    compare_fini(&k);
    side_close(&now);
    return status;
}

int since_check(const struct since *s, int64_t last)
{
    size_t n_events = 0;
    int status = 0;

    for (int64_t after = s->rev; !status && after < last;) {
        struct events events = {0};

        status = events_read_some(s->k->c, s->path, &after, last, &events);
        for (size_t i = 0; !status && i < events.n; i++)
            status = check_event(s, &events.list[i]);
        n_events += events.n;
        events_free(&events);
    }
    return !status && n_events > 0 && s->k->changes.n == 0 ? check_none_has_come(s, last) : status;
}

/* ---- By states ---- */

static bool reaches(const struct event *e, const char *path)
{
    if (!strcmp(e->what, "attrib"))
        return !strcmp(e->path, path);
    return path_is_within(path, e->path) || (e->old_path && path_is_within(path, e->old_path));
}

/* Names the newest revision that has changed the path. */
static int explain_difference(const struct since *s, const char *path, int64_t last)
{
    struct events_cursor cursor = {.unread = last};
    int64_t rev = 0;
    int status = 0;

    while (!status && !rev && cursor.unread > s->rev) {
        struct events events = {0};

        status = events_read_back(s->k->c, s->path, s->rev, &cursor, &events);
        for (size_t i = 0; i < events.n; i++)
            if (reaches(&events.list[i], path))
                rev = events.list[i].rev;
        events_free(&events);
    }
    if (status)
        return status;
    client_explain(s->k->c, "nothing was changed: revision %" PRId64 " has changed \"%s\" since",
                   rev, path);
    return CLIENT_EXIT_CONDITION;
}

/* The directory of an announcement is nobody's change, nor is the swap file of an editor. */
static int touch_since(const struct since *s, int64_t last, struct patch *p)
{
    int status = 0;

    for (int64_t after = s->rev; !status && after < last;) {
        struct events events = {0};

        status = events_read_some(p->c, p->path, &after, last, &events);
        for (size_t i = 0; i < events.n; i++) {
            const struct event *e = &events.list[i];
            struct side_entry entry;
            struct stat st;

            p->skips_swap_files = save_is_swap_file(e->path) && path_is_within(e->path, p->path) &&
                                  side_stat(s->k->new, e->path, &entry, &st) == ENOENT;
            if (!save_is_for_announcement(e))
                patch_touch(p, e);
        }
        events_free(&events);
    }
    return status;
}

int since_check_states(const struct since *s, int64_t last)
{
    const struct changes *all = &s->k->changes;
    struct patch touched = {.c = s->k->c, .path = s->path};
    struct side then = {.root = -1, .top = ""};
    struct comparison k = {.c = s->k->c,
                           .old = &then,
                           .new = s->k->old,
                           .owners = true,
                           .lost_xattrs = true,
                           .lenient = true,
                           .is_quiet = true};
    int status = touch_since(s, last, &touched);

    if (!status && touched.touched)
        status = patch_open(&touched, s->rev, &then);
    for (size_t i = 0; !status && i < all->n; i++) {
        const struct change *x = &all->list[i];

        if (x->same || !patch_has_touched(&touched, x->path))
            continue;
        status = compare(&k, x->path, false);
        if (!status && (k.changes.n > 0 || k.unread > 0))
            status = explain_difference(s, x->path, last);
    }
    compare_fini(&k);
    side_close(&then);
    patch_clear(&touched);
    return status;
}
