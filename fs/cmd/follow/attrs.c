#include "fs/cmd/follow/attrs.h"

#include <endian.h>
#include <errno.h>
#include <linux/limits.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#define LABEL_XATTR "security.selinux"
#define ACL_XATTR "system.posix_acl_access"

/* Only root may set one without the right to write. */
void attrs_set(const struct side_entry *e, const char *name, const void *value, size_t len)
{
    const int fd = side_open(e);
    struct stat st;

    if (fd < 0)
        return;
    if (fsetxattr(fd, name, value, len, 0) && errno == EACCES && !fstat(fd, &st) &&
        !fchmod(fd, st.st_mode | S_IWUSR)) {
        (void)fsetxattr(fd, name, value, len, 0);
        (void)fchmod(fd, st.st_mode);
    }
    close(fd);
}

ssize_t attrs_get(const struct side_entry *e, const char *name, char *value)
{
    const int fd = side_open(e);
    const ssize_t len = fd < 0 ? -1 : fgetxattr(fd, name, value, XATTR_SIZE_MAX);

    if (fd >= 0)
        close(fd);
    return len;
}

uint64_t attrs_acl_hash(const struct side_entry *e)
{
    char acl[XATTR_SIZE_MAX];
    const ssize_t len = attrs_get(e, ACL_XATTR, acl);

    return len > 0 ? listing_hash(acl, (size_t)len) : 0;
}

static int unless_absent(int error)
{
    return error == ENODATA || error == ENOTSUP ? 0 : error;
}

/* Setting an ACL sets the mode too, which must not be wider than `mode` even for a moment. */
static void limit_acl(char *acl, size_t len, mode_t mode)
{
    struct posix_acl_xattr_entry e;

    for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof e <= len; at += sizeof e) {
        memcpy(&e, acl + at, sizeof e);
        if (le16toh(e.e_tag) == ACL_MASK)
            e.e_perm &= htole16((uint16_t)((mode & S_IRWXG) >> 3));
        if (le16toh(e.e_tag) == ACL_OTHER)
            e.e_perm &= htole16(mode & S_IRWXO);
        memcpy(acl + at, &e, sizeof e);
    }
}

/* Without an ACL to set, this removes the one that the file may have inherited. */
int attrs_copy_access(const struct side_entry *from, const struct side_entry *to, mode_t mode)
{
    char acl[XATTR_SIZE_MAX];
    const ssize_t len = attrs_get(from, ACL_XATTR, acl);
    int fd, error = len < 0 ? unless_absent(errno) : 0;

    if (error)
        return error;
    fd = side_open(to);
    if (fd < 0)
        return errno;
    limit_acl(acl, len > 0 ? (size_t)len : 0, mode);
    if (len > 0 && fsetxattr(fd, ACL_XATTR, acl, (size_t)len, 0))
        error = errno;
    if (len <= 0 && fremovexattr(fd, ACL_XATTR))
        error = unless_absent(errno);
    if (!error && fchmod(fd, mode & 07777))
        error = errno;
    close(fd);
    return error;
}

/* A policy may forbid even setting the label that a file has already. */
int attrs_copy_label(const struct side_entry *from, const struct side_entry *to)
{
    char label[XATTR_SIZE_MAX], present[XATTR_SIZE_MAX];
    const ssize_t len = attrs_get(from, LABEL_XATTR, label);
    int fd, error;

    if (len <= 0 ||
        (attrs_get(to, LABEL_XATTR, present) == len && !memcmp(label, present, (size_t)len)))
        return 0;
    fd = side_open(to);
    if (fd < 0)
        return errno;
    error = fsetxattr(fd, LABEL_XATTR, label, (size_t)len, 0) ? unless_absent(errno) : 0;
    close(fd);
    return error;
}
