/* Looking a small database over when it is opened: SQLite has no checksums in its file, so a
 * byte that the disk changed would be served as if somebody had written it. Pages and index are
 * checked by SQLite, and the state hash is computed once more from the rows; contents are
 * compared with their hashes when they are read. Large databases are left to `store_check`. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "store/state/keys/kv.h"
#include "store/state/lock.h"

#define VERIFY_BYTES_MAX (INT64_C(64) << 20) /* about 0.2 s */

static int verify_pages(struct store *s)
{
    sqlite3_stmt *q = NULL;
    int rc = sqlite3_prepare_v2(s->conn.db, "PRAGMA integrity_check(1)", -1, &q, NULL), err = 0;

    if (rc == SQLITE_OK)
        rc = sqlite3_step(q);
    if (rc != SQLITE_ROW) {
        err = rc == SQLITE_DONE ? QE_CORRUPT : conn_error(&s->conn, rc);
    } else if (strcmp((const char *)sqlite3_column_text(q, 0) ? (const char *)sqlite3_column_text(q, 0) : "", "ok")) {
        snprintf(s->conn.msg, sizeof s->conn.msg, "it is damaged: %s", (const char *)sqlite3_column_text(q, 0));
        err = QE_CORRUPT;
    }
    sqlite3_finalize(q);
    return err;
}

int store_verify(struct store *s)
{
    int64_t pages = 0;
    uint64_t tree = 0, others = 0;
    int err = conn_pragma(&s->conn, "PRAGMA page_count", &pages);

    if (err || pages > VERIFY_BYTES_MAX / 4096)
        return err;
    err = verify_pages(s);
    if (!err)
        err = verify_sum_tree(s, &tree);
    if (!err)
        err = verify_sum_others(s, &others);
    if (err || (tree + others == s->st.hash && (s->st.level == 1 || tree == s->st.tree)))
        return err;
    snprintf(s->conn.msg, sizeof s->conn.msg, "it is damaged: its rows do not have the hash %016" PRIx64 " that was recorded", s->st.hash);
    return QE_CORRUPT;
}
