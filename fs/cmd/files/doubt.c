#include "fs/cmd/files/doubt.h"

#include <inttypes.h>
#include <string.h>

#include "fs/cmd/endpoint/revision.h"
#include "fs/cmd/files/save.h"

enum {
    SAVES_MAX = 64,    /* that are looked at, and turn out to be no part of the command */
    STEPS_MAX = 65536, /* of one command; a rollback cannot undo so many anyway */
};

const char *doubt_name_choice(struct client *c, const struct event *e)
{
    return client_format(c, "%" PRId64 " (before %s \"%s\"%s%s)", events_revision_before(e),
                         e->what, e->path, *e->command ? " by " : "", e->command);
}

/* Moves *at on to the next revision that may be by the command of `step`. A transaction that has
 * written its name anew has made a state that somebody has meant. So has any rollback, across which
 * only one process goes on. */
static int find_step_before(struct history *h, const struct event *step, size_t *at, bool *found)
{
    struct patch rewritten = history_patch(h->c, h->path);
    bool is_rolled_back = false;
    int status = 0;

    *found = false;
    for (int i = 0; i < HISTORY_FOREIGN_MAX; i++) {
        const struct event *e;

        status = history_read_step_before(h, *at, step);
        e = &h->events.list[*at];
        if (status || *at == h->events.n || history_is_long_before(e, step))
            break;
        if (is_rolled_back ? save_has_same_writer(e, step) : save_may_share_command(e, step)) {
            *found = !patch_has_touched(&rewritten, e->path);
            break;
        }
        is_rolled_back = is_rolled_back || store_back_to(e->author.name[STORE_AUTHOR_MESSAGE]);
        for (const size_t end = events_end_of_revision(&h->events, *at); *at < end; ++*at)
            if (!strcmp(e->cause, "txn"))
                patch_touch(&rewritten, &h->events.list[*at]);
    }
    patch_clear(&rewritten);
    return status;
}

/* ---- Whether there is doubt ---- */

struct inquiry {
    struct history *h;
    const struct extent *last;
    struct patch own;    /* the names that the last save has changed */
    bool was_blank;      /* its file was missing or empty */
    bool has_met_own;    /* an earlier save has changed one of those names */
    bool has_met_others; /* or another name, be it without effect */
};

static bool has_file(const struct history *h, const struct extent *x)
{
    return x->file && path_is_within(x->file, h->path);
}

static bool is_blank(const struct stat *st)
{
    return !st->st_mode || (S_ISREG(st->st_mode) && !st->st_size);
}

static int begin_inquiry(struct inquiry *q)
{
    struct history *h = q->h;
    struct stat st;
    int status;

    /* Neither what is in a directory is among them, nor the old name of a rename. An earlier
     * program may have emptied the one, or prepared the other. */
    for (size_t i = q->last->first; i < q->last->end; i++)
        patch_touch(&q->own,
                    &(struct event){.what = "attrib", .path = h->events.list[i].path, .cause = ""});
    if (!has_file(h, q->last))
        return 0;
    status = history_stat(h, q->last->file, history_revision_before(h, q->last), &st);
    q->was_blank = !status && is_blank(&st);
    return status;
}

/* False: it is no file there, or this user may not read it. */
static bool read_file(struct client *c, const char *path, int64_t rev, struct buf *out)
{
    struct side tree = {.root = -1, .top = ""};
    struct side_entry e;
    struct stat st;
    const bool is_read = !revision_open(c, rev, path, 0, &tree) &&
                         !side_stat(&tree, path, &e, &st) && S_ISREG(st.st_mode) &&
                         !side_content(&e, st.st_mode, out);

    side_close(&tree);
    buf_clear(c->why);
    return is_read;
}

/* What cannot be read may have been appended to. */
static bool may_be_append(struct history *h, const struct extent *x)
{
    const struct event *e = &h->events.list[x->first];
    struct buf was = {0}, is = {0};
    bool may = x->end == x->first + 1 && !strcmp(e->what, "put");

    if (may && read_file(h->c, e->path, history_revision_before(h, x), &was) &&
        read_file(h->c, e->path, e->rev, &is))
        may = was.len < is.len && (!was.len || !memcmp(was.data, is.data, was.len));
    buf_fini(&was);
    buf_fini(&is);
    return may;
}

/* Sets q->was_blank if the last save has filled a name that the save `x` has left missing or empty.
 */
static int find_blank(struct inquiry *q, const struct extent *x)
{
    enum { NAMES_MAX = 16 };
    struct history *h = q->h;
    int status = 0, n = 0;

    for (size_t i = x->first; !status && !q->was_blank && i < x->end && n < NAMES_MAX; i++) {
        const struct event *e = &h->events.list[i];
        const char *name = e->old_path ? e->old_path : e->path;
        struct stat st;

        if (!strcmp(e->what, "attrib") || !patch_has_touched(&q->own, name))
            continue;
        n++;
        status = history_stat(h, name, history_revision_before(h, q->last), &st);
        if (status || !is_blank(&st))
            continue;
        status = history_stat(h, name, h->events.list[q->last->first].rev, &st);
        q->was_blank = !status && !is_blank(&st);
    }
    return status;
}

/* Whether the last save only completes what the save `x` has done to the same names. A file may be
 * committed before it is closed: by fsync, under a lock, or while it is appended to. */
static bool is_completed(const struct inquiry *q, const struct extent *x)
{
    struct history *h = q->h;
    const struct event *e = &h->events.list[x->first];
    const bool is_same_file = q->last->file && !strcmp(e->path, q->last->file);

    if (q->was_blank)
        return true;
    if (q->has_met_own)
        return false;
    if (is_same_file && save_goes_on(e))
        return true;
    if (!save_has_same_writer(e, &h->events.list[q->last->first]))
        return false;
    return !q->last->file || (is_same_file && may_be_append(h, q->last) &&
                              (!save_is_by_shell(e) || may_be_append(h, x)));
}

/* The path that is rolled back has to stay. So has the directory of a file that was saved twice. */
static bool makes_room(const struct inquiry *q, const struct event *e)
{
    return !strcmp(e->what, "mkdir") &&
           (path_is_within(q->h->path, e->path) ||
            (q->has_met_own && path_is_within(q->h->events.list[q->last->first].path, e->path)));
}

static void sort_name(struct inquiry *q, struct event e, const char *name, bool counts_own,
                      struct patch *counted)
{
    const bool is_own = patch_has_touched(&q->own, name);

    if (makes_room(q, &e) || save_is_for_announcement(&e))
        return;
    e.path = name;
    e.old_path = NULL;
    if (!is_own || counts_own)
        patch_touch(counted, &e);
    q->has_met_own = q->has_met_own || is_own;
}

/* `is_idle`: the save has touched other names, but has changed nothing that counts. */
static int judge_save(struct inquiry *q, const struct extent *x, bool *is_part, bool *is_idle)
{
    struct history *h = q->h;
    int status = q->has_met_own ? 0 : find_blank(q, x);
    const bool counts_own = !status && is_completed(q, x);
    struct patch counted = history_patch(h->c, h->path);

    if (status)
        return status;
    for (size_t i = x->first; i < x->end; i++) {
        const struct event *e = &h->events.list[i];

        if (!x->temporary || strcmp(e->path, x->temporary) != 0) /* it has come and gone */
            sort_name(q, *e, e->path, counts_own, &counted);
        if (e->old_path && x->end == x->first + 1)
            sort_name(q, *e, e->old_path, counts_own, &counted);
    }
    if (!counted.touched)
        return 0;
    q->has_met_others = true;
    status = history_may_differ(&counted, history_revision_before(h, x),
                                h->events.list[x->first].rev, is_part);
    *is_idle = !*is_part;
    return status;
}

/* `end` gets the index behind the newest save that the last one leaves in doubt; 0: there is none.
 */
static int find_part(struct inquiry *q, size_t *end)
{
    struct history *h = q->h;
    struct event step = h->events.list[q->last->end - 1];
    size_t at = q->last->end;

    for (int i = 0; i < SAVES_MAX; i++) {
        bool found, is_part = false, is_idle = false;
        struct extent x;
        int status = find_step_before(h, &step, &at, &found);

        if (!status && found && i == 0)
            status = begin_inquiry(q);
        if (!status && found)
            status = history_find_save(h, at, &x);
        if (status || !found)
            return status;
        status = judge_save(q, &x, &is_part, &is_idle);
        *end = is_part ? x.end : 0;
        if (status || is_part)
            return status;
        if (!is_idle || save_has_same_writer(&h->events.list[at], &step))
            step = h->events.list[x.end - 1];
        at = x.end;
    }
    *end = q->has_met_others ? at : 0;
    return 0;
}

/* ---- What may be meant ---- */

enum { BY_ANY, BY_PROGRAM, BY_PROCESS, BY_SAVE, CHOICES };

/* Each index is that of the first event of a run of revisions, which ends with the last save. */
static int find_beginnings(struct history *h, const struct extent *last, size_t end,
                           size_t first[CHOICES])
{
    const struct event newest = h->events.list[last->end - 1];
    bool found = true, is_same_program = true;
    int status = 0;

    for (int i = 0; i < CHOICES; i++)
        first[i] = last->end - 1;
    for (size_t i = 0, at = last->end; i < STEPS_MAX; i++) {
        const struct event step = h->events.list[first[BY_ANY]], *e;

        status = find_step_before(h, &step, &at, &found);
        if (status || !found)
            break;
        at = events_end_of_revision(&h->events, at);
        e = &h->events.list[at - 1];
        if (!strcmp(e->what, "mkdir") && path_is_within(h->path, e->path))
            break;
        is_same_program = is_same_program && !strcmp(e->command, newest.command);
        first[BY_ANY] = at - 1;
        if (is_same_program)
            first[BY_PROGRAM] = at - 1;
        if (is_same_program && save_has_same_writer(e, &newest))
            first[BY_PROCESS] = at - 1;
    }
    if (first[BY_ANY] < end - 1)
        first[BY_ANY] = end - 1;
    return status;
}

static int list_choices(struct history *h, const struct extent *last, size_t end, struct doubt *out)
{
    size_t first[CHOICES];
    const int status = find_beginnings(h, last, end, first);
    const struct event *oldest = &h->events.list[first[BY_ANY]];

    if (status)
        return status;
    out->before = events_revision_before(oldest);
    out->choices = doubt_name_choice(h->c, oldest);
    if (first[BY_ANY] == h->events.n - 1 && history_may_lack_step(h, oldest))
        out->choices =
            client_format(h->c, "%s, before which the history is compacted", out->choices);
    for (int i = BY_ANY + 1; i < CHOICES; i++)
        if (first[i] != first[i - 1])
            out->choices = client_format(h->c, "%s, %s", out->choices,
                                         doubt_name_choice(h->c, &h->events.list[first[i]]));
    return 0;
}

int doubt_find(struct history *h, const struct extent *last, struct doubt *out)
{
    struct inquiry q = {.h = h, .last = last, .own = history_patch(h->c, h->path)};
    const struct event *step = &h->events.list[last->end - 1];
    size_t end = 0;
    const bool was_lenient = h->is_lenient;
    int status;

    *out = (struct doubt){0};
    h->is_lenient = true; /* an earlier save need not be readable */
    status = save_may_share_command(step, step) ? find_part(&q, &end) : 0;
    h->is_lenient = was_lenient;
    patch_clear(&q.own);
    return status || !end ? status : list_choices(h, last, end, out);
}
