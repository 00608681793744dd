#include "fs/mount/host/perm.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { GROUPS_GUESS = 64 };

int perm_of(fuse_req_t req, struct perm *out)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    int room = GROUPS_GUESS, n;

    *out = (struct perm){.uid = ctx->uid, .gid = ctx->gid};
    if (ctx->uid == 0)
        return 0;
    for (;;) {
        gid_t *groups = realloc(out->groups, (size_t)room * sizeof *groups);

        if (!groups) {
            perm_fini(out);
            return QE_NOMEM;
        }
        out->groups = groups;
        n = fuse_req_getgroups(req, room, groups); /* reads /proc; fails for a caller of another pid namespace: then it has none */
        if (n <= room)
            break;
        room = n;
    }
    out->n_groups = n > 0 ? (size_t)n : 0;
    return 0;
}
