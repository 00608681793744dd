#include "store/disk/times.h"

#include <sys/param.h>

enum { STEP_ROWS = 256 };

struct time_row {
    int64_t time_ns, rev;
};

static int read_rows(struct store *s, struct time_row rows[STEP_ROWS], int *n)
{
    sqlite3_stmt *q = conn_stmt(&s->conn, STMT_TIME_FROM);
    int err = 0;

    bind_i(q, 1, s->thinning.next_ns);
    for (*n = 0; *n < STEP_ROWS && !(err = conn_get(&s->conn, q, QE_NOENT)); ++*n)
        rows[*n] = (struct time_row){col_i(q, 0), col_i(q, 1)};
    conn_reset(q);
    return err == QE_NOENT ? 0 : err;
}

/* The oldest row that stays is the newest one at or before `forgotten`. If it is a later one, an
 * earlier release has deleted the times before it. */
static int is_needed(struct store *s, const struct time_row *row, const struct time_row *next,
                     bool *out)
{
    const struct time_thinning *w = &s->thinning;
    int64_t first;
    int err;

    *out = next->rev > w->forgotten;
    if (!*out || !w->n_kept)
        return 0;
    err = revision_with_rows(&s->conn, w->kept_rev, &first);
    *out = first <= row->rev;
    return err;
}

/* Rows of ver go later than their pass, too. So the thinning begins again whenever it has kept as
 * many rows as it had found at its last beginning. */
static void begin_again_if_due(struct store *s)
{
    struct time_thinning *w = &s->thinning;
    const int64_t forgotten = MIN(s->st.forgotten, s->st.compact_to);

    if (w->forgotten != forgotten || (w->n_found && w->n_kept >= 2 * w->n_found))
        *w = (struct time_thinning){.forgotten = forgotten};
}

/* The newest row up to compact_to stays, since the result of an entry depends on it (apply.c). */
int times_thin(struct store *s, bool *done)
{
    struct time_thinning *w = &s->thinning;
    struct time_row rows[STEP_ROWS];
    int n, err, i = 0;

    begin_again_if_due(s);
    err = read_rows(s, rows, &n);
    for (; !err && i + 1 < n && rows[i + 1].rev <= s->st.compact_to; i++) {
        bool stays;

        err = is_needed(s, &rows[i], &rows[i + 1], &stays);
        if (!err && !stays)
            err = CONN_RUN(&s->conn, STMT_TIME_DELETE, rows[i].time_ns);
        w->next_ns = rows[i + 1].time_ns;
        w->kept_rev = stays ? rows[i].rev : w->kept_rev;
        w->n_kept += stays;
    }
    *done = i + 1 < STEP_ROWS;
    if (*done && !w->n_found)
        w->n_found = w->n_kept;
    return err;
}
