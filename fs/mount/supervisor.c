#include "fs/mount/supervisor.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "fs/common/libarchive.h"
#include "fs/mount/control/tar/unpack.h"
#include "fs/mount/inotify/replayer.h"
#include "fs/mount/linger/keeper.h"
#include "store/base/log.h"

struct kinds {
    struct helper_kind of[HELPER_N];
};

static struct kinds kinds_at(const struct replayer_place *place)
{
    return (struct kinds){{
        [HELPER_REPLAYER] = {.name = "qfs-replayer", .main = replayer_main, .data = place},
        [HELPER_UNPACKER] = {.name = "qfs-unpacker", .main = unpack_main, .harmless = true},
    }};
}

int supervisor_start(struct helpers *h, const char *mountpoint, struct buf *why)
{
    struct replayer_place place = {0};
    const struct kinds kinds = kinds_at(&place);
    const int err = replayer_find(mountpoint, &place);

    if (!err)
        return helpers_fork(h, kinds.of, place.parent, place.base, why);
    buf_printf(why, "cannot open the directory that has the mount point \"%s\": %s", mountpoint,
               strerror(errno));
    return err;
}

void supervisor_run_if_spawned(int argc, char *argv[])
{
    struct helper_spawned spawned;

    if (helper_is_spawned(KEEPER_NAME, argc, argv, &spawned))
        keeper_main(spawned.sock);
    if (helper_is_spawned(HELPERS_NAME, argc, argv, &spawned)) {
        const struct replayer_place place = {.parent = spawned.kept, .base = spawned.word};
        const struct kinds kinds = kinds_at(&place);
        struct buf why = {0};

        if (libarchive_load(&why)) {
            log_error("helpers", "%s", buf_cstr(&why));
            _exit(1);
        }
        helpers_supervise(kinds.of, spawned.sock, spawned.kept);
    }
}
