#include "fs/cmd/files/last_change.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/revision.h"
#include "fs/cmd/files/save.h"
#include "fs/cmd/files/spare.h"
#include "store/base/units.h"
#include "store/keys.h"

enum {
    CHANGES_MAX = 10000, /* that are looked at, and turn out to be none */
    FOREIGN_MAX = 1000,  /* revisions of other processes between two steps of a save */
    PAUSE_MAX_S = 60,    /* between two such steps */
    CHOICES_MAX = 8,
};

/* ---- The log, read backwards as far as it is needed ---- */

struct history {
    struct client *c;
    const char *path;
    struct events events; /* newest first */
    int64_t oldest;       /* the log has the revisions behind this one */
    struct events_cursor cursor;
};

static struct patch patch_of(struct client *c, const char *path)
{
    return (struct patch){.c = c, .path = path, .skips_swap_files = true};
}

/* Reads until there is an event with that index, or all behind the revision `floor` is read. */
static int read_back(struct history *h, size_t index, int64_t floor)
{
    const struct patch p = patch_of(h->c, h->path);
    struct events *all = &h->events;
    int status = 0;

    while (!status && index >= all->n && h->cursor.unread > floor) {
        struct events some = {0};

        status = events_read_back(h->c, h->path, floor, &h->cursor, &some);
        client_memory(ARRAY_RESERVE(all->list, all->cap, all->n + some.n + 1) ? NULL : h);
        for (size_t i = some.n; i-- > 0;) {
            if (patch_skips(&p, &some.list[i]))
                continue;
            all->list[all->n++] = some.list[i];
            some.list[i].line = NULL;
        }
        events_free(&some);
    }
    return status;
}

/* The same, but only for the time in which the step before `step` can lie. */
static int read_step_before(struct history *h, size_t index, const struct event *step)
{
    int64_t floor;

    if (index < h->events.n)
        return 0;
    floor = revision_at_time(h->c, step->time_ns - PAUSE_MAX_S * SECOND);
    if (floor < h->oldest || floor >= step->rev) /* the writer's clock may be wrong */
        floor = h->oldest;
    return read_back(h, index, floor);
}

/* ---- What counts as a change ---- */

int last_change_differs(struct patch *p, int64_t old_rev, int64_t new_rev, bool is_exact, bool *out)
{
    const size_t mark = client_mark(p->c);
    struct side after = {.root = -1, .top = ""}, before = after;
    struct comparison k = {
        .c = p->c, .old = &after, .new = &before, .owners = is_exact, .lost_xattrs = is_exact};
    size_t leased = 0;
    int status = patch_open(p, new_rev, &after);

    if (!status)
        status = patch_open(p, old_rev, &before);
    if (!status)
        status = patch_compare(p, &k);
    if (!status)
        status = spare_changes(&k, p->path, &after, NULL, &leased);
    *out = k.changes.n > 0;
    compare_fini(&k);
    side_close(&after);
    side_close(&before);
    patch_clear(p);
    client_release(p->c, mark);
    return status;
}

/* For the events from the index `first` up to `end`, taken together. */
static int is_change(struct history *h, size_t first, size_t end, bool *out)
{
    const struct event *list = h->events.list;
    struct patch p = patch_of(h->c, h->path);

    for (size_t i = first; i < end; i++)
        patch_touch(&p, &list[i]);
    return last_change_differs(&p, events_revision_before(&list[end - 1]), list[first].rev, true,
                               out);
}

/* ---- One save ---- */

struct extent { /* indexes of events */
    size_t first, end;
    size_t uncertain_end;  /* of what may belong to it too */
    bool is_mixed;         /* with a change by another process */
    const char *file;      /* that it has given a content; NULL: none */
    const char *temporary; /* that it has renamed to `file`; NULL: none */
};

/* Appends the revision at the index `at`. `foreign` has the indexes of those that others have made
 * in between. */
static int extend(struct history *h, struct extent *x, size_t at, const size_t *foreign, size_t n)
{
    int status = 0;

    for (size_t i = 0; !status && !x->is_mixed && i < n; i++)
        status =
            is_change(h, foreign[i], events_end_of_revision(&h->events, foreign[i]), &x->is_mixed);
    x->end = events_end_of_revision(&h->events, at);
    return status;
}

static bool is_long_before(const struct event *e, const struct event *step)
{
    return e->member == step->member && e->time_ns &&
           step->time_ns - e->time_ns > PAUSE_MAX_S * SECOND;
}

static int find_extent(struct history *h, size_t first, struct extent *x)
{
    struct event step = h->events.list[first];
    size_t foreign[FOREIGN_MAX], n = 0;
    struct save save;

    *x = (struct extent){.first = first, .end = events_end_of_revision(&h->events, first)};
    if (!save_begin(&save, &step))
        return 0;
    x->file = save.file;
    x->temporary = save.temporary;
    for (size_t at = x->end; n < FOREIGN_MAX; at = events_end_of_revision(&h->events, at)) {
        int status = read_step_before(h, at, &step);
        const struct event *e = &h->events.list[at];

        if (status || at == h->events.n)
            return status;
        if (is_long_before(e, &step))
            return 0;
        switch (save_judge(&save, e)) {
        case SAVE_STEP:
            step = *e;
            x->file = save.file;
            x->temporary = save.temporary;
            status = extend(h, x, at, foreign, n);
            if (status)
                return status;
            n = 0;
            break;
        case SAVE_UNCERTAIN:
            if (n == 0)
                x->uncertain_end = events_end_of_revision(&h->events, at);
            break;
        case SAVE_FOREIGN:
            foreign[n++] = at;
            break;
        case SAVE_PENDING:
            break;
        case SAVE_BEFORE:
            return 0;
        }
    }
    return 0;
}

static const char *name_choice(struct client *c, const struct event *e)
{
    return client_format(c, "%" PRId64 " (before %s \"%s\"%s%s)", events_revision_before(e),
                         e->what, e->path, *e->command ? " by " : "", e->command);
}

/* Names the revision before each run of one process, oldest first. */
static const char *list_choices(struct history *h, size_t first, size_t end)
{
    const char *text = "";
    size_t n = 0;

    for (size_t i = end; i-- > first && n < CHOICES_MAX;) {
        const struct event *e = &h->events.list[i];

        if (n > 0 && (e[1].rev == e->rev || (e[1].pid == e->pid && e[1].member == e->member)))
            continue;
        text = client_format(h->c, "%s%s%s", text, n++ ? ", " : "", name_choice(h->c, e));
    }
    return text;
}

/* `st` gets the mode 0 if the path is missing. */
static int stat_at(struct client *c, const char *path, int64_t rev, struct stat *st)
{
    struct side tree = {.root = -1, .top = ""};
    struct side_entry e;
    const int status = revision_open(c, rev, path, 0, &tree);
    int error;

    if (status)
        return status;
    error = side_stat(&tree, path, &e, st);
    side_close(&tree);
    if (error)
        *st = (struct stat){0};
    if (!error || error == ENOENT)
        return 0;
    return client_fail(c, "cannot look at \"%s\": %s", path, client_strerror(error));
}

static int64_t revision_before(const struct history *h, const struct extent *x)
{
    return events_revision_before(&h->events.list[x->end - 1]);
}

/* Extends a save over the recent writes of its temporary file by other processes, as in
 * `COMMAND >t && mv t f`. `st` comes with that file as it was before the save, and is kept so. */
static int extend_over_temporary(struct history *h, struct extent *x, struct stat *st)
{
    struct event step = h->events.list[x->end - 1];
    size_t foreign[FOREIGN_MAX], n = 0, at = x->end;
    int status = 0;

    for (int i = 0; !status && st->st_mode && i < FOREIGN_MAX; i++) {
        const struct event *e;

        status = read_step_before(h, at, &step);
        e = &h->events.list[at];
        if (status || at == h->events.n || is_long_before(e, &step))
            break;
        if (strcmp(e->path, x->temporary) != 0) {
            foreign[n++] = at;
        } else if (*e->cause || e->old_path ||
                   (e->has_writer && step.has_writer && e->member != step.member)) {
            break;
        } else {
            step = *e;
            status = extend(h, x, at, foreign, n);
            n = 0;
            if (!status)
                status = stat_at(h->c, x->temporary, revision_before(h, x), st);
        }
        at = events_end_of_revision(&h->events, at);
    }
    return status;
}

/* A file is temporary only if it was created just before its rename, and nothing else has changed
 * in between. Otherwise it may be a backup that is put back. */
static int add_temporary(struct history *h, struct extent *x, struct last_change *out)
{
    struct extent longer = *x;
    struct stat source = {0}, replaced = {0};
    int status;

    if (!x->temporary || !path_is_within(x->temporary, h->path) ||
        !path_is_within(x->file, h->path))
        return 0;
    status = stat_at(h->c, x->temporary, revision_before(h, x), &source);
    if (status || !source.st_mode || S_ISDIR(source.st_mode))
        return status;
    status = stat_at(h->c, x->file, revision_before(h, x), &replaced);
    if (!status)
        status = extend_over_temporary(h, &longer, &source);
    if (status || longer.end == x->end)
        return status;
    if (!source.st_mode && !longer.is_mixed && (replaced.st_mode || x->end == x->first + 1))
        *x = longer;
    else
        out->temporary = client_format(h->c, "%s", x->temporary);
    return 0;
}

/* Looks for what the same process has changed just before, as `patch` does with several files. */
static int check_writer(struct history *h, const struct extent *x, struct last_change *out)
{
    struct event step = h->events.list[x->first];
    bool has_more = false;
    size_t at = x->end;
    int status = 0;

    if (!save_has_same_writer(&step, &step)) /* it is a transaction, or its writer is hidden */
        return 0;
    for (int i = 0; !status && i < FOREIGN_MAX; i++, at = events_end_of_revision(&h->events, at)) {
        status = read_step_before(h, at, &step);
        if (status || at == h->events.n || is_long_before(&h->events.list[at], &step))
            break;
        if (!save_has_same_writer(&h->events.list[at], &step))
            continue;
        step = h->events.list[at];
        if (!has_more)
            status = is_change(h, at, events_end_of_revision(&h->events, at), &has_more);
    }
    if (has_more) {
        out->writer = client_format(h->c, "%s", step.command);
        out->before_writer = events_revision_before(&step);
    }
    return status;
}

/* Many programs remove or empty a file, or create it empty, before they write it. Both that state
 * and the one before it may be meant. Scripts empty files on purpose, so that counts as a change of
 * its own. After a removal, the user has to choose. */
static int check_beginning(struct history *h, const struct extent *x, struct last_change *out)
{
    enum { STEPS_MAX = 16 };
    const struct event *first = &h->events.list[x->end - 1];
    struct history own = {
        .c = h->c, .path = x->file, .oldest = h->oldest, .cursor.unread = out->before};
    struct event step = *first;
    int64_t before = out->before;
    bool was_removed = false;
    int status = 0;

    for (size_t i = 0, at = 0; i < STEPS_MAX; i++, at = events_end_of_revision(&own.events, at)) {
        struct stat st = {0};
        bool is_blank;

        status = stat_at(h->c, x->file, before, &st);
        is_blank = !st.st_mode || (S_ISREG(st.st_mode) && st.st_size == 0);
        if (!status && is_blank)
            status = read_step_before(&own, at, &step);
        if (status || !is_blank || at == own.events.n ||
            !save_has_same_writer(&own.events.list[at], first) ||
            is_long_before(&own.events.list[at], &step))
            break;
        step = own.events.list[at];
        before = events_revision_before(&step);
        was_removed = was_removed || step.old_path || !strcmp(step.what, "delete");
    }
    if (was_removed) {
        out->choices = client_format(h->c, "%s, %" PRId64 " (where \"%s\" is empty or missing)",
                                     name_choice(h->c, &step), out->before, x->file);
        out->before = before;
    } else if (before != out->before) {
        out->emptied = client_format(h->c, "%s", x->file);
        out->before_emptied = before;
    }
    events_free(&own.events);
    return status;
}

static int describe(struct history *h, const struct extent *x, struct last_change *out)
{
    bool is_uncertain = false;
    int status =
        x->uncertain_end > x->end ? is_change(h, x->end, x->uncertain_end, &is_uncertain) : 0;

    out->before = revision_before(h, x);
    if (x->is_mixed || is_uncertain)
        out->choices = list_choices(h, x->first, is_uncertain ? x->uncertain_end : x->end);
    else if (!status && x->file && path_is_within(x->file, h->path))
        status = check_beginning(h, x, out);
    return status || out->choices || out->emptied ? status : check_writer(h, x, out);
}

/* ---- A file that has stepped aside for one of etcd's locks ---- */

/* The other path of a rename to or from .value that the cluster has made for a key; else NULL. */
static const char *moved_file(const struct event *e, bool comes_back)
{
    const char *value = comes_back ? e->old_path : e->path;
    const char *slash = e->old_path ? strrchr(value, '/') : NULL;

    if (!slash || strcmp(slash + 1, STORE_KV_VALUE) != 0 || strcmp(e->cause, STORE_CAUSE_KEY) != 0)
        return NULL;
    return comes_back ? e->path : e->old_path;
}

/* The return of a file is one change with its step aside, and so mostly none. If something else
 * has changed in between, the user has to choose. */
static int add_step_aside(struct history *h, struct extent *x)
{
    const char *file = NULL;

    for (size_t i = x->first; !file && i < x->end; i++)
        file = moved_file(&h->events.list[i], true);
    for (size_t at = x->end; file && at < x->end + CHANGES_MAX; at++) {
        const int status = read_back(h, at, h->oldest);
        const char *moved;

        if (status || at == h->events.n)
            return status;
        moved = moved_file(&h->events.list[at], false);
        if (moved && !strcmp(moved, file)) {
            x->end = events_end_of_revision(&h->events, at);
            x->is_mixed = true;
            break;
        }
    }
    return 0;
}

/* ---- The minute before ---- */

static void add_name(struct client *c, struct earlier_changes *out, const char *name)
{
    out->names = out->names ? client_format(c, "%s, %s", out->names, name) : name;
}

/* It reads only the log, so that a rollback stays quick. */
static int list_earlier(struct history *h, const struct extent *x, struct earlier_changes *out)
{
    enum { NAMED_MAX = 8 };
    const struct event step = h->events.list[x->end - 1];
    size_t at = x->end;

    for (int n = 0;; n++, at = events_end_of_revision(&h->events, at)) {
        const int status = read_step_before(h, at, &step);
        const struct event *e = &h->events.list[at];

        if (status || at == h->events.n || step.time_ns - e->time_ns > PAUSE_MAX_S * SECOND)
            return status;
        if (n == NAMED_MAX) {
            const int64_t first = revision_at_time(h->c, step.time_ns - PAUSE_MAX_S * SECOND);

            add_name(h->c, out,
                     client_format(h->c, "any up to %" PRId64 " (see quorumfs log)", e->rev));
            out->before = MAX(MAX(h->oldest, 1), MIN(first, events_revision_before(e)));
            return 0;
        }
        add_name(h->c, out, last_change_name(h->c, e));
        out->before = events_revision_before(e);
    }
}

const char *last_change_name(struct client *c, const struct event *e)
{
    return client_format(c, "%" PRId64 " (%s \"%s\"%s%s)", e->rev, e->what, e->path,
                         *e->command ? " by " : "", e->command);
}

/* ---- The last one ---- */

static int search(struct history *h, struct last_change *out, struct earlier_changes *earlier)
{
    struct extent x = {0};

    for (int i = 0; i < CHANGES_MAX; i++) {
        int status = read_back(h, x.end, h->oldest);
        bool found = false;

        if (status || x.end == h->events.n)
            return status;
        out->temporary = NULL;
        status = find_extent(h, x.end, &x);
        if (!status)
            status = add_temporary(h, &x, out);
        if (!status)
            status = add_step_aside(h, &x);
        if (!status)
            status = is_change(h, x.first, x.end, &found);
        if (!status && found && earlier)
            status = list_earlier(h, &x, earlier);
        if (status || found)
            return status ? status : describe(h, &x, out);
    }
    return client_fail(h->c,
                       "the last %d changes of \"%s\" concern only files with a lease: name a "
                       "revision to go back to",
                       CHANGES_MAX, h->path);
}

static int find_until(struct client *c, const char *path, int64_t last, struct last_change *out,
                      struct earlier_changes *earlier)
{
    struct history h = {.c = c, .path = path, .cursor.unread = last};
    int status = endpoint_status(c, "compacted", &h.oldest);

    if (!status)
        status = search(&h, out, earlier);
    events_free(&h.events);
    return status;
}

int last_change_find(struct client *c, const char *path, struct last_change *out,
                     struct earlier_changes *earlier)
{
    int64_t head = 0;
    const int status = revision_head(c, &head);

    *out = (struct last_change){0};
    return status ? status : find_until(c, path, head, out, earlier);
}

static int is_back_at(struct client *c, const char *path, int64_t earlier, bool *out)
{
    struct patch p = patch_of(c, path);
    int64_t head = 0;
    bool is_new = false;
    int status = revision_head(c, &head);

    if (!status)
        status = patch_touch_between(&p, earlier, head);
    if (!status)
        status = last_change_differs(&p, earlier, head, false, &is_new);
    patch_clear(&p);
    *out = !status && !is_new;
    return status;
}

/* A mistake that was published again after its rollback looks the same. */
static int refuse_undo(struct client *c, int64_t earlier, int64_t before)
{
    return client_fail(c,
                       "the last change of \"%s\" was itself a rollback, or has repeated an undone "
                       "change: if the present content is wrong, name revision %" PRId64
                       " to undo it; if it is right, name revision %" PRId64
                       " to deliver it to the followers at once",
                       c->words[0], before, earlier);
}

static int check_not_back_at(struct client *c, const char *path, int64_t earlier, int64_t before)
{
    bool is_back = false;
    const int status = is_back_at(c, path, earlier, &is_back);

    return is_back ? refuse_undo(c, earlier, before) : status;
}

/* The path of `sample`, an event of the last change, is compared first, since that is quick. A
 * revision that the user cannot read must not stand in the way of a rollback. */
static bool has_gone_back_to(struct history *h, const struct event *sample, int64_t earlier)
{
    struct patch p = patch_of(h->c, h->path);
    bool differs = true, is_back = false;
    int status;

    patch_touch(&p, sample);
    status = last_change_differs(&p, earlier, sample->rev, false, &differs);
    if (!status && !differs)
        status = is_back_at(h->c, h->path, earlier, &is_back);
    if (status)
        buf_clear(h->c->why);
    return is_back;
}

static bool has_hurried(const struct events *events)
{
    for (size_t i = 0; i < events->n; i++)
        if (store_is_hurried(events->list[i].author.name[STORE_AUTHOR_MESSAGE]))
            return true;
    return false;
}

/* A rollback with REV may have undone many changes. After a --now, no follower delays them any
 * more, so only the log can tell. Users name a recent revision, or one before a whole command. */
static int check_no_hurried_undo(struct history *h, int64_t before)
{
    enum { RECENT = 16, TRIES_MAX = 32 };
    int status = read_back(h, SIZE_MAX, before);
    const size_t n_newer = h->events.n;
    size_t at = n_newer, end;

    if (status || !has_hurried(&h->events))
        return status;
    for (int i = 0, tries = 0; i < CHANGES_MAX && tries < TRIES_MAX; i++, at = end) {
        const struct event *list;
        int64_t earlier;

        status = read_back(h, at, h->oldest);
        if (status || at == h->events.n)
            return status;
        end = events_end_of_revision(&h->events, at);
        status = read_back(h, end, h->oldest);
        if (status)
            return status;
        list = h->events.list;
        if (i >= RECENT && end < h->events.n && save_has_same_writer(&list[end], &list[at]))
            continue;
        tries++;
        earlier = events_revision_before(&list[at]);
        if (earlier >= MAX(h->oldest, 1) && has_gone_back_to(h, &list[n_newer - 1], earlier))
            return refuse_undo(h->c, earlier, before);
    }
    return 0;
}

int last_change_check_no_undo(struct client *c, const char *path, int64_t before)
{
    struct history h = {.c = c, .path = path};
    struct last_change earlier = {0};
    int status = find_until(c, path, before, &earlier, NULL);

    if (!status && earlier.before)
        status = check_not_back_at(c, path, earlier.before, before);
    if (!status && earlier.emptied)
        status = check_not_back_at(c, path, earlier.before_emptied, before);
    if (!status)
        status = revision_head(c, &h.cursor.unread);
    if (!status)
        status = endpoint_status(c, "compacted", &h.oldest);
    if (!status)
        status = check_no_hurried_undo(&h, before);
    events_free(&h.events);
    return status;
}
