/* What `rollback --now` has to know of the followers: which paths are followed with a delay, and
 * how far. It names no machine, user or follower. So any user may ask for it, and so may a reader,
 * for which the leader makes the status poll. */
#include <stdlib.h>
#include <string.h>

#include "replica/fleet/fleet.h"
#include "replica/member.h"

enum { ANSWER_BYTES_MAX = 1 << 20 };
enum { ID, AGE = 3, STATE = 5, PATH, COPY, NEWEST, SEEN, DELAY, LINKS = 13, FIELDS };

static int append_line(char *const field[FIELDS], const char *path, size_t len, struct buf *out)
{
    return buf_printf(out, "%d\t\t0\t%s\t\t%s\t%.*s\t%s\t0\t%s\t%s\t0\t\n",
                      strcmp(field[ID], "0") != 0, field[AGE], field[STATE], (int)len, path,
                      field[COPY], field[SEEN], field[DELAY]);
}

/* Each link gets a line of its own, since a user may see it and not the path. */
static int append_report(char *line, struct buf *out)
{
    static const char newline[] = "%0A";
    char *field[FIELDS] = {0};
    int n = 0, err;

    while (line && n < FIELDS)
        field[n++] = strsep(&line, "\t");
    if (n == 2 || (n > STATE && !strcmp(field[STATE], "overflow")))
        return buf_printf(out, "0\t?\n");
    if (n < LINKS || !strcmp(field[DELAY], "0"))
        return 0;
    err = append_line(field, field[PATH], strlen(field[PATH]), out);
    for (const char *at = field[LINKS], *end; !err && at && (end = strstr(at, newline));
         at = end + strlen(newline))
        err = append_line(field, at, (size_t)(end - at), out);
    return err;
}

int delays_reduce(struct buf *reports)
{
    struct buf kept = {0};
    int err = buf_append(reports, "", 1);

    for (char *rest = (char *)reports->data; !err && rest && *rest;)
        err = append_report(strsep(&rest, "\n"), &kept);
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
