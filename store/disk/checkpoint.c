/* SQLite before 3.51.3 loses commits if a commit starts the WAL over just after a checkpoint has
 * read the WAL's header. A commit starts it over only when all frames have been copied. Two rules
 * keep that from happening beside a round:
 *
 * - A round begins only while there is a frame that nobody has copied.
 * - No other checkpoint runs until the round has ended.
 *
 * tests/unit/store/test_checkpoint.c loses commits without the second rule. */
#include "store/disk/checkpoint.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "store/base/failpoint.h"

enum {
    ROUNDS_MAX = 2,
    FEW_FRAMES = 64,         /* are not worth another round */
    PIECE_BYTES = 128 << 10, /* a write of the raft log waits behind no more of the database */
};

struct checkpoint_round {
    pthread_t thread;
    const char *path; /* the store's */
    int fd;           /* likewise */
    int number;
    atomic_bool is_done;
    int copied; /* frames, from the beginning of the WAL */
    int err;
};

/* ---- The round's thread ---- */

static void write_in_pieces(int fd)
{
    struct stat st;

    if (fstat(fd, &st))
        return;
    for (off_t at = 0; at < st.st_size; at += PIECE_BYTES)
        (void)sync_file_range(fd, at, PIECE_BYTES,
                              SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
}

/* If the copy fails, SQLite counts no frame as copied, and checkpoint_now meets the same error.
 * A flush that fails may have lost pages which no checkpoint copies again. */
static int copy_and_flush(struct checkpoint_round *round, sqlite3 *db)
{
    sqlite3_file *file = NULL;
    int copied = 0;

    (void)FAILPOINT("store.round");
    if (sqlite3_wal_checkpoint_v2(db, "main", SQLITE_CHECKPOINT_PASSIVE, NULL, &copied))
        return 0;
    round->copied = copied;
    write_in_pieces(round->fd);
    if (FAILPOINT("store.round.flush") ||
        sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file))
        return QE_IO;
    return file->pMethods->xSync(file, SQLITE_SYNC_NORMAL | SQLITE_SYNC_DATAONLY) ? QE_IO : 0;
}

/* With `synchronous`, SQLite flushes the WAL before it writes to the database. */
static void *round_main(void *data)
{
    struct checkpoint_round *round = data;
    struct conn conn;

    pthread_setname_np(pthread_self(), "qfs-checkpoint");
    if (!conn_open(&conn, round->path, CONN_READER, 0)) {
        if (!conn_exec(&conn, "PRAGMA synchronous = NORMAL"))
            round->err = copy_and_flush(round, conn.db);
        conn_close(&conn);
    }
    atomic_store(&round->is_done, true);
    return NULL;
}

/* ---- The store's thread ---- */

static bool begin_round(struct store *s, int number)
{
    struct checkpoint_round *round = calloc(1, sizeof *round);

    invariant(!s->round && !exports(s));
    if (!round)
        return false;
    round->path = s->path;
    round->fd = s->copy_fd;
    round->number = number;
    pthread_mutex_lock(&s->checkpointing);
    s->file_is_whole = false;
    pthread_mutex_unlock(&s->checkpointing);
    if (pthread_create(&round->thread, NULL, round_main, round)) {
        free(round);
        return false;
    }
    s->round = round;
    return true;
}

/* A failed flush is remembered, since some callers go on after an error. */
static void end_round(struct store *s)
{
    s->has_new_frames = false;
    if (!s->round || FAILPOINT("store.round.unguarded"))
        return;
    pthread_join(s->round->thread, NULL);
    s->flush_has_failed = s->flush_has_failed || s->round->err;
    free(s->round);
    s->round = NULL;
}

bool checkpoint_is_prepared(const struct store *s)
{
    return s->round && atomic_load(&s->round->is_done);
}

bool checkpoint_ahead(struct store *s)
{
    const struct checkpoint_round *last = s->round;
    const int number = last ? last->number + 1 : 1;

    if (!last)
        return s->has_new_frames && !s->flush_has_failed && begin_round(s, number);
    if (!checkpoint_is_prepared(s))
        return true;
    if (last->err || number > ROUNDS_MAX || last->copied <= 0 ||
        s->wal_frames - last->copied <= FEW_FRAMES)
        return false;
    end_round(s);
    return begin_round(s, number);
}

int checkpoint_now(struct store *s, int mode)
{
    int total = 0, copied = 0, rc;

    end_round(s);
    s->is_rested = false;
    if (s->flush_has_failed) {
        snprintf(s->conn.msg, sizeof s->conn.msg, "the database cannot be flushed");
        return QE_IO;
    }
    pthread_mutex_lock(&s->checkpointing);
    rc = sqlite3_wal_checkpoint_v2(s->conn.db, "main", mode, &total, &copied);
    s->file_is_whole = rc == SQLITE_OK && copied == total;
    pthread_mutex_unlock(&s->checkpointing);
    if (rc == SQLITE_BUSY || (rc == SQLITE_OK && copied != total))
        return QE_AGAIN;
    if (rc)
        return conn_error(&s->conn, rc);
    if (mode != SQLITE_CHECKPOINT_FULL)
        s->wal_frames = s->written_out = s->checkpoint_retry = 0;
    return 0;
}

void checkpoint_close(struct store *s)
{
    end_round(s);
    s->flush_has_failed = false;
    conn_close(&s->conn);
}
