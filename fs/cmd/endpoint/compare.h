/* Finds what differs between two sides, below a path of the tree. */
#ifndef QFS_FS_CMD_ENDPOINT_COMPARE_H
#define QFS_FS_CMD_ENDPOINT_COMPARE_H

#include "fs/cmd/base/client.h"
#include "fs/cmd/endpoint/side.h"
#include "fs/common/progress.h"

struct json_object;

enum change_kind { CHANGE_ADDED, CHANGE_CHANGED, CHANGE_REMOVED, CHANGE_KINDS };

struct change {
    char *path; /* owned; from the root of the tree */
    enum change_kind kind;
    mode_t type; /* S_IFREG, S_IFDIR or S_IFLNK */
    bool spared; /* it is not to be made (spare.h) */
    bool same;   /* it is listed as changed, but both sides are known to be equal */
};

/* A directory comes before what is in it. A name that changes its type is removed, and then
 * added. */
struct changes {
    struct change *list; /* owned */
    size_t n, cap;
};

struct comparison {
    struct client *c;
    struct side *old, *new;
    const struct side *anchor; /* at whose top the patterns of --exclude begin; NULL: `new` */
    bool names_only;  /* whatever both sides have counts as changed, and is not looked at */
    bool is_shallow;  /* `deep` means one level */
    bool owners;      /* owner and group count */
    bool own_groups;  /* a group counts if this process may put it back */
    bool lost_xattrs; /* an attribute that only the old side has counts */
    bool plain;     /* the old side is a local copy, which has no attributes and no set-id files */
    bool lenient;   /* what may not be read is a warning, and is counted in `unread` */
    bool is_quiet;  /* it gets no warning */
    bool skips_git; /* a .git that only the new side has counts as excluded, with a warning */
    bool skips_tokens; /* so does the directory of the tokens' rights, without a warning */
    size_t unread;
    struct progress *progress; /* counts names; may be NULL */
    struct changes changes;

    struct buf old_bytes, new_bytes;
};

/* Appends to k->changes. `deep`: with all that is below the path. A name that --exclude matches is
 * not looked at: if the old side has it, it is listed as removed and spared. 0 or an exit status.
 */
int compare(struct comparison *k, const char *path, bool deep);
/* Appends the directories above the path that k->old lacks. 0 or an exit status. */
int compare_add_parents(struct comparison *k, const char *path);
/* Says that a path of a side cannot be read. Returns an exit status, or 0 after a warning. */
int compare_unreadable(struct comparison *k, const struct side *s, const char *path, int error);
/* The mode that a name has in such a local copy. */
mode_t compare_plain_mode(mode_t mode);
/* Whether the file is this user's, and `gid` is another of this user's groups than its own. */
bool compare_may_regroup(const struct stat *st, gid_t gid);
void compare_fini(struct comparison *k);

void changes_add(struct changes *changes, const char *path, enum change_kind kind, mode_t type);
/* Leaves out the changes for which `keeps` is false. */
void changes_sift(struct changes *changes, bool (*keeps)(const struct change *, const void *),
                  const void *data);
bool changes_have(const struct changes *changes, const char *path);
/* The number of those that are not `same`. */
size_t changes_differing(const struct changes *changes);
void changes_drop_spared(struct changes *changes);
/* Says that the contents of these changes will be read, so that a side can fetch them together. */
void changes_prefetch(struct side *s, const struct changes *changes);
const char *changes_type_name(mode_t mode);            /* in JSON */
const char *change_event_name(const struct change *x); /* the word that the log has for it */
void changes_print(const struct changes *changes);
struct json_object *changes_json(const struct changes *changes);

#endif
