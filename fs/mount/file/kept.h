/* The record of the names and attributes that the kernel may keep, and what takes them back.
 * fs/mount/fresh/README.md has the rules.
 *
 * All goes by the keys of store_entry_touches: the number of an inode, or the hash of a name. Keys
 * can share a slot. That only makes the kernel keep less. Any thread may call these functions. */
#ifndef QFS_FS_KEPT_H
#define QFS_FS_KEPT_H

#include "fs/mount/fs.h"
#include "store/base/failpoint.h"

/* The longest timeout that the kernel gets. Tests use a long one, so that it hides no fault. */
#define KEPT_NS (FAILPOINT("fs.keep.long") ? INT64_C(20000000000) : INT64_C(50000000))
/* The timeout begins when the caller runs again. A fence allows for a caller that is so late. */
#define KEPT_LATE_NS INT64_C(500000000)

int kept_open(struct fs *fs); /* 0 or QE_NOMEM */
void kept_close(struct fs *fs);

/* ---- Grants ---- */

/* The place of a file in the tree. */
struct kept_place {
    uint64_t reached; /* replica_reached, before the store was read */
    uint64_t name;    /* the key of its name */
    uint64_t top;     /* that of the first name of its path, or STORE_TOUCHES_BELOW */
};
/* Whether etcd's clients have written lately. Only then is it worth finding `top`. */
bool kept_wants_top(struct fs *fs);
/* These two record a grant. They return false if the kernel must not keep it. */
bool kept_add_name(struct fs *fs, const struct kept_place *place, fuse_ino_t dir, bool missing);
bool kept_add_attributes(struct fs *fs, const struct kept_place *place, fuse_ino_t node);

/* ---- Taking back ---- */

void kept_heard(struct fs *fs, uint64_t index, const void *entry, size_t len); /* replica's hook */
void kept_switching(struct fs *fs, bool begins);                               /* replica's hook */
/* A system call on this mount is about to change the name. */
void kept_take_name(struct fs *fs, uint64_t name);
/* The kernel drops the attributes of the node, if it may have kept them. */
void kept_take_attributes(struct fs *fs, fuse_ino_t node);
/* Ends old grants. If the read lease has `lapsed`, it takes all attributes back. Returns whether
 * grants are left. */
bool kept_expire(struct fs *fs, bool lapsed);

/* ---- Fences ---- */

struct kept_fence {
    int64_t names_ns; /* the names have run out then, unless their caller ran late */
    uint64_t index;   /* the last entry that may touch the directory */
    uint64_t heard;   /* the last entry of all */
    bool by_time;     /* the replayer will not put these names right */
};
/* Whether the kernel may have wrong names in the directory. `out` may be NULL. */
bool kept_is_fenced(struct fs *fs, fuse_ino_t dir, struct kept_fence *out);
/* Whether an entry after `index` may have touched the name. */
bool kept_is_touched(struct fs *fs, uint64_t name, uint64_t index);
/* Whether the kernel may have known the file that has this name by another one at that time. */
bool kept_was_renamed(struct fs *fs, uint64_t name, int64_t at_ns);

#endif
