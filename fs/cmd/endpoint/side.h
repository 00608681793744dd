/* One side of a comparison or of a copy: a directory of this machine, a revision in .quorum/at, or
 * a member's listing. Its names are reached without following a symbolic link. A link that somebody
 * has put into the tree would otherwise lead a command of root out of it. */
#ifndef QFS_FS_CMD_ENDPOINT_SIDE_H
#define QFS_FS_CMD_ENDPOINT_SIDE_H

#include <sys/stat.h>

#include "replica/tokens.h"
#include "store/base/buf.h"

#define OWNER_ANY UINT32_MAX /* as for chown(2): whatever a name has is right */

struct owner {
    uint32_t uid, gid;
};

struct side {
    int root;           /* owned; -1: none */
    const char *top;    /* the path of the tree that `root` stands for, */
    const char *name;   /* or, if this is not NULL, that this name in `root` stands for */
    const char *said;   /* what messages call `top`; NULL: its path in the tree */
    bool may_have_acls; /* side_stat then gives the rights of the group, not the mask of an ACL */
    bool met_acl;
    bool limits_writers; /* side_stat leaves only the owner to write what everybody may write */
    bool met_open_mode;
    const struct owner *owner; /* side_stat gives this one to all names; may be NULL */

    mode_t file_mode; /* and this one to all files, unless it is 0 */
    mode_t dir_mode;  /* likewise for directories */
    bool
        is_open_to_owner; /* and rights with which the owner can read all, and change directories */
    bool narrows_group;   /* our group gets no more than others, unless it is the name's own */
    const char *narrowed; /* at last this path gets the mode and owner of `narrow`; may be NULL */
    struct {
        mode_t mode;
        struct owner owner;
    } narrow;

    /* If this is not NULL, it is all that the side has. `fetch` gives an entry its content, and
     * returns 0 or an errno. */
    struct path_listing *listing;
    int (*fetch)(void *data, struct path_entry *e);
    void *fetch_data;
    void (*release)(void *fetch_data); /* for side_close; NULL: the listing is borrowed */

    char *dir; /* owned; the directory that was opened last, */
    int dir_fd;
};

#define SIDE_EMPTY ((struct side){.root = -1, .top = "", .listing = &(struct path_listing){0}})

struct side_entry {
    int dir;                   /* borrowed until the side is used again */
    const char *name;          /* in it; "." for the root */
    struct path_entry *listed; /* if this is not NULL, the two above are not set */
    struct side *side;         /* of `listed` */
};

/* A path of the tree as it is from the top of the side, which is "". */
const char *side_below(const struct side *s, const char *path);

/* All of these return 0 or an errno. */

/* Opens the directory in which a path of the tree lies. ENOENT: there is none. */
int side_find(struct side *s, const char *path, struct side_entry *out);
/* ENOENT: there is no such name. */
int side_stat(struct side *s, const char *path, struct side_entry *entry, struct stat *st);
/* EACCES: the listing has only the name or the status of this entry. */
int side_check_readable(const struct path_entry *e);
/* Opens a file or a directory for reading. Returns the descriptor, or -1 with errno. */
int side_open(const struct side_entry *e);
/* Replaces `out` by the content of a file, or the target of a symbolic link. */
int side_content(const struct side_entry *e, mode_t mode, struct buf *out);
/* Whether a file has these bytes. It needs no more of a listing than its hashes. */
int side_has_content(const struct side_entry *e, const struct stat *st, const struct buf *bytes,
                     bool *out);
/* Replaces `out` by the user.* attributes. side_next_xattr takes them apart. */
int side_xattrs(const struct side_entry *e, mode_t mode, struct buf *out);

/* The revision of its last change; 0: a token may not know that. It needs a side of the tree. */
int side_mod_revision(const struct side_entry *e, int64_t *out);

int side_has_lease(const struct side_entry *e, bool *leased); /* it needs such a side too */

struct side_xattr {
    const char *name;
    const void *value;
    size_t len;
};
/* `at` begins with 0. False: there are no more. */
bool side_next_xattr(const struct buf *xattrs, size_t *at, struct side_xattr *out);
/* Finds the attribute of that name. */
bool side_find_xattr(const struct buf *xattrs, const char *name, struct side_xattr *out);

/* To be called when directories were removed or replaced. */
void side_forget(struct side *s);
void side_close(struct side *s);

#endif
