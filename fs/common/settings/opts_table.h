/* The table of the member settings. opts.c has it, opts_load.c and --help go through it. */
#ifndef QFS_FS_OPTS_TABLE_H
#define QFS_FS_OPTS_TABLE_H

#include "fs/common/settings/opts.h"
#include "store/store.h"

enum { CONF_LINE_MAX = 190 }; /* of quorumfs.conf: at 200 bytes the parser would begin a new line */

struct opts_row {
    const char *name;
    const char *initial; /* the default, as text */
    const char *allowed; /* for messages and --help */
    const char *help;    /* what it is for */
    int (*set)(struct fs_options *o, const char *value);      /* 0, QE_INVAL, QE_NOMEM */
    int (*show)(const struct fs_options *o, struct buf *out); /* NULL: is not shown */
};
const struct opts_row *opts__rows(size_t *n);
const struct opts_row *opts__row(const char *name);                     /* NULL: no member setting */
const struct store_setting_def *opts__cluster_row(const char *name);    /* NULL: no cluster setting */
/* Appends a whole file of settings. QE_NOENT when there is none. */
int opts__conf_read(const char *path, struct buf *text, struct buf *why);
/* Whether the last line for `name` in DIR/quorumfs.conf has this value. */
bool opts__conf_says(const char *dir, const char *name, const char *value);
/* QE_INVAL, with a sentence, if quorumfs.conf could not be read with the line "name = value". */
int opts__conf_check_line(const char *name, const char *value, struct buf *why);

#endif
