/* A VFS of SQLite with three files: the database, the target of VACUUM INTO, and journals, which
 * take all that is written and keep nothing. */
#include "store/disk/frozen.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "store/base/err.h"

#define SOURCE "frozen"
#define TARGET "into"

enum { HEADER_WRITE_VERSION = 18, HEADER_READ_VERSION = 19, ROLLBACK_JOURNAL = 1, SECTOR = 4096 };

struct file {
    sqlite3_file base;
    struct frozen *owner;
    int fd; /* -1: a journal */
};

static int fail(struct file *f, int error)
{
    const bool full = error == ENOSPC || error == EDQUOT || error == EFBIG;

    f->owner->err = full ? QE_DISKFULL : error == ENOMEM ? QE_NOMEM : QE_IO;
    return full ? SQLITE_FULL : SQLITE_IOERR;
}

static int file_size(sqlite3_file *file, sqlite3_int64 *size)
{
    struct file *f = (struct file *)file;
    struct stat st = {.st_size = 0};

    if (f->fd >= 0 && fstat(f->fd, &st))
        return fail(f, errno);
    *size = st.st_size;
    return SQLITE_OK;
}

static int check_page(struct frozen *f, uint8_t *page, ssize_t len, int64_t offset)
{
    if (len != STORE_PAGE_SIZE)
        return 0;
    if (offset == 0)
        f->has_sums = page_sum_is_used(page);
    if (!f->has_sums || page_sum_take(page, (uint32_t)(offset / STORE_PAGE_SIZE + 1)))
        return 0;
    f->wrong_page = offset / STORE_PAGE_SIZE + 1;
    f->err = QE_CORRUPT;
    return f->err;
}

/* The header is made to say that there is no WAL. */
static int read_bytes(struct file *f, void *to, int len, sqlite3_int64 offset)
{
    const ssize_t n = f->fd < 0 ? 0 : pread(f->fd, to, (size_t)len, offset);
    uint8_t *bytes = to;

    if (n < 0)
        return fail(f, errno);
    if (!f->owner->err && f->owner->check)
        f->owner->err = f->owner->check(f->owner->data);
    if (f->owner->err)
        return SQLITE_IOERR;
    if (f->fd == f->owner->fd && check_page(f->owner, bytes, n, offset))
        return SQLITE_CORRUPT;
    if (offset == 0 && n > HEADER_READ_VERSION)
        bytes[HEADER_WRITE_VERSION] = bytes[HEADER_READ_VERSION] = ROLLBACK_JOURNAL;
    memset(bytes + n, 0, (size_t)(len - n));
    return n < len ? SQLITE_IOERR_SHORT_READ : SQLITE_OK;
}

/* Newer versions of SQLite read parts of the pages of a long value. */
static int file_read(sqlite3_file *file, void *to, int len, sqlite3_int64 offset)
{
    struct file *f = (struct file *)file;
    const int skipped = (int)(offset % STORE_PAGE_SIZE);
    uint8_t page[STORE_PAGE_SIZE];
    int rc;

    if (len == STORE_PAGE_SIZE || skipped + len > STORE_PAGE_SIZE)
        return read_bytes(f, to, len, offset);
    rc = read_bytes(f, page, sizeof page, offset - skipped);
    if (rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ)
        memcpy(to, page + skipped, (size_t)len);
    return rc;
}

static int file_write(sqlite3_file *file, const void *from, int len, sqlite3_int64 offset)
{
    struct file *f = (struct file *)file;
    uint8_t page[STORE_PAGE_SIZE];

    if (f->fd == f->owner->fd && f->owner->has_sums && len == STORE_PAGE_SIZE) {
        from = memcpy(page, from, sizeof page);
        page_sum_put(page, (uint32_t)(offset / STORE_PAGE_SIZE + 1));
    }
    for (ssize_t done = 0; f->fd >= 0 && done < len;) {
        const ssize_t n =
            pwrite(f->fd, (const char *)from + done, (size_t)(len - done), offset + done);

        if (n < 0 && errno != EINTR)
            return fail(f, errno);
        done += n > 0 ? n : 0;
    }
    return SQLITE_OK;
}

static int file_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    struct file *f = (struct file *)file;

    return f->fd >= 0 && ftruncate(f->fd, size) ? fail(f, errno) : SQLITE_OK;
}

static int do_nothing(sqlite3_file *file)
{
    (void)file;
    return SQLITE_OK;
}

static int do_nothing_with(sqlite3_file *file, int argument)
{
    (void)file, (void)argument;
    return SQLITE_OK;
}

static int is_reserved(sqlite3_file *file, int *out)
{
    (void)file;
    *out = 0;
    return SQLITE_OK;
}

static int file_control(sqlite3_file *file, int op, void *argument)
{
    (void)file, (void)op, (void)argument;
    return SQLITE_NOTFOUND;
}

static int sector_size(sqlite3_file *file)
{
    (void)file;
    return SECTOR;
}

static int vfs_open(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *out)
{
    static const sqlite3_io_methods methods = {.iVersion = 1,
                                               .xClose = do_nothing,
                                               .xRead = file_read,
                                               .xWrite = file_write,
                                               .xTruncate = file_truncate,
                                               .xSync = do_nothing_with,
                                               .xFileSize = file_size,
                                               .xLock = do_nothing_with,
                                               .xUnlock = do_nothing_with,
                                               .xCheckReservedLock = is_reserved,
                                               .xFileControl = file_control,
                                               .xSectorSize = sector_size,
                                               .xDeviceCharacteristics = do_nothing};
    struct frozen *owner = vfs->pAppData;
    int fd = -1;

    file->pMethods = NULL;
    if (flags & SQLITE_OPEN_MAIN_DB)
        fd = strcmp(name, TARGET) == 0 ? owner->into_fd : owner->fd;
    else if (!(flags & SQLITE_OPEN_MAIN_JOURNAL))
        return SQLITE_CANTOPEN;
    *(struct file *)file = (struct file){{&methods}, owner, fd};
    if (out)
        *out = flags;
    return SQLITE_OK;
}

static int vfs_delete(sqlite3_vfs *vfs, const char *name, int sync)
{
    (void)vfs, (void)name, (void)sync;
    return SQLITE_OK;
}

static int vfs_access(sqlite3_vfs *vfs, const char *name, int flags, int *out)
{
    (void)vfs, (void)name, (void)flags;
    *out = 0;
    return SQLITE_OK;
}

static int vfs_full_path(sqlite3_vfs *vfs, const char *name, int size, char *out)
{
    (void)vfs;
    snprintf(out, (size_t)size, "%s", name);
    return SQLITE_OK;
}

int frozen_open(struct frozen *f, struct conn *conn)
{
    const sqlite3_vfs *usual = sqlite3_vfs_find(NULL);
    int rc;

    *conn = (struct conn){0};
    f->conn = conn;
    f->err = 0;
    f->into_fd = -1;
    f->vfs = usual ? *usual : (sqlite3_vfs){0};
    if (!usual)
        return QE_NOMEM;
    snprintf(f->vfs_name, sizeof f->vfs_name, "quorumfs-%p", (void *)f);
    f->vfs.zName = f->vfs_name;
    f->vfs.szOsFile = sizeof(struct file);
    f->vfs.pAppData = f;
    f->vfs.xOpen = vfs_open;
    f->vfs.xDelete = vfs_delete;
    f->vfs.xAccess = vfs_access;
    f->vfs.xFullPathname = vfs_full_path;
    rc = sqlite3_vfs_register(&f->vfs, 0);
    if (!rc)
        rc = sqlite3_open_v2(SOURCE, &conn->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX,
                             f->vfs_name);
    return rc ? conn_error(conn, rc)
              : conn_exec(conn, "PRAGMA temp_store = MEMORY; PRAGMA secure_delete = OFF; "
                                "PRAGMA journal_mode = OFF; PRAGMA cell_size_check = ON");
}

int frozen_vacuum_into(struct frozen *f, int fd, int level)
{
    int reserved = PAGE_SUM_BYTES, err;

    f->into_fd = fd;
    if (level >= STORE_SUMS_LEVEL)
        (void)sqlite3_file_control(f->conn->db, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
    err = conn_exec(f->conn, "VACUUM INTO '" TARGET "'");
    return err ? err : page_sum_put_all(fd);
}

int frozen_close(struct frozen *f, int err)
{
    conn_close(f->conn);
    if (f->wrong_page)
        snprintf(f->conn->msg, sizeof f->conn->msg, "page %" PRId64 " has a wrong checksum",
                 f->wrong_page);
    (void)sqlite3_vfs_unregister(&f->vfs);
    return f->err ? f->err : err;
}
