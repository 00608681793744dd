#include "fs/mount/supervisor.h"

#include <errno.h>
#include <string.h>

#include "fs/mount/control/tar/unpack.h"
#include "fs/mount/inotify/replayer.h"
#include "fs/mount/linger/keeper.h"

static struct replayer_place place;
static const struct helper_kind kinds[HELPER_N] = {
    [HELPER_REPLAYER] = {.name = "qfs-replayer", .main = replayer_main, .data = &place},
    [HELPER_UNPACKER] = {.name = "qfs-unpacker", .main = unpack_main, .harmless = true},
};

int supervisor_start(struct helpers *h, const char *mountpoint, struct buf *why)
{
    const int err = replayer_find(mountpoint, &place);

    if (!err)
        return helpers_fork(h, kinds, place.parent, place.base, why);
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
        place = (struct replayer_place){.parent = spawned.kept, .base = spawned.word};
        helpers_supervise(kinds, spawned.sock, spawned.kept);
    }
}
