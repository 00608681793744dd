#include "fs/mount/unit.h"

#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "fs/common/mounts.h"
#include "fs/mount/host/below.h"
#include "fs/mount/host/proc.h"
#include "store/base/log.h"

static bool is_under_unit(void)
{
    const char *value = getenv("QUORUMFS_UNIT");

    return value && !strcmp(value, "yes");
}

void unit_protect(const struct fs_options *opt)
{
    struct buf why = {0};
    char dev[32], type[64];

    if (!is_under_unit() || opt->protect != OPTS_PROTECT_YES || geteuid() != 0)
        return;
    if (proc_find_mount(opt->mountpoint, dev, type) &&
        (!strcmp(type, MOUNTS_OUR_TYPE) || !strcmp(type, MOUNTS_DOWN_TYPE)))
        return;
    if (below_cover(opt->mountpoint, &why))
        log_warn("mount", "%s; the tree will look empty while the daemon is down", buf_cstr(&why));
    buf_fini(&why);
}

/* Scripts that restart a daemon by themselves expect 0. */
int unit_restart_status(void)
{
    return is_under_unit() ? EX_TEMPFAIL : 0;
}
