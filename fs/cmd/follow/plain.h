/* `follow --plain`. The follower keeps its copies in the state directory, as mirror.h describes.
 * After each switch there, this makes DIR have the files of the copy in use. That can be repeated,
 * so it is also the way back, and what follows a crash.
 *
 * Functions that return an int return 0 or an exit status. */
#ifndef QFS_FS_CMD_FOLLOW_PLAIN_H
#define QFS_FS_CMD_FOLLOW_PLAIN_H

#include "fs/cmd/follow/dir_watch.h"
#include "fs/cmd/follow/manifest.h"
#include "fs/cmd/follow/mirror.h"
#include "fs/cmd/follow/options.h"

struct plain {
    struct client *c;
    const char *state;  /* absolute */
    const char *copies; /* the mirror's directory, in there */
    const char *dir;    /* DIR, absolute; its last name may be a link */
    const char *from;   /* PATH, spelled the same at each start */
    const struct follow_options *opt;
    struct manifest manifest;
    struct manifest *changed; /* gets the names that change in DIR */
    struct manifest
        left_open;       /* files to which --preserve gives more readers than they would get */
    bool needs_reload;   /* the service may have other files than DIR has */
    int64_t restored_s;  /* see clone_outdate */
    bool good_has_mode;  /* the good copy was installed with --mode */
    bool good_preserves; /* and with --preserve */

    /* While it is on, DIR has the good copy, but for the names that it reports. */
    struct dir_watch watch;
    int watch_error;      /* of its last start */
    uint64_t foreign_sum; /* of the stamps that the last full plan saw on others' directories */
};

int plain_begin(struct client *c, const struct follow_options *opt, struct plain *p);
/* Makes the state directory, and opens the mirror in it, as mirror_open does. */
int plain_open(struct plain *p, struct mirror *m, bool *interrupted);

/* Settles the directory that gets the files. If PATH is a file, `name` gets what it is called
 * there. */
int plain_find_root(struct plain *p, bool is_file, const char **name);

/* The revision that has replaced the originals in that folder of saved/; 0: it is not known. */
int64_t plain_replaced_at(const struct plain *p, int64_t saved);

/* These do nothing without --plain. While the watch is on, the first looks only at the changes of
 * `k`, which must name no directory. The second is for the good copy: it goes on after a failure.
 */
int plain_install(struct plain *p, const struct mirror *m, const struct comparison *k);
int plain_restore(struct plain *p, const struct mirror *m);
/* For a first revision that has failed: removes its files, and puts back those that it has
 * replaced. If DIR had none of its own, all stays. */
int plain_uninstall(struct plain *p, bool *has_changed, bool *has_restored);
/* After a good reload. What that has changed in the files stays until they change in the tree. */
void plain_confirm(struct plain *p, const struct mirror *m);
/* In its place, if DIR does not equal the copy: no reload is owed, and no file counts as right. */
void plain_note_reload(struct plain *p);
/* Whether the good copy has to be installed again, because --preserve or --mode has come or gone.
 */
bool plain_has_new_options(const struct plain *p);
/* Records that the present options are those of the good copy. */
void plain_save_options(struct plain *p, const struct mirror *m);
/* A warning about `left_open` for the follower's report, or NULL. */
const char *plain_warning(const struct plain *p);

#endif
