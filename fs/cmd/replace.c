#include "fs/cmd/replace.h"

#include <inttypes.h>
#include <stdio.h>

#include "fs/cmd/joined.h"
#include "replica/replica.h"
#include "store/base/log.h"

/* The settings are saved first, since a running reader starts again as soon as the join is whole.
 */
static int join_anew(struct fs_options *o, const struct replica_join *join, struct buf *why)
{
    bool in_use = false;
    int64_t was = -1;
    uint32_t id = 0;
    int err;

    log_info("init", "the reader in \"%s\" joins anew: %s", o->dir, buf_cstr(why));
    buf_clear(why);
    err = opts_save(o, &was, why);
    if (!err)
        err = replica_replace(join, &id, &in_use, why);
    if (err) {
        opts_unsave(o, was);
        return OPTS_EXIT_FAILED;
    }
    printf("joined the cluster as reader %" PRIu32 " in %s\n", id, o->dir);
    if (in_use)
        printf("the running reader stops now; its next start serves the new cluster\n");
    return 0;
}

int replace_run(struct fs_options *o, struct buf *why)
{
    const int status = opts_load(o, why);
    const struct replica_join join = joined_request(o);
    enum replica_fit fit;

    if (status || replica_fit(&join, &fit, why))
        return status ? status : OPTS_EXIT_FAILED;
    if (fit == REPLICA_FIT_NOT)
        return join_anew(o, &join, why);
    if (fit == REPLICA_FIT_UNKNOWN)
        log_warn("init",
                 "the reader in \"%s\" stays as it is, since no member of the line can be "
                 "asked: %s",
                 o->dir, buf_cstr(why));
    else if (fit == REPLICA_FIT_SOON)
        printf("the reader in %s has joined anew already; its next start shows that\n", o->dir);
    else
        printf("%s is a reader of this cluster already\n", o->dir);
    buf_clear(why);
    return 0;
}
