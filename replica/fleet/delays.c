/* What `rollback --now` has to know of the followers: which paths are followed with a delay, and
 * how far. It names no machine, user or follower. So any user may ask for it, and so may a reader,
 * for which the leader makes the status poll.
 *
 * The lines are those of .quorum/followers. The first field numbers the followers of one answer. */
#include <stdlib.h>
#include <string.h>

#include "replica/fleet/fleet.h"
#include "replica/member.h"
#include "replica/tokens/life.h"

enum { ANSWER_BYTES_MAX = 1 << 20 };
enum { ID, HOST, UID, AGE, NAME, STATE, PATH, COPY, NEWEST, SEEN, DELAY };
enum { LINKS = 13, PROCESS, FIELDS };

struct row {
    const char *field[FIELDS]; /* "": the line lacks it */
    int n;
};

static struct row split(char *line)
{
    struct row row = {0};

    for (int i = 0; i < FIELDS; i++) {
        row.n += line != NULL;
        row.field[i] = line ? strsep(&line, "\t") : "";
    }
    return row;
}

static int64_t number(const struct row *row, int field)
{
    return strtoll(row->field[field], NULL, 10);
}

static bool agree(const struct row *a, const struct row *b, int field)
{
    return !strcmp(a->field[field], b->field[field]);
}

static bool have_same_name(const struct row *a, const struct row *b)
{
    return agree(a, b, NAME) && agree(a, b, HOST) && agree(a, b, ID) && agree(a, b, UID);
}

/* Another member has a newer copy of this absent follower on record, or was told to forget it. */
static bool is_superseded(const struct row *row, const struct row *all, size_t n)
{
    const enum follower_life life = follower_life_of(row->field[STATE], 0);

    if (number(row, ID) || (life != FOLLOWER_DEPARTED && life != FOLLOWER_LOST))
        return false;
    for (const struct row *x = all; x < all + n; x++)
        if (have_same_name(x, row) &&
            (number(x, COPY) > number(row, COPY) ||
             (!number(x, COPY) && !number(x, PROCESS) && number(x, AGE) <= number(row, AGE))))
            return true;
    return false;
}

static int append_line(const struct row *row, size_t follower, const char *path, size_t len,
                       struct buf *out)
{
    const char *const *field = row->field;

    return buf_printf(out, "%zu\t\t0\t%s\t\t%s\t%.*s\t%s\t0\t%s\t%s\t0\t%s\n", follower, field[AGE],
                      field[STATE], (int)len, path, field[COPY], field[SEEN], field[DELAY],
                      path == field[PATH] ? "" : "link");
}

/* Each link gets a line of its own, since a user may see it and not the path. */
static int append_report(const struct row *row, size_t follower, struct buf *out)
{
    static const char newline[] = "%0A";
    int err = append_line(row, follower, row->field[PATH], strlen(row->field[PATH]), out);

    for (const char *at = row->field[LINKS], *end; !err && (end = strstr(at, newline));
         at = end + strlen(newline))
        err = append_line(row, follower, at, (size_t)(end - at), out);
    return err;
}

/* The reports of one follower stand in a row. */
static int append_all(const struct row *all, size_t n, struct buf *out)
{
    const struct row *last = NULL;
    size_t follower = 0;
    int err = 0;

    for (size_t i = 0; !err && i < n; i++) {
        const struct row *row = &all[i];

        if (row->n == 2 || !strcmp(row->field[STATE], "overflow")) {
            err = buf_printf(out, "0\t?\n");
        } else if (row->n >= LINKS && number(row, DELAY) && !is_superseded(row, all, n)) {
            follower += !last || !have_same_name(last, row) || !agree(last, row, PROCESS);
            last = row;
            err = append_report(row, follower, out);
        }
    }
    return err;
}

int delays_reduce(struct buf *reports)
{
    struct buf kept = {0};
    struct row *all = NULL;
    size_t n = 0, cap = 0;
    int err = buf_append(reports, "", 1);

    for (char *rest = (char *)reports->data; !err && rest && *rest;) {
        err = ARRAY_RESERVE(all, cap, n + 1);
        if (!err)
            all[n++] = split(strsep(&rest, "\n"));
    }
    if (!err)
        err = append_all(all, n, &kept);
    free(all);
    buf_move(reports, &kept);
    return err;
}

/* ---- A member asks for a reader ---- */

struct asker {
    struct replica_status_poll poll;
    struct replica *r;
    uint32_t reader;
    uint64_t number;
};

/* On the loop. Without an answer the reader takes this member for away. */
static void answer(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct asker *a = req->data;
    Qfs__Presence presence = QFS__PRESENCE__INIT;

    (void)rev, (void)ino;
    presence.number = a->number;
    if (!err && !a->poll.is_cut && a->poll.reports.len <= ANSWER_BYTES_MAX)
        (void)routing_send(a->r, a->reader, MESSAGE(PRESENCE, presence, &presence),
                           a->poll.reports.data, a->poll.reports.len);
    buf_fini(&a->poll.reports);
    buf_fini(&a->poll.uses);
    free(a->poll.list);
    free(a);
}

void delays_serve_reader(struct replica *r, uint32_t reader, const Qfs__StatusPoll *call)
{
    struct asker *a = malloc(sizeof *a);

    if (!a)
        return;
    *a = (struct asker){
        .poll = {.req = {.data = a, .cb = answer}, .wants_reports = true, .only_delays = true},
        .r = r,
        .reader = reader,
        .number = call->number};
    replica_poll_status(r, &a->poll);
}
