/* One installation of a copy: plain_plan.c finds its steps, plain.c takes them, and plain_confirm.c
 * records the result. */
#ifndef QFS_FS_CMD_FOLLOW_PLAIN_INTERNAL_H
#define QFS_FS_CMD_FOLLOW_PLAIN_INTERNAL_H

#include "fs/cmd/follow/plain.h"

#define PLAIN_XATTR "user.quorumfs.follower"  /* of an installed file: the state directory */
#define PLAIN_PATH_XATTR "user.quorumfs.path" /* and a hash of DIR and its path there */

/* Release 0.7.0 kept removed files in this folder of the state until the reload had worked. If it
 * was interrupted, the way back takes their permissions from there. */
#define PLAIN_REMOVED "removed"

struct step {
    char *path; /* owned */
    struct stat wanted;
    mode_t found;                                       /* the type of what is there; 0: nothing */
    bool is_foreign;                                    /* the manifest lacks the name */
    bool is_same;                                       /* the name only has to be listed */
    enum { MODEL_NONE, MODEL_FOUND, MODEL_PATH } model; /* whose permissions --preserve gives it */
    const char *model_path; /* a record, a saved original, or the target of a link */
    bool is_narrowed;       /* it gets fewer rights than that model has */
    bool has_failed;
    uint64_t source;
};

struct install {
    struct plain *p;
    struct side copy, target;
    struct side good;   /* the good copy; its root is borrowed */
    struct step *steps; /* owned; a directory comes before what is in it */
    size_t n_steps, cap_steps;
    struct buf content, other;
    int64_t rev; /* of `copy` */
    bool is_way_back;
    bool has_unflushed_records, has_warned_of_records; /* see preserved.h */
    bool may_remove; /* else `is_wanted` of the manifest's entries means nothing */
    int status;      /* of the steps so far */
};

void plain_load_options(struct plain *p, const struct mirror *m);
int plain_install_begin(struct plain *p, struct install *in); /* 0 or an exit status */
void plain_install_end(struct install *in);
/* Sets `is_wanted` of all entries of the manifest. */
void plain_want_all(struct install *in, bool is_wanted);
/* Where a search of the manifest for unwanted names begins; NULL: it can find none. */
struct manifest_entry *plain_first_removable(const struct install *in);
/* Whether some follower has written the file under this path. */
bool plain_is_marked(struct install *in, const struct side_entry *e, const char *path);
/* With its owner, as far as this user may give it. 0 or an errno. */
int plain_stat_original(const struct side_entry *e, struct stat *st);
void plain_keep_label(const struct side_entry *from, const struct side_entry *to);

/* These change nothing but the manifest in memory. 0 or an exit status. */
int plain_plan(struct install *in);
int plain_plan_changes(struct install *in, const struct comparison *k);
/* Fails if a file that has to change is immutable or a mount point. */
int plain_check_pinned(struct install *in);
void plain_warn_of_readers(struct install *in);
const char *plain_saved_path(struct install *in, int64_t saved, const char *path);
/* Records for plain_replaced_at that this installation replaces those originals. */
void plain_note_replaced(struct install *in, int64_t saved);
/* Fails if another follower has one of the new names. */
int plain_check_claims(struct install *in);

/* Whether `to` has the content of `from`, and the wanted mode and owner. */
bool plain_is_same(struct install *in, const struct side_entry *from, const struct side_entry *to,
                   const struct stat *wanted, const struct stat *found);
int plain_fail(struct install *in, const char *doing, const char *path, int error);

#endif
