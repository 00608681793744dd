#include "fs/cmd/files/pending.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/revision.h"
#include "fs/cmd/files/last_change.h"
#include "fs/cmd/files/rollout.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { CHOICES_MAX = 16 };

/* The changes of a path that a follower has not taken yet. */
struct backlog {
    struct patch touched;
    const char *except; /* a path below it that does not count; may be NULL */
    int64_t after, last;
    int64_t newest;      /* of the revisions that were added */
    int64_t member, pid; /* of its writer */
    size_t n_choices;
    struct choice {
        const char *name;
        int64_t before;
        int64_t last; /* of the further revisions by the same process; 0: none */
    } oldest[CHOICES_MAX];
};

/* A run of revisions by one process is one choice, because in the middle of an editor's save the
 * file may be missing. */
static void add_revision(struct backlog *b, const struct event *e)
{
    const bool continues = b->n_choices && e->pid > 0 && e->pid == b->pid && e->member == b->member;
    struct choice *choice;

    b->newest = e->rev;
    b->member = e->member;
    b->pid = e->pid;
    if (!continues)
        b->n_choices++;
    if (b->n_choices > CHOICES_MAX)
        return;
    choice = &b->oldest[b->n_choices - 1];
    if (continues)
        choice->last = e->rev;
    else
        *choice = (struct choice){.name = last_change_name(b->touched.c, e),
                                  .before = events_revision_before(e)};
}

static void add_path(struct backlog *b, const struct event *e, const char *path)
{
    struct event one = *e;

    one.path = path;
    one.old_path = NULL;
    if (!path || (b->except && path_is_within(path, b->except)) || patch_skips(&b->touched, &one))
        return;
    patch_touch(&b->touched, &one);
    if (e->rev != b->newest)
        add_revision(b, e);
}

/* What came before an earlier --now is on its way already, whatever the last report says. */
static void add_event(struct backlog *b, const struct event *e)
{
    if (store_is_hurried(e->author.name[STORE_AUTHOR_MESSAGE])) {
        patch_clear(&b->touched);
        b->after = e->rev;
        b->n_choices = 0;
    } else if (e->rev <= b->last) {
        add_path(b, e, e->path);
        add_path(b, e, e->old_path);
    }
}

/* Changes that cancel each other leave the backlog empty. */
static int read_backlog(const struct pending_query *q, struct backlog *b)
{
    bool differs = false;
    int status = 0;

    for (int64_t at = b->after; !status && b->after < b->last && at < q->head;) {
        struct events events = {0};

        status = events_read_some(q->c, b->touched.path, &at, q->head, &events);
        for (size_t i = 0; i < events.n; i++)
            add_event(b, &events.list[i]);
        events_free(&events);
    }
    if (!status && b->touched.touched)
        status = last_change_differs(&b->touched, b->after, b->last, true, &differs);
    patch_clear(&b->touched);
    if (!differs)
        b->n_choices = 0;
    return status;
}

/* `path` is one that the follower reads. It gets what is within the rollback's path as of the
 * target, and the rest as it is now. */
static int find_backlog(const struct pending_query *q, const char *path, int64_t runs,
                        struct backlog *b)
{
    const bool is_inside = path_is_within(path, q->path);
    struct patch common = {.c = q->c, .path = is_inside ? path : q->path, .skips_swap_files = true};
    bool is_reached;
    int status;

    if (!is_inside && !path_is_within(q->path, path))
        return 0;
    status = patch_touch_between(&common, q->target, q->head);
    is_reached = common.touched != NULL;
    patch_clear(&common);
    if (status || !is_reached)
        return status;
    *b = (struct backlog){.touched = common, .after = runs, .last = q->target};
    status = read_backlog(q, b);
    if (status || b->n_choices || is_inside)
        return status;
    common.path = path;
    *b = (struct backlog){.touched = common, .except = q->path, .after = runs, .last = q->head};
    return read_backlog(q, b);
}

/* A revision whose files the follower has, or 0. One that is not running takes at its next start
 * what is older than its delay. */
static int64_t revision_of(struct client *c, const struct follower_report *f)
{
    const int64_t now_s = clock_realtime_ns() / SECOND;

    if (f->life != FOLLOWER_RUNNING)
        return f->delay_s < now_s ? revision_at_time(c, (now_s - f->delay_s) * SECOND) : 0;
    return f->state == FOLLOWER_RUNS ? f->seen : 0;
}

/* A member does not remember the delay of an absent follower with a token. */
static bool has_unknown_delay(const struct follower_report *f)
{
    return !f->machine && (f->life == FOLLOWER_LOST || f->life == FOLLOWER_DEPARTED);
}

static int by_state(const void *a, const void *b)
{
    const struct follower_report *x = a, *y = b;
    const int order = strcmp(x->path, y->path);

    if (x->runs != y->runs)
        return x->runs < y->runs ? -1 : 1;
    return order ? order : strcmp(x->links, y->links);
}

/* A follower without a delay, or without a first copy, takes each change at once anyway. */
static int collect_delayed(const struct pending_query *q, struct follower_reports *out)
{
    struct rollout rollout = {0};
    int64_t oldest = 0;
    size_t n = 0;
    int status = endpoint_status(q->c, "compacted", &oldest);

    if (!status)
        status = rollout_begin(q->c, q->path, NULL, &rollout);
    *out = rollout.known;
    for (size_t i = 0; i < out->n; i++) {
        struct follower_report f = out->list[i];
        int64_t rev;

        out->n_away += f.silence == SILENCE_OVERFLOW;
        if (f.age_s == ROLLOUT_SETTLED_AGE || !f.runs || (!f.delay_s && !has_unknown_delay(&f)))
            continue;
        rev = f.delay_s ? revision_of(q->c, &f) : q->assumed;
        f.runs = MAX(f.runs, MAX(rev, oldest));
        out->list[n++] = f;
    }
    out->n = n;
    if (n > 1)
        qsort(out->list, n, sizeof *out->list, by_state);
    return status;
}

static int refuse(const struct pending_query *q, const struct backlog *b, const char *who_lacks)
{
    struct client *c = q->c;

    for (size_t i = 0; i < b->n_choices && i < CHOICES_MAX; i++) {
        const struct choice *x = &b->oldest[i];
        const char *rest = x->last ? client_format(c, " up to %" PRId64, x->last) : "";

        client_warn("to undo revision %s%s too: %s --now", x->name, rest,
                    endpoint_how_to_undo(c, b->except ? b->touched.path : q->path,
                                         x->before < q->target ? x->before : q->target));
    }
    if (b->n_choices > CHOICES_MAX)
        client_warn("quorumfs log shows %zu more", b->n_choices - CHOICES_MAX);
    client_warn("to undo only the last change, and deliver the others: %s --now",
                endpoint_how_to_undo(c, q->path, q->target));
    return client_fail(c,
                       "nothing was changed: --now would also deliver changes that %s taken yet, "
                       "so choose one of the commands above",
                       who_lacks);
}

static int check_unknown(const struct pending_query *q)
{
    struct backlog b = {0};
    const int status = find_backlog(q, q->path, q->assumed, &b);

    if (status)
        return status;
    if (b.n_choices)
        return refuse(q, &b, "a follower of unknown state may not have");
    client_warn(
        "cannot ask all followers: if one still delays an older change, --now delivers that too");
    return 0;
}

int pending_check(const struct pending_query *q)
{
    struct follower_reports reports = {0};
    bool is_known = !collect_delayed(q, &reports) && reports.n_away == 0;

    buf_clear(q->c->why);
    for (size_t i = 0; i < reports.n; i++) {
        const struct follower_report *f = &reports.list[i];
        char *links = client_format(q->c, "%s", f->links);

        if (i > 0 && !by_state(f - 1, f))
            continue;
        for (const char *path = f->path; links; path = strsep(&links, "\n")) {
            struct backlog b = {0};

            if (find_backlog(q, path, f->runs, &b))
                is_known = false;
            else if (b.n_choices)
                return refuse(q, &b, client_format(q->c, "the follower %s has not", f->name));
            buf_clear(q->c->why);
        }
    }
    return is_known ? 0 : check_unknown(q);
}
