#include "fs/cmd/follow/state_dir.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "replica/lines.h"

const char *state_dir_path(struct client *c, const char *dir, const char *name)
{
    const char *base = getenv("XDG_STATE_HOME"), *home = getenv("HOME"),
               *key = client_format(c, "%s\n%s", dir, name);

    if (c->option[CLIENT_STATE])
        base = path_resolve(c, c->option[CLIENT_STATE], true);
    else if (geteuid() == 0)
        base = "/var/lib"; /* cron, sudo and systemd have to agree */
    else if (!base || *base != '/')
        base = home && *home == '/' ? client_format(c, "%s/.local/state", home) : NULL;
    return base ? client_format(c, "%s%s/%.40s-%016" PRIx64, base,
                                c->option[CLIENT_STATE] ? "" : "/quorumfs-follow",
                                strrchr(dir, '/') + 1, part_hash(key, strlen(key)))
                : NULL;
}

bool state_dir_is_same_follower(const char *other, const char *own)
{
    return *other == '/' && !strcmp(strrchr(other, '/'), strrchr(own, '/'));
}

int state_dir_make_parents(struct client *c, const char *path, mode_t mode)
{
    int error = 0;

    for (const char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/'))
        if (mkdir(client_format(c, "%.*s", (int)(slash - path), path), mode) && errno != EEXIST &&
            !error)
            error = errno;
    return error;
}
