/* Writes one file in a transaction. Each `put --ttl` has a lease of its own, which has to end when
 * its file no longer needs it. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fs/cmd/endpoint/mount/control.h"
#include "fs/cmd/endpoint/mount/txn.h"
#include "store/base/fds.h"
#include "store/base/units.h"

#define LEASE_XATTR "user.quorum.lease"

bool mount_note_lease(struct update *u, const struct side_entry *e)
{
    char file[32 + NAME_MAX], name[STORE_LEASE_NAME_MAX + 1] = "";
    struct mount_update *txn = u->txn;

    snprintf(file, sizeof file, "/proc/self/fd/%d/%s", e->dir, e->name);
    if (lgetxattr(file, LEASE_XATTR, name, sizeof name - 1) <= 0)
        return false;
    if (!strncmp(name, SERVED_TTL_LEASE, strlen(SERVED_TTL_LEASE)) &&
        txn->n_old_leases < SERVED_TTL_LEASES_DROPPED)
        txn->old_leases[txn->n_old_leases++] =
            client_format(u->c, "%s/leases/%s", mount_control(u->c), name);
    return true;
}

/* The static functions return 0, an errno or MOUNT_NO_LEASE. */
static int attach_new_lease(struct update *u, int fd, int64_t ttl_ns)
{
    struct client *c = u->c;
    char *dir = client_format(c, "%s/leases/" SERVED_TTL_LEASE "XXXXXX", mount_control(c));
    const char *name = strrchr(dir, '/') + 1;
    int error = mount_make_lease(c, dir);

    if (error)
        return error;
    u->txn->new_lease = dir;
    error = mount_write(c, dir, "ttl", client_format(c, "%" PRId64 "ms", ttl_ns / MS));
    if (error)
        return error;
    return fsetxattr(fd, LEASE_XATTR, name, strlen(name), 0) ? errno : 0;
}

/* Only the owner may call chmod, even for the mode that the file has. */
static int set_mode(int fd, mode_t mode)
{
    struct stat st;

    return fstat(fd, &st) || ((st.st_mode & 07777) != mode && fchmod(fd, mode)) ? errno : 0;
}

static int write_file(struct update *u, const struct side_entry *e,
                      const struct update_value *value)
{
    const bool had_lease = mount_note_lease(u, e);
    const int fd =
        openat(e->dir, e->name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0666);
    int error;

    if (fd < 0)
        return errno;
    error = fds_write_all(fd, value->content.data, value->content.len);
    if (!error && value->ttl_ns)
        error = attach_new_lease(u, fd, value->ttl_ns);
    else if (!error && had_lease && fsetxattr(fd, LEASE_XATTR, "", 0, 0))
        error = errno;
    if (!error && value->mode)
        error = set_mode(fd, value->mode);
    return close(fd) && !error ? errno : error;
}

int mount_put(struct update *u, const struct update_value *value)
{
    struct side_entry e;
    int error = side_find(&u->tree, u->path, &e);

    if (!error)
        error = write_file(u, &e, value);
    if (error == MOUNT_NO_LEASE)
        return client_fail(u->c, "nothing was changed: %s", mount_strerror(error));
    return error ? update_fail(u, "write", u->path, error) : 0;
}

/* If that fails, the lease ends when its time is over. */
static void drop_unused_lease(struct client *c, const char *dir)
{
    DIR *keys = dir ? opendir(client_format(c, "%s/keys", dir)) : NULL;
    int n = 0;

    if (!keys)
        return;
    while (readdir(keys))
        n++;
    closedir(keys);
    if (n == 2)
        (void)rmdir(dir);
}

void mount_drop_leases(struct update *u)
{
    if (!u->txn->is_committed)
        drop_unused_lease(u->c, u->txn->new_lease);
    for (size_t i = 0; u->txn->is_committed && i < u->txn->n_old_leases; i++)
        drop_unused_lease(u->c, u->txn->old_leases[i]);
}
