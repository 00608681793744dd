#include "store/state/dates.h"

#include "store/base/units.h"

/* Whether table time has the revision by that time. */
static int is_made_by(struct conn *c, int64_t rev, int64_t time_ns, bool *out)
{
    int64_t found = 0;
    const int err = revision_by_time(c, time_ns, &found);

    *out = !err && found >= rev;
    return err == QE_NOENT ? 0 : err;
}

/* The first time that leads to the revision, or to a later one; 0: that is not known. The table has
 * no index by revisions, so it is bisected. */
static int find_date(struct conn *c, int64_t rev, int64_t *out)
{
    sqlite3_stmt *q = conn_stmt(c, STMT_META_TIME);
    int64_t low = 0, high;
    bool has_row, is_made;
    int err = conn_get(c, q, QE_CORRUPT);

    if (err)
        return err;
    high = col_i(q, 0);
    conn_reset(q);
    err = is_made_by(c, rev, high, &has_row); /* the newest revisions have none yet */
    while (!err && has_row && high - low > 1) {
        const int64_t middle = low + (high - low) / 2;

        err = is_made_by(c, rev, middle, &is_made);
        *(is_made ? &high : &low) = middle;
    }
    if (!err && has_row) /* the oldest row may stand for revisions that are much older */
        err = revision_by_time(c, low, &(int64_t){0});
    *out = err ? 0 : high;
    return err == QE_NOENT ? 0 : err;
}

int dates_correct(struct conn *c, int64_t rev, int64_t *time_ns)
{
    const bool is_sane = *time_ns > SECOND && *time_ns < INT64_MAX - SECOND;
    bool is_earlier = false, is_made = false;
    int64_t date_ns = 0;
    int err = is_sane ? is_made_by(c, rev, *time_ns + SECOND, &is_made) : 0;

    if (!err && is_made)
        err = is_made_by(c, rev, *time_ns - SECOND, &is_earlier);
    if (!err && (!is_made || is_earlier))
        err = find_date(c, rev, &date_ns);
    if (date_ns && (!is_sane || date_ns <= *time_ns - SECOND || date_ns > *time_ns + SECOND))
        *time_ns = date_ns;
    return err;
}
