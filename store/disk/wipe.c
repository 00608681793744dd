/* Wiping: the database is written anew, so that its file and its WAL hold nothing but its rows.
 *
 * SQLite leaves deleted rows in free pages, in the unused parts of other pages, and in the WAL. A
 * command of the log asks for a wipe. That is noted in the header of the database (user_version),
 * in the transaction of the command, so it outlasts a crash. The note goes when the work is done.
 */
#include <unistd.h>

#include "store/base/failpoint.h"
#include "store/base/fds.h"
#include "store/disk/compact.h"
#include "store/disk/frozen.h"

uint64_t store_wipe_wanted(const struct store *s)
{
    return atomic_load(&s->glance.wipe);
}

/* One transaction replaces all pages of the database by those of the file. */
static int take_pages(struct store *s, int fd)
{
    struct frozen from = {.fd = fd};
    struct conn conn;
    int err = frozen_open(&from, &conn);

    if (!err) {
        sqlite3_backup *backup = sqlite3_backup_init(s->conn.db, "main", conn.db, "main");
        const int rc = backup ? sqlite3_backup_step(backup, -1) : SQLITE_NOMEM;

        if (rc == SQLITE_DONE) /* the WAL's hook is not called for a backup */
            s->wal_frames += sqlite3_backup_pagecount(backup);
        (void)sqlite3_backup_finish(backup);
        err = conn_error(&s->conn, rc);
    }
    return frozen_close(&from, err);
}

static int rewrite(struct store *s)
{
    struct store_export x;
    int fd, err = store_export_begin(s, &x);

    if (err)
        return err;
    err = fds_unnamed(s->dir, &fd);
    if (!err)
        err = store_export_copy(s, &x, fd, NULL, NULL);
    store_export_end(s, &x);
    if (!err)
        err = take_pages(s, fd);
    if (fd >= 0)
        close(fd);
    return err;
}

static int empty_wal(struct store *s)
{
    const int rc =
        sqlite3_wal_checkpoint_v2(s->conn.db, "main", SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);

    if (rc)
        return rc == SQLITE_BUSY ? QE_AGAIN : conn_error(&s->conn, rc);
    s->wal_frames = s->written_out = s->checkpoint_retry = 0;
    return 0;
}

int store_wipe(struct store *s, uint64_t wanted, int64_t room_bytes)
{
    int64_t bytes = 0;
    int err = 0;

    if (!wanted || wanted != s->st.wipe || s->broken || exports(s))
        return QE_AGAIN;
    if (s->rewritten_for != wanted) {
        err = s->st.compact_from < s->st.compacted ? QE_AGAIN : export_bytes(&s->conn, &bytes);
        if (!err)
            err = 2 * bytes > room_bytes ? QE_DISKFULL : rewrite(s);
        if (err)
            return err;
        s->rewritten_for = wanted;
    }
    err = FAILPOINT("store.wipe") ? QE_IO : empty_wal(s);
    if (!err)
        err = notes_write(s, NOTE_NONE);
    if (err)
        return err;
    s->st.wipe = s->rewritten_for = 0;
    glance_publish(s);
    return 0;
}
