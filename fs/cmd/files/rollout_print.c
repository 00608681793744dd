/* Shows the state of a rollout: in a line, as a table, or as JSON. */
#include <inttypes.h>
#include <json-c/json.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/base/show.h"
#include "fs/cmd/base/table.h"
#include "fs/cmd/base/terminal.h"
#include "fs/cmd/files/rollout.h"

static const char *span(struct client *c, int64_t s)
{
    if (s < 120)
        return client_format(c, "%" PRId64 " s", s);
    return s < 7200 ? client_format(c, "%" PRId64 " min", (s + 30) / 60)
                    : client_format(c, "%" PRId64 " h", (s + 1800) / 3600);
}

void rollout_put_counts(const struct rollout *r, struct buf *out)
{
    const size_t *n = r->n;

    buf_printf(out, "revision %" PRId64 ": ", r->rev);
    if (r->known.n == 0)
        buf_printf(out, "nobody follows it");
    else
        buf_printf(out, "%zu run%s it", n[FOLLOWER_RUNS], n[FOLLOWER_RUNS] == 1 ? "s" : "");
    if (n[FOLLOWER_BUSY])
        buf_printf(out, ", %zu %s taking it", n[FOLLOWER_BUSY],
                   n[FOLLOWER_BUSY] == 1 ? "is" : "are");
    if (n[FOLLOWER_DUE])
        buf_printf(out, ", %zu %s due in %s", n[FOLLOWER_DUE], n[FOLLOWER_DUE] == 1 ? "is" : "are",
                   span(r->c, r->due_in_s));
    if (n[FOLLOWER_SILENT])
        buf_printf(out, ", %zu did not answer", n[FOLLOWER_SILENT]);
    if (n[FOLLOWER_REFUSED])
        buf_printf(out, ", %zu refused", n[FOLLOWER_REFUSED]);
    if (r->known.n_away)
        buf_printf(out, " (%zu machine%s away)", r->known.n_away,
                   r->known.n_away == 1 ? " is" : "s are");
}

static const char *one_line(struct client *c, const char *raw)
{
    char *text = client_format(c, "%s", raw);
    const char *shown = "";

    for (char *p = text; (p = strpbrk(p, c->columns ? "\n\t" : "\n"));)
        *p = ' ';
    for (const char *field; (field = strsep(&text, "\t"));) /* scripts get the check's tabs */
        shown = client_format(c, "%s%s%s", shown, (char *)client_keep(c, show_escaped(field)),
                              text ? "\t" : "");
    return shown;
}

static const char *host_text(struct client *c, const struct follower_report *f)
{
    if (f->said.uid == 0 || f->said.uid == geteuid())
        return f->said.host;
    return client_format(c, "%s (uid %" PRId64 ")", f->said.host, f->said.uid);
}

static const char *failure_text(struct client *c, const struct follower_report *f)
{
    return one_line(
        c, client_format(c, "%s: %s", host_text(c, f),
                         f->state == FOLLOWER_SILENT && !f->silence ? "no answer" : f->said.why));
}

void rollout_print(const struct rollout *r)
{
    const struct follower_report *failed = NULL;
    struct buf line = {0};

    rollout_put_counts(r, &line);
    for (int or_other = 0; !failed && or_other < 2; or_other++) {
        failed = rollout_first_in(r, FOLLOWER_REFUSED, or_other);
        failed = failed ? failed : rollout_first_in(r, FOLLOWER_SILENT, or_other);
    }
    buf_printf(&line, "%s%s\n", failed ? ". " : "", failed ? failure_text(r->c, failed) : "");
    terminal_write(stdout, buf_cstr(&line), r->c->columns);
    buf_fini(&line);
}

void rollout_print_failures(const struct rollout *r)
{
    rollout_print(r);
    for (size_t i = 0; i < r->known.n; i++) {
        const struct follower_report *f = &r->known.list[i];

        if (f->state < FOLLOWER_REFUSED && !*f->said.why)
            continue;
        printf("  ");
        show_name("", f->said.name, "");
        printf(" on %s\n", failure_text(r->c, f));
    }
}

static const char *state_text(struct client *c, const struct follower_report *f)
{
    static const char *const texts[FOLLOWER_STATES] = {[FOLLOWER_RUNS] = "runs it",
                                                       [FOLLOWER_BUSY] = "taking it",
                                                       [FOLLOWER_REFUSED] = "refused",
                                                       [FOLLOWER_SILENT] = "no answer"};

    if (f->state == FOLLOWER_DUE)
        return client_format(c, "due in %s", span(c, f->said.due_in_s));
    return f->life == FOLLOWER_STARTING ? "starting" : texts[f->state];
}

void rollout_print_table(const struct rollout *r)
{
    struct client *c = r->c;
    struct table table = {
        .c = c, .indent = 2, .columns = {{"STATE", 0}, {"COPY", 0}, {"ON", 0}, {"FOLLOWER", 0}}};
    struct buf line = {0};

    rollout_put_counts(r, &line);
    buf_printf(&line, "\n");
    terminal_write(stdout, buf_cstr(&line), c->columns);
    buf_fini(&line);
    for (size_t i = 0; i < r->known.n; i++) {
        const struct follower_report *f = &r->known.list[i];
        const char *copy = f->said.runs ? client_format(c, "%" PRId64, f->said.runs) : "none";

        table_add(&table, (struct table_row){
                              .cells = {state_text(c, f), copy, host_text(c, f), f->said.name},
                              .note = *f->said.why ? one_line(c, f->said.why) : NULL});
    }
    if (r->known.n)
        table_print(&table);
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

        show_json_number(one, "id", f->said.machine);
        show_json_text(one, "host", f->said.host);
        show_json_number(one, "uid", f->said.uid);
        show_json_text(one, "name", f->said.name);
        show_json_text(one, "path", *f->said.path ? f->said.path : ".");
        show_json_text(one, "state", reports_state_name(f->state));
        show_json_text(one, "life", follower_life_name(f->life));
        show_json_number(one, "copy_revision", f->said.runs);
        show_json_number(one, "due_in_seconds", f->said.due_in_s);
        show_json_text(one, "why", f->said.why);
        show_json_append(list, one);
    }
    show_json_set(all, "followers", list);
    return all;
}
