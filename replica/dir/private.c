#include "replica/dir/private.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replica/dir/dir.h"
#include "store/base/err.h"
#include "store/base/log.h"

enum { NOT_OWNER = S_IRWXG | S_IRWXO };

/* Narrows the mode of `name`, and returns 0 or an errno. `before` gets the old mode. A link is
 * followed, since it may lead to a log on another disk. */
static int narrow(int dir, const char *name, mode_t *before)
{
    struct stat st;

    *before = 0;
    if (fstatat(dir, name, &st, 0))
        return 0; /* whoever needs it reports that */
    *before = st.st_mode;
    if (!(st.st_mode & NOT_OWNER))
        return 0;
    if (st.st_mode & S_ISVTX)
        return EPERM; /* such as /tmp, which others need */
    return fchmodat(dir, name, st.st_mode & ALLPERMS & ~(mode_t)NOT_OWNER, 0) ? errno : 0;
}

/* Whether somebody has put a link there who could not have chosen the daemon's files otherwise. */
static bool is_foreign_link(int dir, const char *name)
{
    struct stat link, top;

    return !fstatat(dir, name, &link, AT_SYMLINK_NOFOLLOW) && S_ISLNK(link.st_mode) &&
           link.st_uid != 0 && link.st_uid != geteuid() &&
           (fstat(dir, &top) || link.st_uid != top.st_uid);
}

/* The directory may belong to another user, as a container's volume does. Then the modes of the
 * files have to do. */
int private_make(const char *path, struct buf *why)
{
    DIR *dir = opendir(path);
    bool was_readable = false, stays_open;
    mode_t dir_mode, mode;
    int err = 0;

    umask(NOT_OWNER);
    if (!dir)
        return 0; /* taking the lock reports that */
    stays_open = narrow(dirfd(dir), ".", &dir_mode) != 0;
    for (const struct dirent *e; !err && (e = readdir(dir));) {
        int error;

        if (!dir_is_own_file(e->d_name))
            continue;
        if (is_foreign_link(dirfd(dir), e->d_name)) {
            buf_printf(why, "\"%s/%s\" is a symbolic link of another user; remove it", path,
                       e->d_name);
            err = QE_ACCES;
            break;
        }
        error = narrow(dirfd(dir), e->d_name, &mode);
        was_readable |= S_ISREG(mode) && mode & S_IROTH && dir_mode & S_IXOTH;
        if (error && stays_open) {
            buf_printf(why,
                       "other users can get at \"%s/%s\", and its mode cannot be changed: %s; give "
                       "the data directory to the daemon's user",
                       path, e->d_name, strerror(error));
            err = QE_ACCES;
        }
    }
    closedir(dir);
    if (was_readable && !err)
        log_warn("replica",
                 "the files in \"%s\" were readable by all users, and are private now; if others "
                 "could reach that directory, change the secrets in the tree",
                 path);
    return err;
}
