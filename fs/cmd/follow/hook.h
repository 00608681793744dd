/* Runs the commands of --check and --reload. */
#ifndef QFS_FS_CMD_FOLLOW_HOOK_H
#define QFS_FS_CMD_FOLLOW_HOOK_H

#include "fs/cmd/follow/manifest.h"

struct hook {
    const char *name;    /* for messages */
    const char *command; /* for sh -c; NULL: there is none, which counts as success */
    int64_t timeout_ns;
    bool spares_daemons; /* when it is ended */
};

/* Runs it in `dir`, and passes its output on to stderr. If it takes too long, or this process gets
 * a signal that has a handler, it is ended with all its descendants. 0, or an exit status with a
 * short sentence that quotes the output. The command can read the names in `changed`. */
int hook_run(struct client *c, const struct hook *h, const char *dir, int64_t rev,
             const struct manifest *changed);
/* A sentence about processes that could not be ended, and still run; NULL: there are none. */
const char *hook_survivors(void);
/* Logs the command, or that there is none. */
void hook_introduce(const struct hook *h);

#endif
