/* frozen: SQLite on a file that is only a descriptor, and that nobody else writes meanwhile. The
 * file may have no name, and there is no journal: after an error it is thrown away. Any thread. */
#ifndef QFS_STORE_FROZEN_H
#define QFS_STORE_FROZEN_H

#include "store/db/db.h"

struct frozen {
    int fd;
    /* Is asked after each read. A code other than 0 ends the work with that code. May be NULL. */
    int (*check)(void *data);
    void *data;

    /* The rest is frozen.c's. */
    struct conn *conn;
    sqlite3_vfs vfs;
    char vfs_name[40];
    int into_fd;
    bool has_sums;
    int64_t wrong_page; /* its number; 0: none */
    int err;            /* what has gone wrong below SQLite */
};

/* Opens `conn`, without statements. frozen_close is due also after an error. */
int frozen_open(struct frozen *f, struct conn *conn);
/* Writes the rows to an empty file, and nothing else: no free page, and no remains of a row.
 * The pages get checksums if the database's level allows that. */
int frozen_vacuum_into(struct frozen *f, int fd, int level);
/* Returns `err`, or its cause if that is known better. */
int frozen_close(struct frozen *f, int err);

#endif
