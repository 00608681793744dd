#include "fs/cmd/endpoint/mount/control.h"

#include <assert.h>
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
