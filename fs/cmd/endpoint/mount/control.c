#include "fs/cmd/endpoint/mount/control.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/endpoint/endpoint_internal.h"

const char *mount_control(const struct client *c)
{
    assert(endpoint_rules(c)->root);
    return c->endpoint->control;
}

int mount_write(struct client *c, const char *dir, const char *name, const char *line)
{
    const char *file = client_format(c, "%s/%s", dir, name);

    assert(path_is_within(dir, mount_control(c)));
    return endpoint_write(c, file + strlen(mount_control(c)) + 1, line);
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
