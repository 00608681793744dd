/* The way from SQLite to the files of a database. Each page gets its checksum when it is written,
 * and is checked when it is read (page_sum.h). A wrong page is SQLITE_CORRUPT. A database without
 * checksums passes unchanged. Any thread. */
#ifndef QFS_STORE_VFS_H
#define QFS_STORE_VFS_H

#include <sqlite3.h>
#include <stdint.h>

/* The name of the VFS for a database that only this process uses. */
const char *vfs_exclusive(const char *path);
/* The same for one beside which nothing can be written, not even a lock. */
const char *vfs_unlocked(void);

/* These two are for a connection that was opened with one of those names. */
bool vfs_has_sums(sqlite3 *db);
/* Describes the last wrong page that was read, and forgets it. False: there was none. */
bool vfs_tell_wrong_page(sqlite3 *db, char *text, int size);

#endif
