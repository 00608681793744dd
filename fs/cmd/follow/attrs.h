/* The extended attributes and permissions of local files. */
#ifndef QFS_FS_CMD_FOLLOW_ATTRS_H
#define QFS_FS_CMD_FOLLOW_ATTRS_H

#include <sys/types.h>

#include "fs/cmd/endpoint/side.h"

/* It may do nothing, since not each file system has attributes. */
void attrs_set(const struct side_entry *e, const char *name, const void *value, size_t len);
/* Returns its length, or -1. `value` has XATTR_SIZE_MAX bytes. */
ssize_t attrs_get(const struct side_entry *e, const char *name, char *value);
/* 0: the file has no ACL. */
uint64_t attrs_acl_hash(const struct side_entry *e);
/* Gives the file `to` the ACL of the file `from`, and then that mode. Until then `to` should be
 * closed, because with an ACL the group's bits are its mask. 0 or an errno. */
int attrs_copy_access(const struct side_entry *from, const struct side_entry *to, mode_t mode);
/* The same for its SELinux label, if it has one. */
int attrs_copy_label(const struct side_entry *from, const struct side_entry *to);

#endif
