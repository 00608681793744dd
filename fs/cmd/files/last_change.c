#include "fs/cmd/files/last_change.h"

#include <inttypes.h>

#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/revision.h"
#include "fs/cmd/files/patch.h"
#include "fs/cmd/files/spare.h"

enum { REVISIONS_MAX = 10000, WINDOW_MAX = 1 << 16 };

static int is_change(struct client *c, const char *path, const struct event *events, size_t n,
                     bool *out)
{
    const size_t mark = client_mark(c);
    struct patch p = {.c = c, .path = path};
    struct side after = {.root = -1, .top = ""}, before = after;
    struct comparison k = {
        .c = c, .old = &after, .new = &before, .owners = true, .lost_xattrs = true};
    size_t leased = 0;
    int status;

    for (size_t i = 0; i < n; i++)
        patch_touch(&p, &events[i]);
    status = patch_open(&p, events->rev, &after);
    if (!status)
        status = patch_open(&p, events_revision_before(events), &before);
    if (!status)
        status = patch_compare(&p, &k);
    if (!status)
        status = spare_changes(&k, path, &after, NULL, &leased);
    *out = k.changes.n > 0;
    compare_fini(&k);
    side_close(&after);
    side_close(&before);
    patch_clear(&p);
    client_release(c, mark);
    return status;
}

static int search_backwards(struct client *c, const char *path, const struct events *events,
                            size_t *looked_at, int64_t *before)
{
    bool found = false;
    int status = 0;

    for (size_t end = events->n, first; !status && !found && end > 0; end = first) {
        first = events_start_of_revision(events, end);
        if (++*looked_at > REVISIONS_MAX)
            return client_fail(
                c, "the last %d changes of \"%s\" concern only files with a lease: name a revision",
                REVISIONS_MAX, path);
        status = is_change(c, path, &events->list[first], end - first, &found);
        *before = found ? events_revision_before(&events->list[first]) : 0;
    }
    return status;
}

/* The window grows quickly where there is nothing, since a restore skips a billion revisions. */
static int find_until(struct client *c, const char *path, int64_t last, int64_t *before)
{
    int64_t oldest = 0, window = 16;
    size_t looked_at = 0;
    int status = endpoint_status(c, "compacted", &oldest);

    *before = 0;
    while (!status && !*before && last > oldest) {
        const int64_t first = last - window > oldest ? last - window : oldest;
        struct events events = {0};

        for (int64_t at = first; !status && at < last;)
            status = events_read_some(c, path, &at, last, &events);
        if (!status)
            status = search_backwards(c, path, &events, &looked_at, before);
        window *= events.n == 0 || window < WINDOW_MAX ? 2 : 1;
        last = first;
        events_free(&events);
    }
    return status;
}

int last_change_find(struct client *c, const char *path, int64_t *before)
{
    int64_t head = 0;
    const int status = revision_head(c, &head);

    *before = 0;
    return status ? status : find_until(c, path, head, before);
}

int last_change_check_no_undo(struct client *c, const char *path, int64_t before)
{
    struct side now = {.root = -1, .top = ""}, then = now;
    struct comparison k = {.c = c, .old = &now, .new = &then};
    int64_t earlier, head = 0;
    size_t leased = 0;
    int status = find_until(c, path, before, &earlier);

    if (status || !earlier)
        return status;
    status = revision_head(c, &head);
    if (!status)
        status = revision_open(c, head, path, REVISION_DEEP, &now);
    if (!status)
        status = revision_open(c, earlier, path, REVISION_DEEP, &then);
    if (!status)
        status = compare(&k, path, true);
    if (!status)
        status = spare_changes(&k, path, &now, NULL, &leased);
    if (!status && k.changes.n == 0)
        status =
            client_fail(c,
                        "the last change of \"%s\" has itself undone one: name revision %" PRId64
                        " to speed that up, or %" PRId64 " to take it back",
                        c->words[0], earlier, before);
    compare_fini(&k);
    side_close(&now);
    side_close(&then);
    return status;
}
