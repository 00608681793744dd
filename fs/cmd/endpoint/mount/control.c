#include "fs/cmd/endpoint/mount/control.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/endpoint/endpoint_internal.h"

const char *mount_control(const struct client *c)
{
    assert(endpoint_rules(c)->root);
    return c->endpoint->control;
}

static const char *below_control(struct client *c, const char *dir, const char *name)
{
    assert(path_is_within(dir, mount_control(c)));
    return client_format(c, "%s/%s", dir, name) + strlen(mount_control(c)) + 1;
}

const char *mount_read(struct client *c, const char *dir, const char *name)
{
    return endpoint_read(c, below_control(c, dir, name));
}

int mount_write(struct client *c, const char *dir, const char *name, const char *line)
{
    return endpoint_write(c, below_control(c, dir, name), line);
}

int mount_make_lease(struct client *c, char *template)
{
    const int error = mkdtemp(template) ? 0 : errno;
    const char *why = error == ENOSPC ? endpoint_read(c, "why") : NULL;

    return why && !strcmp(why, "leases: " STORE_NO_LEASE) ? MOUNT_NO_LEASE : error;
}

const char *mount_strerror(int error)
{
    return error == MOUNT_NO_LEASE ? STORE_NO_LEASE : client_strerror(error);
}
