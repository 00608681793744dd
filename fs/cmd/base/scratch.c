#include "fs/cmd/base/scratch.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_PREFIX ".quorumfs-backup-"
#define DIRECTORY_PREFIX ".quorumfs-check-"
/* A directory is locked by a file in it, since NFS shows only locks of files to other machines. */
#define LOCK_NAME "in-use"

enum { OPEN_SAFELY = O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, TRIES = 10 };

static bool is_mine(int dir, const char *name, mode_t type)
{
    struct stat st;

    return !fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) && (st.st_mode & S_IFMT) == type &&
           st.st_uid == geteuid();
}

static void remove_unused_file(int dir, const char *name)
{
    const int fd = openat(dir, name, O_RDWR | OPEN_SAFELY);

    if (fd < 0)
        return;
    if (!flock(fd, LOCK_EX | LOCK_NB))
        (void)unlinkat(dir, name, 0);
    close(fd);
}

static void remove_unused_directory(int dir, const char *name)
{
    const int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | OPEN_SAFELY);
    int lock;

    if (fd < 0)
        return;
    lock = openat(fd, LOCK_NAME, O_RDWR | O_CREAT | OPEN_SAFELY, 0600);
    if (lock >= 0) {
        const bool unused = !flock(lock, LOCK_EX | LOCK_NB);

        if (unused)
            cleanup_files_in(fd);
        close(lock); /* NFS keeps a name for a removed file while it is open */
        if (unused)
            (void)unlinkat(dir, name, AT_REMOVEDIR);
    }
    close(fd);
}

/* What cannot be removed does not hold up a backup. The next one tries again. */
static void remove_leftovers(const char *path)
{
    DIR *dir = opendir(path);

    if (!dir)
        return;
    for (const struct dirent *entry; (entry = readdir(dir));) {
        const char *name = entry->d_name;
        const int fd = dirfd(dir);

        if (!fnmatch(FILE_PREFIX "??????", name, 0) && is_mine(fd, name, S_IFREG))
            remove_unused_file(fd, name);
        else if (!fnmatch(DIRECTORY_PREFIX "??????", name, 0) && is_mine(fd, name, S_IFDIR))
            remove_unused_directory(fd, name);
    }
    closedir(dir);
}

static int create(struct client *c, enum cleanup_kind kind, const char *dir, char **path)
{
    const char *prefix = kind == CLEANUP_FILE ? FILE_PREFIX : DIRECTORY_PREFIX;
    int fd, error;

    *path = client_format(c, "%s/%sXXXXXX", dir, prefix);
    if (kind == CLEANUP_FILE)
        return mkostemp(*path, O_CLOEXEC);
    if (!mkdtemp(*path))
        return -1;
    fd = open(client_format(c, "%s/" LOCK_NAME, *path), O_RDWR | O_CREAT | OPEN_SAFELY, 0600);
    error = errno;
    if (fd < 0)
        (void)rmdir(*path);
    errno = error;
    return fd;
}

/* False if another command took it for a leftover before it was locked. The lock is a shared one,
 * because on NFS an exclusive one would keep SQLite from reading the file. Where the file system
 * has no locks, nobody gets the lock for removing it either. */
static bool hold(int fd)
{
    struct stat st;

    if (flock(fd, LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK)
        return false;
    return !fstat(fd, &st) && st.st_nlink > 0;
}

int scratch_make(struct client *c, enum cleanup_kind kind, const char *dir, char **path)
{
    assert(kind == CLEANUP_FILE || kind == CLEANUP_SCRATCH);
    remove_leftovers(dir);
    for (int i = 0; i < TRIES; i++) {
        const int fd = create(c, kind, dir, path);

        if (fd < 0 && errno != ENOENT)
            return -1;
        if (fd < 0) /* `dir` is missing, or another command has removed the new directory */
            continue;
        if (hold(fd)) {
            cleanup_note(kind, *path);
            return fd;
        }
        close(fd);
        errno = EBUSY;
    }
    return -1;
}
