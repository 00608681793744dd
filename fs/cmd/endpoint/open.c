#include "fs/cmd/endpoint/open.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/base/trees.h"
#include "fs/cmd/endpoint/mount/mount.h"
#include "fs/cmd/endpoint/request/request.h"

bool endpoint_is_named_by(struct client *c, const char *word)
{
    const char *absolute = strchr(word, '/') || !strcmp(word, ".") ? path_absolute(c, word) : NULL;
    const char *mount = absolute ? trees_mount_of(c, absolute) : NULL;

    if (mount)
        return !strcmp(mount, absolute);
    return absolute && !access(client_format(c, "%s/raft/epoch", word), F_OK);
}

bool endpoint_takes_token(struct client *c, const char *path)
{
    const char *file = getenv("QUORUMFS_TOKEN_FILE");
    const char *absolute = path ? path_absolute(c, path) : NULL;

    client_take_access_token(c); /* the file of a follower may have set it by now */
    if (!file || !*file)
        file = c->access_token ? TOKEN_CONN_VARIABLE : NULL;
    if (file && !c->option[CLIENT_LINE] && !c->option[CLIENT_MOUNT] &&
        (!absolute || !trees_mount_of(c, absolute)))
        c->option[CLIENT_LINE] = file;
    return c->option[CLIENT_LINE];
}

static int use_token(struct client *c)
{
    if (c->option[CLIENT_MOUNT])
        return client_usage(c, "--mount and --token-file exclude each other");
    return token_open(c);
}

int endpoint_open(struct client *c, const char *path, bool follow, const char **out)
{
    const char *named = c->option[CLIENT_MOUNT];
    int status = 0;

    *out = "";
    if (endpoint_takes_token(c, path))
        status = use_token(c);
    else if (c->option[CLIENT_VIA])
        return client_usage(c, "--via needs a token: give --token-file too");
    else if (!named || !socket_open(c, named))
        return path ? mount_open_path(c, path, follow, out) : mount_open(c, NULL);
    return status || !path ? status : request_find_path(c, path, out);
}

int endpoint_open_member(struct client *c)
{
    const char *path = c->option[CLIENT_MOUNT];

    if (!path || !socket_open(c, path))
        return mount_open(c, path);
    if (endpoint_read(c, "leader"))
        return 0;
    return client_fail(c, "%s: %s", path, client_strerror(errno));
}

int endpoint_open_cluster(struct client *c)
{
    return endpoint_takes_token(c, NULL) ? use_token(c) : endpoint_open_member(c);
}

void endpoint_open_unchecked(struct client *c, const char *path)
{
    if (!socket_open(c, path))
        mount_open_root(c, path);
}
