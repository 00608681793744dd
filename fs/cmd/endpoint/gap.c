#include "fs/cmd/endpoint/gap.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <xxhash.h>

#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/revision.h"
#include "store/base/clock.h"

/* ---- Closed directories ---- */

static bool is_closed(struct side *tree, const char *path)
{
    struct side_entry e;
    struct stat st;

    return side_stat(tree, path, &e, &st) == EACCES;
}

/* A file that was written with the same content has an event too. */
static bool differs(struct comparison *k, const struct change *x)
{
    struct side_entry old, new;
    struct stat was, is;
    bool is_same = false;

    if (x->kind != CHANGE_CHANGED || side_stat(k->old, x->path, &old, &was) ||
        side_stat(k->new, x->path, &new, &is))
        return true;
    if (was.st_mode != is.st_mode || was.st_uid != is.st_uid || was.st_gid != is.st_gid)
        return true;
    if (x->type == S_IFDIR)
        return false;
    if (was.st_ctim.tv_sec != is.st_ctim.tv_sec || was.st_ctim.tv_nsec != is.st_ctim.tv_nsec)
        return true;
    /* A rename of a directory may have brought another file of the same age. */
    return !side_content(&old, was.st_mode, &k->old_bytes) &&
           !side_has_content(&new, &is, &k->old_bytes, &is_same) && !is_same;
}

static int add_differences(struct subscription *s, struct side *before, struct side *after,
                           int64_t rev, struct events *out)
{
    struct comparison k = {
        .c = s->c, .old = before, .new = after, .names_only = true, .lenient = true};
    const int status = compare(&k, subscription_path(s), true);
    const struct change *list = k.changes.list;

    changes_prefetch(before, &k.changes);
    for (size_t i = k.changes.n; !status && i-- > 0;)
        if (list[i].kind == CHANGE_REMOVED)
            events_add_plain(out, rev, change_event_name(&list[i]), list[i].path);
    for (size_t i = 0; !status && i < k.changes.n; i++)
        if (list[i].kind != CHANGE_REMOVED && differs(&k, &list[i]))
            events_add_plain(out, rev, change_event_name(&list[i]), list[i].path);
    compare_fini(&k);
    return status;
}

/* `known` is the revision of the last event that the user has got. It stays if the path is still
 * closed, since another event follows when that ends. */
static int reveal(struct subscription *s, int64_t *known, int64_t rev, struct events *out)
{
    const char *path = subscription_path(s);
    struct side before = {.root = -1, .top = ""}, after = before, empty = SIDE_EMPTY;
    int64_t oldest = 0;
    int status = events_oldest(s->c, path, &oldest);

    if (!status)
        status =
            revision_open(s->c, *known > oldest ? *known : oldest, path, REVISION_DEEP, &before);
    if (!status)
        status = revision_open(s->c, rev, path, REVISION_DEEP, &after);
    if (!status && !is_closed(&after, path)) {
        const bool was_closed = is_closed(&before, path);

        if (was_closed && *known < oldest)
            client_warn("the history was compacted while you had no permission to read \"%s\", so "
                        "all names in it count as new, and removals are not reported",
                        path);
        status = add_differences(s, was_closed ? &empty : &before, &after, rev, out);
        *known = rev;
    }
    side_close(&before);
    side_close(&after);
    return status;
}

static bool has_event_above(const struct events *events, size_t first, size_t end, const char *path)
{
    for (size_t i = first; i < end; i++)
        if (events_is_above(&events->list[i], path))
            return true;
    return false;
}

int gap_reveal_changes(struct subscription *s, struct events *events)
{
    struct events all = {0};
    int64_t known = s->last_event;
    int status = 0;

    for (size_t first = 0, end; !status && first < events->n; first = end) {
        end = events_end_of_revision(events, first);
        if (has_event_above(events, first, end, subscription_path(s))) {
            status = reveal(s, &known, events->list[first].rev, &all);
            continue;
        }
        known = events->list[first].rev;
        for (size_t i = first; i < end; i++) {
            events_add(&all, &events->list[i]);
            events->list[i].line = NULL;
        }
    }
    events_free(events);
    *events = all;
    if (!status)
        s->last_event = known;
    return status;
}

/* ---- Compactions ---- */

/* Of all names at or below the path, with the revisions of their last changes. 0: they cannot be
 * listed. */
static uint64_t checksum_at(struct subscription *s, int64_t rev, size_t *n_names)
{
    const struct revision_scope scope = {subscription_path(s), REVISION_DEEP};
    struct revision_query query = {.rev = rev, .scopes = &scope, .n_scopes = 1};
    struct side tree = {.root = -1, .top = ""};
    uint64_t sum = 0;

    if (revision_open_some(s->c, &query, &tree))
        return 0;
    assert(tree.listing);
    *n_names = tree.listing->n;
    for (size_t i = 0; i < tree.listing->n; i++) {
        const char *path = tree.listing->list[i].path;
        const struct side_entry e = {.name = path, .listed = &tree.listing->list[i]};
        int64_t changed = 0;

        if (path_is_within(path, scope.path) && !side_mod_revision(&e, &changed))
            sum += XXH3_64bits_withSeed(path, strlen(path), (uint64_t)changed);
    }
    side_close(&tree);
    return sum | 1;
}

/* Listing a large path may take a hundredth of the time. */
void gap_update_checksum(struct subscription *s, bool has_changed)
{
    enum { FEW_NAMES = 1000, PAUSE_FACTOR = 100 };
    const int64_t began_ns = clock_boottime_ns();
    size_t n_names = SIZE_MAX;

    if (has_changed)
        s->checksum = 0;
    if (s->checksum || s->states || s->local || began_ns < s->next_checksum_ns)
        return;
    s->checksum = checksum_at(s, s->at, &n_names);
    buf_clear(s->c->why); /* the next read of the log meets any failure that matters */
    if (n_names > FEW_NAMES)
        s->next_checksum_ns = began_ns + PAUSE_FACTOR * (clock_boottime_ns() - began_ns);
}

bool gap_skip_compacted(struct subscription *s)
{
    int64_t oldest = s->at;
    uint64_t checksum = 0;
    size_t n_names;

    if (!s->checksum || s->c->outage)
        return false;
    while (!checksum) { /* another compaction may come in between */
        const int64_t tried = oldest;

        if (endpoint_status(s->c, "compacted", &oldest) || oldest <= tried)
            return false;
        checksum = checksum_at(s, oldest, &n_names);
    }
    if (checksum != s->checksum)
        return false;
    client_warn(
        "revisions %" PRId64 " to %" PRId64
        " were compacted before they were read; the watch goes on, since \"%s\" is unchanged",
        s->at + 1, oldest, *subscription_path(s) ? subscription_path(s) : ".");
    s->at = s->head = oldest;
    buf_clear(s->c->why);
    return true;
}
