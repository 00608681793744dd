/* `quorumfs rollout`, and the waiting of `publish --wait`. A report says up to which revision its
 * follower has read the log. So it is about the newest state of a path only if the path has not
 * changed since then. */
#include "fs/cmd/client/rollout.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/client/events.h"
#include "fs/cmd/client/place.h"
#include "fs/cmd/client/revision.h"
#include "fs/cmd/client/show.h"
#include "store/base/clock.h"

enum { SILENT_AFTER_S = 60, ASK_AGAIN_MS = 200 };

static int by_path_and_follower(const void *a, const void *b)
{
    const struct follower_report *x = a, *y = b;
    const int order = strcmp(x->path, y->path);

    if (order)
        return order;
    if (x->machine != y->machine)
        return x->machine < y->machine ? -1 : 1;
    return x->uid != y->uid ? (x->uid < y->uid ? -1 : 1) : strcmp(x->name, y->name);
}

int rollout_begin(struct client *c, const char *path, struct rollout *r)
{
    int status;

    *r = (struct rollout){.c = c, .path = path};
    status = reports_collect(c, path, &r->known);
    if (!status)
        qsort(r->known.list, r->known.n, sizeof *r->known.list, by_path_and_follower);
    return status;
}

/* The last change of a path behind `after`, up to `last`; 0: there is none. If the log cannot tell,
 * `last` may be one. */
static int64_t last_change(struct client *c, const char *path, int64_t after, int64_t last)
{
    int64_t rev = 0;

    while (after < last) {
        struct events events = {0};

        if (events_read_some(c, path, &after, last, &events)) {
            buf_clear(c->why);
            after = rev = last;
        } else if (events.n > 0) {
            rev = events.list[events.n - 1].rev;
        }
        events_free(&events);
    }
    return rev;
}

/* Makes the state of a report the state of the change `rev`, and counts it. */
static void judge(struct rollout *r, struct follower_report *f, int64_t rev)
{
    if (f->seen < rev) {
        f->state = f->delay_s ? FOLLOWER_DUE : FOLLOWER_BUSY;
        f->due_in_s = f->delay_s + f->age_s;
        f->why = "";
    }
    if (f->age_s > SILENT_AFTER_S && (f->state != FOLLOWER_BUSY || f->seen < rev))
        f->state = FOLLOWER_SILENT;
    f->due_in_s = f->state == FOLLOWER_DUE && f->due_in_s > f->age_s ? f->due_in_s - f->age_s : 0;
    r->due_in_s = f->due_in_s > r->due_in_s ? f->due_in_s : r->due_in_s;
    r->n[f->state]++;
}

/* Judges all by the tree at `head`. `only_changed`: leaves out whose path `head` has not changed.
 */
static void judge_all(struct rollout *r, int64_t head, bool only_changed)
{
    struct follower_report *all = r->known.list;
    size_t kept = 0;

    memset(r->n, 0, sizeof r->n);
    r->due_in_s = r->rev = 0;
    for (size_t i = 0, end; i < r->known.n; i = end) {
        int64_t seen = head, newest = head, rev;

        for (end = i; end < r->known.n && !strcmp(all[end].path, all[i].path); end++)
            seen = all[end].seen < seen ? all[end].seen : seen;
        rev = last_change(r->c, all[i].path, only_changed ? head - 1 : seen, head);
        for (size_t j = i; j < end && (rev || !only_changed); j++) {
            newest = all[j].newest < newest ? all[j].newest : newest;
            judge(r, &all[j], rev);
            all[kept++] = all[j];
        }
        rev = rev ? rev : newest;
        r->rev = rev > r->rev ? rev : r->rev;
    }
    r->known.n = kept;
    r->rev = r->rev && !only_changed ? r->rev : head;
}

/* ---- Printing ---- */

static const char *span(struct client *c, int64_t s)
{
    if (s < 120)
        return client_format(c, "%" PRId64 " s", s);
    return s < 7200 ? client_format(c, "%" PRId64 " min", (s + 30) / 60)
                    : client_format(c, "%" PRId64 " h", (s + 1800) / 3600);
}

static const struct follower_report *first_in(const struct rollout *r, enum follower_state state)
{
    for (size_t i = 0; i < r->known.n; i++)
        if (r->known.list[i].state == state)
            return &r->known.list[i];
    return NULL;
}

static void print_counts(const struct rollout *r)
{
    const size_t *n = r->n;

    printf("revision %" PRId64 ": ", r->rev);
    if (r->known.n == 0)
        printf("nobody follows it");
    else
        printf("%zu run%s it", n[FOLLOWER_RUNS], n[FOLLOWER_RUNS] == 1 ? "s" : "");
    if (n[FOLLOWER_BUSY])
        printf(", %zu %s taking it", n[FOLLOWER_BUSY], n[FOLLOWER_BUSY] == 1 ? "is" : "are");
    if (n[FOLLOWER_DUE])
        printf(", %zu %s due in %s", n[FOLLOWER_DUE], n[FOLLOWER_DUE] == 1 ? "is" : "are",
               span(r->c, r->due_in_s));
    if (n[FOLLOWER_SILENT])
        printf(", %zu did not answer", n[FOLLOWER_SILENT]);
    if (n[FOLLOWER_REFUSED])
        printf(", %zu refused", n[FOLLOWER_REFUSED]);
    if (r->known.n_away)
        printf(" (%zu machine%s away)", r->known.n_away, r->known.n_away == 1 ? " is" : "s are");
}

static void print_failure(struct client *c, const char *before, const struct follower_report *f)
{
    char *text = client_format(c, "%s%s: %s", before, f->host,
                               f->state == FOLLOWER_SILENT ? "no answer" : f->why);

    for (char *p = text; (p = strchr(p, '\n'));)
        *p = ' ';
    show_line(text, strlen(text));
}

void rollout_print(const struct rollout *r)
{
    const struct follower_report *failed = first_in(r, FOLLOWER_REFUSED);

    print_counts(r);
    failed = failed ? failed : first_in(r, FOLLOWER_SILENT);
    if (failed)
        print_failure(r->c, ". ", failed);
    putchar('\n');
}

struct json_object *rollout_json(const struct rollout *r)
{
    struct json_object *all = show_json_object(), *list = show_json_array();

    show_json_number(all, "revision", r->rev);
    for (enum follower_state state = FOLLOWER_RUNS; state < FOLLOWER_STATES; state++)
        show_json_number(all, reports_state_name(state), (int64_t)r->n[state]);
    show_json_number(all, "machines_away", (int64_t)r->known.n_away);
    for (size_t i = 0; i < r->known.n; i++) {
        const struct follower_report *f = &r->known.list[i];
        struct json_object *one = show_json_object();

        show_json_number(one, "id", f->machine);
        show_json_text(one, "host", f->host);
        show_json_number(one, "uid", f->uid);
        show_json_text(one, "name", f->name);
        show_json_text(one, "path", *f->path ? f->path : ".");
        show_json_text(one, "state", reports_state_name(f->state));
        show_json_number(one, "copy_revision", f->runs);
        show_json_number(one, "due_in_seconds", f->due_in_s);
        show_json_text(one, "why", f->why);
        show_json_append(list, one);
    }
    show_json_set(all, "followers", list);
    return all;
}

int client_rollout(struct client *c)
{
    struct rollout r;
    const char *path = "";
    int64_t head = 0;
    int status = place_find_path(c, c->words[0], true, &path);

    if (!status)
        status = revision_head(c, &head);
    if (!status)
        status = rollout_begin(c, path, &r);
    if (!status && r.known.n == 0)
        status = revision_knows_path(c, path, head);
    if (status)
        return status;
    judge_all(&r, head, false);
    if (c->option[CLIENT_JSON])
        show_json(rollout_json(&r));
    else
        rollout_print(&r);
    for (size_t i = 0; !c->option[CLIENT_JSON] && i < r.known.n; i++) {
        const struct follower_report *f = &r.known.list[i];

        if (f->state < FOLLOWER_REFUSED)
            continue;
        printf("  ");
        show_name("", f->name, "");
        print_failure(c, " on ", f);
        putchar('\n');
    }
    return r.n[FOLLOWER_REFUSED] || r.n[FOLLOWER_SILENT] ? OPTS_EXIT_FAILED : 0;
}

/* ---- Waiting ---- */

/* Asks again. Who was there before the change and does not answer keeps the last report. */
static void ask_again(struct rollout *r, const struct follower_reports *before)
{
    struct follower_report *all;
    size_t n;

    if (rollout_begin(r->c, r->path, r))
        buf_clear(r->c->why); /* the member may be restarting; the time limit still holds */
    n = r->known.n;
    all = client_keep(r->c, calloc(n + before->n + 1, sizeof *all));
    if (n > 0)
        memcpy(all, r->known.list, n * sizeof *all);
    for (size_t i = 0; i < before->n; i++) {
        struct follower_report *last = &before->list[i];
        const struct follower_report *now =
            bsearch(last, all, n, sizeof *all, by_path_and_follower);

        if (!now) {
            all[r->known.n++] = *last;
        } else if (now->state == FOLLOWER_RUNS) { /* it is done, whatever becomes of it */
            last->state = now->state;
            last->seen = now->seen;
            last->runs = now->runs;
            last->age_s = now->age_s;
            last->why = "";
        }
    }
    r->known.list = all;
    qsort(all, r->known.n, sizeof *all, by_path_and_follower);
}

static bool is_awaited(const struct follower_report *f)
{
    return f->delay_s == 0 && (f->state == FOLLOWER_BUSY || f->state == FOLLOWER_SILENT);
}

static int conclude(struct rollout *r)
{
    const bool refused = r->n[FOLLOWER_REFUSED] > 0;
    size_t late = 0;

    for (size_t i = 0; i < r->known.n; i++) {
        struct follower_report *f = &r->known.list[i];
        const bool is_late = !refused && is_awaited(f);

        if ((is_late || f->state == FOLLOWER_REFUSED) && (f->uid == 0 || f->uid == geteuid()))
            r->may_undo = true;
        if (!is_late)
            continue;
        late++;
        r->n[f->state]--;
        f->state = FOLLOWER_SILENT;
        r->n[f->state]++;
    }
    if (refused || late)
        return client_fail(r->c, "revision %" PRId64 " %s", r->rev,
                           refused ? "was refused" : "was not taken in time");
    if (r->n[FOLLOWER_RUNS] > 0)
        return 0;
    r->may_undo = true;
    return client_fail(r->c, "revision %" PRId64 " runs nowhere (no follower %s has answered)",
                       r->rev, r->known.n ? "without a delay" : "of these files");
}

int rollout_await(struct rollout *r, struct patience *patience, int64_t rev, bool is_new,
                  int64_t timeout_ns)
{
    const int64_t until_ns = clock_boottime_ns() + timeout_ns;
    const struct follower_reports before = r->known;
    const bool shows = isatty(STDOUT_FILENO) && !r->c->option[CLIENT_JSON];
    const size_t mark = client_mark(r->c);
    bool is_over = false;

    patience_hold_signals();
    while (!is_over && !patience->signal) {
        bool waits = false;

        client_release(r->c, mark);
        ask_again(r, &before);
        judge_all(r, rev, is_new);
        for (size_t i = 0; i < r->known.n; i++)
            waits = waits || is_awaited(&r->known.list[i]);
        is_over = !waits || r->n[FOLLOWER_REFUSED] || clock_boottime_ns() >= until_ns;
        if (shows && !is_over) {
            printf("\r\033[K");
            print_counts(r);
        }
        fflush(stdout);
        (void)patience_pause(patience, is_over ? 0 : ASK_AGAIN_MS);
    }
    if (shows)
        printf("\r\033[K");
    if (is_over)
        return conclude(r);
    r->may_undo = true;
    return client_fail(r->c, "revision %" PRId64 " was published before a signal ended the wait",
                       r->rev);
}
