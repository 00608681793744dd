/* Copies of the whole database: made, taken in, and written over the original. It is a part of
 * store.h. */
#ifndef QFS_STORE_COPIES_H
#define QFS_STORE_COPIES_H

#include <stdint.h>

#include "store/base/buf.h"
#include "store/constants.h"

struct store;

struct store_position {    /* where in the raft log this database is */
    uint64_t applied;      /* index of the last applied or lifted-to entry */
    uint64_t term;         /* its term */
    uint32_t crc;          /* CRC of its payload; 0 after a lift */
    uint64_t installed_at; /* the index at which this database was installed; 0: no install is under
                              way */
    uint64_t epoch;
    uint8_t cluster_id[STORE_CLUSTER_ID_SIZE];
};

/* ---- Copies ---- */

enum { STORE_EXPORTS_MAX = 4 };     /* at once */
struct store_export {               /* a copy under way */
    int64_t rev;                    /* the one revision that it shows, */
    struct store_position position; /* the place in the log, */
    uint64_t hash;                  /* and the state hash */
    int64_t bytes;                  /* its size; until it is written, expected_bytes */
    int64_t expected_bytes; /* what store_export_bytes says: as a rule, more than it will take */
    bool compacts;          /* it finishes a compaction, and needs that room twice meanwhile */
    int level;              /* the store's own, */
    uint64_t turn;          /* and so is this */
};
/* The store thread: from now until the end the database file stays as it is, and what is
 * committed goes to the WAL. QE_AGAIN: not at this moment (a reader of old frames, or a copy of
 * an older revision under way), try again soon; QE_BUSY: STORE_EXPORTS_MAX. */
int store_export_begin(struct store *s, struct store_export *out);
/* Writes the copy to an empty file, open for reading too, in constant memory: a SQLite database in
 * one file, with the tables of schema.sql and the views files and history. Any thread. `go_on` (may
 * be NULL) is asked once a MiB. QE_AGAIN: writers needed the WAL before this was done;
 * QE_DISKFULL; QE_SHUTDOWN: go_on said no; QE_IO. */
int store_export_copy(struct store *s, struct store_export *x, int fd, bool (*go_on)(void *data),
                      void *data);
/* Adds empty pages to a copy that is written, up to expected_bytes, unless it `compacts`. It is for
 * programs that were told the size before. Any thread. */
int store_export_pad(struct store_export *x, int fd);
/* Due after each begin that succeeded, before store_close. Any thread. */
void store_export_end(struct store *s, const struct store_export *x);

/* Reads the cluster's id and the revision from a copy, without verifying or changing it. Any
 * thread. */
int store_export_origin(const char *path, uint8_t cluster_id[STORE_CLUSTER_ID_SIZE], int64_t *rev);

/* ---- Writing the database anew (rewrite.c) ---- */

/* The store thread: goes on with a copy of the database. That may take `room_bytes` on the disk.
 * No other copy may be on its way into DIR. Nothing has changed after QE_AGAIN (not at this
 * moment), QE_DISKFULL and QE_CORRUPT. After another error the store is of no use any more. */
int store_rewrite(struct store *s, int64_t room_bytes);

/* STORE_OP_COMPACT with this flag forgets all history, takes a revision, and asks each machine for
 * a wipe. `rev` does not count. */
enum { STORE_COMPACT_WIPE = 2, STORE_WIPE_LEVEL = 6 };
/* The index of the newest entry that has asked for a wipe, or a later one. 0: none is to be done.
 * Any thread, cheap. */
uint64_t store_wipe_wanted(const struct store *s);
int store_want_wipe(struct store *s); /* on this machine, as if the last entry had asked for one */
/* As store_rewrite, and ends the wipe that was `wanted`. QE_AGAIN also if a newer one is. */
int store_wipe(struct store *s, uint64_t wanted, int64_t room_bytes);

/* ---- Installing a copy from another member (install.c) ---- */

/* The database has members, and no tree yet. Looking up a name and listing a directory are QE_IO,
 * so that nobody takes it for an empty tree. It makes no copies. Any thread, cheap. */
bool store_is_blank(const struct store *s);

enum { STORE_STAGE_NAME_SIZE = 64 };
struct store_copy { /* what the member that made the copy says of it */
    uint8_t cluster_id[STORE_CLUSTER_ID_SIZE];
    uint64_t applied, term;
    int64_t rev;
    uint64_t hash;
};
/* The file in DIR that a copy is to be written to; what an interrupted install left there may be
 * overwritten. 0, or as store_open. */
int store_stage_name(const char *dir, char out[STORE_STAGE_NAME_SIZE]);
/* Verifies every invariant and that it is the copy that was announced, gives it this member's
 * epoch, makes it durable. QE_CORRUPT with a sentence: not to be used. Takes a while. Any
 * thread. */
int store_stage_verify(const char *dir, const char *name, const struct store_copy *expect,
                       uint64_t epoch, struct buf *why);
/* CURRENT names it from now on, with installed_at. */
int store_stage_commit(const char *dir, const char *name, uint64_t applied, uint64_t epoch,
                       struct buf *why);
void store_stage_drop(const char *dir,
                      const char *name); /* removes a file that CURRENT does not name */
/* The store thread: goes on with the database that CURRENT names now; readers follow at their
 * next transaction, and the old one goes. On an error the store is of no use any more. */
int store_switch(struct store *s, struct buf *why);
/* The store thread: removes the database, to make room for a copy. Nothing can be read or applied
 * until store_switch. */
void store_discard(struct store *s);
/* The store thread: raft has come to installed_at, which is erased from CURRENT. */
int store_installed(struct store *s);

#endif
