/* Compares the present state with its hash, and with its indexes. In a database without checksums,
 * only this finds a wrong name, mode or owner. A database is looked over when it is opened,
 * as far as that is quick. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "store/db/vfs.h"
#include "store/internal.h"

enum { /* each is about half a second */
       OPEN_PAGES_MAX = (64 << 20) / STORE_PAGE_SIZE,
       OPEN_INODES_MAX = 100000,
};

/* The query gives "ok", no row, or what is wrong. */
static int verify_by(struct conn *c, const char *sql)
{
    sqlite3_stmt *q = NULL;
    const int rc = sqlite3_prepare_v2(c->db, sql, -1, &q, NULL);
    bool found = false;
    int err = rc ? conn_error(c, rc) : conn_row(c, q, &found);
    const char *text = found ? (const char *)sqlite3_column_text(q, 0) : "ok";

    if (!text) {
        err = QE_NOMEM;
    } else if (strcmp(text, "ok") != 0) {
        snprintf(c->msg, sizeof c->msg, "it is damaged: %s", text);
        err = QE_CORRUPT;
    }
    sqlite3_finalize(q);
    return err;
}

static int verify_hash(struct store *s)
{
    uint64_t tree = 0, others = 0;
    int err = verify_sum_tree(s, &tree);

    if (!err)
        err = verify_sum_others(s, &others);
    if (err || (tree + others == s->st.hash && (s->st.level == 1 || tree == s->st.tree)))
        return err;
    snprintf(s->conn.msg, sizeof s->conn.msg,
             "it is damaged: its rows do not have the hash %016" PRIx64 " that was recorded",
             s->st.hash);
    return QE_CORRUPT;
}

int verify_state(struct store *s)
{
    static const char *const queries[] = {
        "PRAGMA integrity_check(node)",
        "PRAGMA integrity_check(lease)",
        "PRAGMA integrity_check(lock)",
        "SELECT 'inode ' || n.ino || ' differs from its newest version' "
        "FROM node n LEFT JOIN ver v ON v.seq = n.seq WHERE n.parent IS NOT NULL AND "
        "(v.ino, v.parent, v.name, v.mode, v.uid, v.gid, v.size, v.vseq, v.chash, v.lease, "
        "v.xattr) "
        "IS NOT "
        "(n.ino, n.parent, n.name, n.mode, n.uid, n.gid, n.size, n.vseq, n.chash, n.lease, "
        "n.xattr)",
    };
    int err = verify_hash(s);

    for (size_t i = 0; !err && !vfs_has_sums(s->conn.db) && i < sizeof queries / sizeof *queries;
         i++)
        err = verify_by(&s->conn, queries[i]);
    return err;
}

int store_verify(struct store *s)
{
    const bool is_small = s->st.n_files + s->st.n_dirs + s->st.n_symlinks <= OPEN_INODES_MAX;
    int64_t pages = 0;
    int err;

    if (vfs_has_sums(s->conn.db)) { /* a wrong page is never read as data, so the rest can be */
        err = is_small ? verify_hash(s) : 0;
        return err == QE_CORRUPT && s->conn.damaged ? 0 : err;
    }
    err = conn_pragma(&s->conn, "PRAGMA page_count", &pages);
    if (!err && pages <= OPEN_PAGES_MAX) {
        err = verify_by(&s->conn, "PRAGMA integrity_check(1)");
        return err ? err : verify_hash(s);
    }
    return err || !is_small ? err : verify_state(s);
}
