#include "store/db/vfs.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "store/base/failpoint.h"
#include "store/base/fds.h"
#include "store/db/page_sum.h"

enum { PAGE = STORE_PAGE_SIZE, HEADER_BYTES = 100, WAL_HEADER_BYTES = 32, FRAME_HEADER_BYTES = 24 };

struct file {
    sqlite3_file base;
    struct file *database; /* of a WAL; else the file itself */
    bool has_sums;         /* of a database */
    int64_t wrong_page;    /* of a database: its number; -1: one of the WAL; 0: none */
    sqlite3_int64 real[];  /* the file of SQLite's own VFS */
};

static sqlite3_file *real_of(sqlite3_file *file)
{
    return (sqlite3_file *)((struct file *)file)->real;
}

/* ---- Reading and writing ---- */

static bool is_wal(const struct file *f)
{
    return f->database != f;
}

static uint32_t number_at(const struct file *f, sqlite3_int64 offset)
{
    return is_wal(f) ? 0 : (uint32_t)(offset / PAGE + 1);
}

/* SQLite has a code for a bad sector, but takes it for damage only within a statement. */
static int read_as_is(sqlite3_file *file, void *to, int len, sqlite3_int64 offset)
{
    const int rc = real_of(file)->pMethods->xRead(real_of(file), to, len, offset);

    return rc == SQLITE_IOERR_CORRUPTFS ? SQLITE_CORRUPT : rc;
}

static int read_page(struct file *f, uint8_t *page, sqlite3_int64 offset)
{
    const uint32_t number = number_at(f, offset);
    const int rc = read_as_is(&f->base, page, PAGE, offset);

    if (rc != SQLITE_OK && rc != SQLITE_IOERR_SHORT_READ)
        return rc;
    if (page_sum_take(page, number))
        return SQLITE_OK;
    f->database->wrong_page = number ? (int64_t)number : -1;
    return SQLITE_CORRUPT;
}

/* Newer versions of SQLite read parts of the pages of a long value. */
static int read_part(struct file *f, uint8_t *to, int len, sqlite3_int64 offset)
{
    const int skipped = (int)(offset % PAGE);
    uint8_t page[PAGE];
    const int rc = skipped + len > PAGE ? SQLITE_CORRUPT : read_page(f, page, offset - skipped);

    if (!rc)
        memcpy(to, page + skipped, (size_t)len);
    return rc;
}

/* Recovery reads whole frames. A frame's checksum does not depend on that of its page, so SQLite
 * would accept a frame of which a power failure has lost only that. A wrong salt makes recovery end
 * there, as at any other torn frame. SQLite's other reads of whole frames ignore the salt. */
static int read_frame(sqlite3_file *file, uint8_t *frame, sqlite3_int64 offset)
{
    enum { SALT_AT = 8, SALT_BYTES = 8 };
    const int rc = read_as_is(file, frame, FRAME_HEADER_BYTES + PAGE, offset);
    uint8_t page[PAGE];

    if (!rc && !page_sum_take(memcpy(page, frame + FRAME_HEADER_BYTES, PAGE), 0))
        memset(frame + SALT_AT, 0, SALT_BYTES);
    return rc;
}

/* SQLite checks the headers of a WAL by itself. It reads the header of a database
 * without a lock, and reads it again as a part of the first page. */
static int file_read(sqlite3_file *file, void *to, int len, sqlite3_int64 offset)
{
    struct file *f = (struct file *)file;

    if (f->database->has_sums && is_wal(f) && len == FRAME_HEADER_BYTES + PAGE)
        return read_frame(file, to, offset);
    if (!f->database->has_sums || (is_wal(f) ? len != PAGE : offset + len <= HEADER_BYTES))
        return read_as_is(file, to, len, offset);
    if (is_wal(f) || (len == PAGE && offset % PAGE == 0))
        return read_page(f, to, offset);
    return read_part(f, to, len, offset);
}

static bool is_wal_header(int len, sqlite3_int64 offset)
{
    if (offset == 0)
        return len == WAL_HEADER_BYTES;
    return len == FRAME_HEADER_BYTES &&
           (offset - WAL_HEADER_BYTES) % (FRAME_HEADER_BYTES + PAGE) == 0;
}

/* SQLite itself takes only ENOSPC for a full disk. */
static int write_as_is(sqlite3_file *file, const void *from, int len, sqlite3_int64 offset)
{
    sqlite3_file *real = real_of(file);
    const int rc = real->pMethods->xWrite(real, from, len, offset);
    int error = 0;

    if (rc == SQLITE_IOERR_WRITE)
        (void)real->pMethods->xFileControl(real, SQLITE_FCNTL_LAST_ERRNO, &error);
    return fds_is_full(error) ? SQLITE_FULL : rc;
}

/* A write that cannot get a right checksum fails, so that it does not look like damage later. */
static int file_write(sqlite3_file *file, const void *from, int len, sqlite3_int64 offset)
{
    static const uint8_t zeros[PAGE_SUM_BYTES];
    struct file *f = (struct file *)file;
    uint8_t page[PAGE];

    if (!is_wal(f) && offset == 0 && len == PAGE && !f->has_sums)
        f->has_sums = page_sum_is_used(from); /* of a new database */
    if (f->database->has_sums && !(is_wal(f) && is_wal_header(len, offset))) {
        if (len != PAGE)
            return SQLITE_IOERR_WRITE;
        from = memcpy(page, from, PAGE);
        if (memcmp(page + PAGE - PAGE_SUM_BYTES, zeros, sizeof zeros) != 0)
            return SQLITE_IOERR_WRITE;
        page_sum_put(page, number_at(f, offset));
    }
    return write_as_is(file, from, len, offset);
}

/* A mapping would pass the checks. Without one SQLite reads. */
static int file_fetch(sqlite3_file *file, sqlite3_int64 offset, int len, void **out)
{
    *out = NULL;
    if (((struct file *)file)->has_sums)
        return SQLITE_OK;
    return real_of(file)->pMethods->xFetch(real_of(file), offset, len, out);
}

/* SQLite calls this without a page when it has read a new header of the WAL. */
static int file_unfetch(sqlite3_file *file, sqlite3_int64 offset, void *page)
{
    (void)(!page && FAILPOINT("store.header"));
    return real_of(file)->pMethods->xUnfetch(real_of(file), offset, page);
}

/* ---- What passes unchanged ---- */

#define PASS(name, parameters, ...) \
    static int pass_##name parameters \
    { \
        sqlite3_file *real = real_of(file); \
        return real->pMethods->x##name(__VA_ARGS__); \
    }
/* clang-format off */
PASS(Close, (sqlite3_file *file), real)
PASS(Truncate, (sqlite3_file *file, sqlite3_int64 size), real, size)
PASS(Sync, (sqlite3_file *file, int flags), real, flags)
PASS(FileSize, (sqlite3_file *file, sqlite3_int64 *size), real, size)
PASS(Lock, (sqlite3_file *file, int lock), real, lock)
PASS(Unlock, (sqlite3_file *file, int lock), real, lock)
PASS(CheckReservedLock, (sqlite3_file *file, int *out), real, out)
PASS(FileControl, (sqlite3_file *file, int op, void *argument), real, op, argument)
PASS(SectorSize, (sqlite3_file *file), real)
PASS(DeviceCharacteristics, (sqlite3_file *file), real)
PASS(ShmLock, (sqlite3_file *file, int at, int n, int flags), real, at, n, flags)
PASS(ShmUnmap, (sqlite3_file *file, int deletes), real, deletes)
/* clang-format on */

/* The VFS without locks has no shared memory. */
static int file_shm_map(sqlite3_file *file, int region, int size, int extends, void volatile **out)
{
    sqlite3_file *real = real_of(file);

    if (!real->pMethods->xShmMap)
        return SQLITE_CANTOPEN;
    return real->pMethods->xShmMap(real, region, size, extends, out);
}

static void file_shm_barrier(sqlite3_file *file)
{
    real_of(file)->pMethods->xShmBarrier(real_of(file));
}

static const sqlite3_io_methods methods = {.iVersion = 3,
                                           .xClose = pass_Close,
                                           .xRead = file_read,
                                           .xWrite = file_write,
                                           .xTruncate = pass_Truncate,
                                           .xSync = pass_Sync,
                                           .xFileSize = pass_FileSize,
                                           .xLock = pass_Lock,
                                           .xUnlock = pass_Unlock,
                                           .xCheckReservedLock = pass_CheckReservedLock,
                                           .xFileControl = pass_FileControl,
                                           .xSectorSize = pass_SectorSize,
                                           .xDeviceCharacteristics = pass_DeviceCharacteristics,
                                           .xShmMap = file_shm_map,
                                           .xShmLock = pass_ShmLock,
                                           .xShmBarrier = file_shm_barrier,
                                           .xShmUnmap = pass_ShmUnmap,
                                           .xFetch = file_fetch,
                                           .xUnfetch = file_unfetch};

/* ---- Opening ---- */

static int look_for_sums(struct file *f)
{
    uint8_t first[PAGE];
    const int rc = read_as_is(&f->base, first, PAGE, 0);

    if (rc != SQLITE_OK && rc != SQLITE_IOERR_SHORT_READ)
        return rc;
    f->has_sums = page_sum_is_used(first);
    return SQLITE_OK;
}

/* SQLite closes a file that has methods, also if this fails. */
static int vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *out)
{
    sqlite3_vfs *real = vfs->pAppData;
    struct file *f = (struct file *)file;
    int rc;

    if (!(flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)))
        return real->xOpen(real, name, file, flags, out);
    *f = (struct file){.database = f};
    if (flags & SQLITE_OPEN_WAL)
        f->database = (struct file *)sqlite3_database_file_object(name);
    real_of(file)->pMethods = NULL;
    rc = real->xOpen(real, name, real_of(file), flags, out);
    file->pMethods = real_of(file)->pMethods ? &methods : NULL;
    return rc || is_wal(f) ? rc : look_for_sums(f);
}

/* SQLite follows the links of a path once, and uses the names that it found from then on. This
 * leaves FDS_PATH as it is. */
static int keep_path(sqlite3_vfs *vfs, const char *path, int size, char *out)
{
    (void)vfs;
    return snprintf(out, (size_t)size, "%s", path) < size ? SQLITE_OK : SQLITE_CANTOPEN;
}

static int (*system_open)(const char *path, int flags, int mode);

/* A read that updates the access time waits for the journal of the file system. While the disk
 * hangs, that would block even reads of cached pages, and the member could not tell its health.
 * Only the owner of a file may set the flag; others read as usual. */
static int open_without_atime(const char *path, int flags, int mode)
{
    const int fd = system_open(path, flags | O_NOATIME, mode);

    return fd < 0 && errno == EPERM ? system_open(path, flags, mode) : fd;
}

/* All of SQLite's own VFSs share one table of system calls. */
static void avoid_atime(sqlite3_vfs *real)
{
    system_open = (int (*)(const char *, int, int))real->xGetSystemCall(real, "open");
    if (system_open)
        (void)real->xSetSystemCall(real, "open", (sqlite3_syscall_ptr)open_without_atime);
}

enum { EXCLUSIVE, EXCLUSIVE_BY_FD, UNLOCKED, KINDS };
static const char *const names[KINDS] = {"quorumfs", "quorumfs-by-fd", "quorumfs-unlocked"};

/* With unix-excl a transaction needs no locks on the file. If a VFS is missing, each open fails and
 * says so. */
static void set_up(void)
{
    static sqlite3_vfs all[KINDS];

    /* SQLite counts the memory that it takes, under one lock for all threads. Nobody asks for that
     * count. Where a test has used SQLite before, this is refused, and it goes on counting. */
    (void)sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    for (int kind = 0; kind < KINDS; kind++) {
        sqlite3_vfs *real = sqlite3_vfs_find(kind == UNLOCKED ? "unix-none" : "unix-excl");

        if (!real)
            continue;
        if (kind == EXCLUSIVE)
            avoid_atime(real);
        all[kind] = *real;
        all[kind].zName = names[kind];
        all[kind].szOsFile += (int)sizeof(struct file);
        all[kind].pAppData = real;
        all[kind].xOpen = vfs_open;
        if (kind == EXCLUSIVE_BY_FD)
            all[kind].xFullPathname = keep_path;
        (void)sqlite3_vfs_register(&all[kind], 0);
    }
}

static const char *name_of(int kind)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, set_up);
    return names[kind];
}

const char *vfs_exclusive(const char *path)
{
    return name_of(strncmp(path, FDS_PATH, strlen(FDS_PATH)) ? EXCLUSIVE : EXCLUSIVE_BY_FD);
}

const char *vfs_unlocked(void)
{
    return name_of(UNLOCKED);
}

/* ---- Asking ---- */

/* NULL: the connection has no such file. */
static struct file *file_of(sqlite3 *db)
{
    sqlite3_file *file = NULL;

    if (db)
        (void)sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file);
    return file && file->pMethods == &methods ? (struct file *)file : NULL;
}

bool vfs_has_sums(sqlite3 *db)
{
    const struct file *f = file_of(db);

    return f && f->has_sums;
}

bool vfs_tell_wrong_page(sqlite3 *db, char *text, int size)
{
    struct file *f = file_of(db);

    if (!f || !f->wrong_page)
        return false;
    if (f->wrong_page < 0)
        snprintf(text, (size_t)size, "a page of its write-ahead log has a wrong checksum");
    else
        snprintf(text, (size_t)size, "page %" PRId64 " has a wrong checksum", f->wrong_page);
    f->wrong_page = 0;
    return true;
}
