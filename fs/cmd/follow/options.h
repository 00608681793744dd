/* The options of `follow`, from its command line and its file. */
#ifndef QFS_FS_CMD_FOLLOW_OPTIONS_H
#define QFS_FS_CMD_FOLLOW_OPTIONS_H

#include "fs/cmd/endpoint/side.h"
#include "fs/cmd/follow/hook.h"

struct follow_options {
    struct hook check, reload;
    int64_t delay_ns;
    bool keeps_owners; /* those of the tree; else all names get `owner` */
    struct owner owner;
    bool has_default_group;     /* nobody has chosen the group of `owner` */
    mode_t file_mode, dir_mode; /* 0: that of the tree */
    bool preserves;

    const char *variables; /* as from unit_file_take */
    uint64_t fixed_sum;    /* of what only a restart can change */
    struct client typed;   /* the command line alone; it keeps the strings of a second reading */
};

/* Afterwards c->option[CLIENT_PLAIN] and c->option[CLIENT_TOKEN_FILE] say whether these are in use.
 * 0 or an exit status. */
int follow_options_take(struct client *c, struct follow_options *out);
/* Reads the file again, if there is one. After a failure, all stays as it was. */
int follow_options_reread(struct follow_options *opt);
void follow_options_fini(struct follow_options *opt);
/* Sets the umask for making DIR and its parents, which must let in those whom --dir-mode lets in.
 * Returns the old one. */
mode_t follow_options_relax_umask(const struct follow_options *opt);

#endif
