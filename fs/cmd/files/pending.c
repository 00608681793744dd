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
#include "fs/cmd/files/save.h"
#include "store/base/clock.h"
#include "store/base/units.h"

enum { CHOICES_MAX = 16, DELAYS_MAX = 16 };

/* The changes of a path that a follower has not taken yet. */
struct backlog {
    struct patch touched;
    const char *except; /* a path below it that does not count; may be NULL */
    int64_t after, last;
    int64_t newest;        /* of the revisions that were added */
    int64_t member, pid;   /* of its writer */
    const char *compacted; /* NULL, or a name whose change the log no longer has */
    bool may_hide_removal; /* in that part of the log */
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

/* ---- What the log no longer has ---- */

static bool counts(const struct backlog *b, const char *path, const struct side_entry *e)
{
    bool is_leased = false;

    return !(b->except && path_is_within(path, b->except)) && !save_is_swap_file(path) &&
           (side_has_lease(e, &is_leased) || !is_leased);
}

/* A symbolic link on a mount tells no revision. It counts if it is newer than all other names. */
static const char *find_newer(struct backlog *b, struct comparison *k, int64_t runs)
{
    int64_t link_ns = 0, others_ns = 0;
    const char *link = NULL;

    for (const struct change *x = k->changes.list; x < k->changes.list + k->changes.n; x++) {
        struct side_entry e;
        struct stat st;
        int64_t rev = 0, ns;

        if (side_stat(k->new, x->path, &e, &st))
            continue;
        ns = st.st_ctim.tv_sec * SECOND + st.st_ctim.tv_nsec;
        if (side_mod_revision(&e, &rev) && S_ISLNK(st.st_mode)) {
            link = ns > link_ns && counts(b, x->path, &e) ? x->path : link;
            link_ns = link == x->path ? ns : link_ns;
        } else if (rev <= runs) {
            others_ns = MAX(others_ns, ns);
        } else if (counts(b, x->path, &e)) {
            return x->path;
        }
    }
    return link_ns > others_ns ? link : NULL;
}

/* The oldest revision still tells when each of its names was last changed. A removal leaves no
 * trace. */
static int find_compacted(struct backlog *b, int64_t runs)
{
    struct client *c = b->touched.c;
    struct side empty = SIDE_EMPTY, tree = {.root = -1, .top = ""};
    struct comparison k = {
        .c = c, .old = &empty, .new = &tree, .names_only = true, .lenient = true};
    const char *path = NULL;
    int status = revision_open(c, b->after, b->touched.path, REVISION_DEEP, &tree);

    if (!status)
        status = compare(&k, b->touched.path, true);
    if (!status)
        path = find_newer(b, &k, runs);
    b->compacted = path ? client_format(c, "%s", path) : NULL;
    b->may_hide_removal = true;
    compare_fini(&k);
    side_close(&tree);
    return status;
}

/* ---- One follower ---- */

static bool is_pending(const struct backlog *b)
{
    return b->n_choices || b->compacted;
}

static int fill_backlog(const struct pending_query *q, int64_t runs, struct backlog *b)
{
    int status;

    b->after = MAX(runs, q->oldest);
    status = read_backlog(q, b);
    if (!status && runs < q->oldest && b->after == q->oldest)
        status = find_compacted(b, runs);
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
    *b = (struct backlog){.touched = common, .last = q->target};
    status = fill_backlog(q, runs, b);
    if (status || is_pending(b) || is_inside)
        return status;
    common.path = path;
    *b = (struct backlog){.touched = common, .except = q->path, .last = q->head};
    return fill_backlog(q, runs, b);
}

/* The time of the first change behind a revision; 0: the log shows none. */
static int64_t first_change_ns(const struct pending_query *q, const char *path, int64_t after)
{
    struct events events = {0};
    int64_t ns;

    while (events.n == 0 && after < q->head)
        if (events_read_some(q->c, path, &after, q->head, &events))
            break;
    ns = events.n ? events.list[0].time_ns : 0;
    events_free(&events);
    return ns;
}

/* The newest revision after which the follower's path was quiet for its delay, or 0. Each change
 * starts the delay anew, so an older one may still wait. */
static int64_t last_due(const struct pending_query *q, const struct follower_report *f)
{
    int64_t until_ns = clock_realtime_ns();

    for (int i = 0; i < DELAYS_MAX && f->delay_s < until_ns / SECOND; i++) {
        const int64_t rev = revision_at_time(q->c, until_ns - f->delay_s * SECOND);
        const int64_t next_ns = rev > f->runs ? first_change_ns(q, f->path, rev) : 0;

        if (!next_ns || next_ns >= until_ns)
            return rev;
        until_ns = next_ns;
    }
    return 0;
}

/* A revision that --now cannot hasten for the follower. One that is not running takes what was due
 * at its next start. */
static int64_t revision_of(const struct pending_query *q, const struct follower_report *f)
{
    const int64_t due = f->life != FOLLOWER_RUNNING || f->runs < q->oldest ? last_due(q, f) : 0;

    return MAX(f->runs, due);
}

/* ---- All followers ---- */

static int by_state(const void *a, const void *b)
{
    const struct follower_report *x = a, *y = b;
    const int order = strcmp(x->path, y->path);

    if (x->runs != y->runs)
        return x->runs < y->runs ? -1 : 1;
    if (x->delay_s != y->delay_s)
        return x->delay_s < y->delay_s ? -1 : 1;
    if (x->life != y->life)
        return x->life < y->life ? -1 : 1;
    return order ? order : strcmp(x->links, y->links);
}

/* A follower without a delay, or without a first copy, takes each change at once anyway. */
static int collect_delayed(const struct pending_query *q, struct follower_reports *out)
{
    struct rollout rollout = {0};
    size_t n = 0;
    int status = rollout_begin(q->c, q->path, NULL, &rollout);

    *out = rollout.known;
    if (status) /* only root on a member, and a token, may know their names */
        status = reports_collect_delays(q->c, q->path, out);
    for (size_t i = 0; i < out->n; i++) {
        struct follower_report f = out->list[i];

        out->n_away += f.silence == SILENCE_OVERFLOW;
        if (f.age_s == ROLLOUT_SETTLED_AGE || !f.runs || !f.delay_s)
            continue;
        if (f.life == FOLLOWER_RUNNING && f.state == FOLLOWER_RUNS)
            f.runs = MAX(f.runs, f.seen);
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

    if (b->compacted)
        client_warn("an older change of \"%s\" is compacted, and cannot be undone; to undo the "
                    "last change, and keep the delay: %s",
                    b->compacted, endpoint_how_to_undo(c, q->path, q->target));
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
    if (is_pending(&b))
        return refuse(q, &b, "a follower of unknown state may not have");
    client_warn(
        "cannot ask all followers: if one still delays an older change, --now delivers that too");
    return 0;
}

int pending_check(const struct pending_query *q)
{
    struct follower_reports reports = {0};
    bool is_known = !collect_delayed(q, &reports) && reports.n_away == 0;
    bool may_hide_removal = false;

    buf_clear(q->c->why);
    for (size_t i = 0; i < reports.n; i++) {
        const struct follower_report *f = &reports.list[i];
        char *links = client_format(q->c, "%s", f->links);
        int64_t runs;

        if (i > 0 && !by_state(f - 1, f))
            continue;
        runs = revision_of(q, f);
        for (const char *path = f->path; links; path = strsep(&links, "\n")) {
            struct backlog b = {0};

            if (find_backlog(q, path, runs, &b))
                is_known = false;
            else if (is_pending(&b))
                return refuse(q, &b,
                              *f->name ? client_format(q->c, "the follower %s has not", f->name)
                                       : "a delayed follower has not");
            may_hide_removal = may_hide_removal || b.may_hide_removal;
            buf_clear(q->c->why);
        }
    }
    if (may_hide_removal)
        client_warn("the history begins at revision %" PRId64
                    ": if a follower still delays a removal from before, --now delivers that too",
                    q->oldest);
    return is_known ? 0 : check_unknown(q);
}
