#include "fs/cmd/endpoint/mount/route.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/base/symlinks.h"
#include "fs/cmd/base/trees.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "fs/cmd/endpoint/mount/control.h"

/* The path from the root of the endpoint's tree. NULL: it is not in that tree. */
static const char *in_tree(struct client *c, const char *absolute)
{
    const char *root = endpoint_rules(c)->root, *mount, *inside;

    if (path_is_within(absolute, root))
        return absolute + strlen(root) + (absolute[strlen(root)] == '/');
    if (path_is_within(root, absolute))
        return NULL;
    mount = trees_locate(c, absolute, &inside);
    return mount && trees_are_same(c, mount, root) ? inside : NULL;
}

const char *route_local_path(struct client *c, const char *typed, bool follow)
{
    const char *resolved = path_resolve(c, typed, follow), *from = path_absolute(c, ".");

    if (*typed == '/')
        return typed;
    if (!from || !(in_tree(c, from) || (resolved && in_tree(c, resolved))))
        from = endpoint_rules(c)->root;
    return client_format(c, "%s/%s", from, typed);
}

struct walk {
    int64_t rev;
    struct buf *links;
    int error;
};

static const char *read_link(struct client *c, const char *path, void *data)
{
    const char *inside = in_tree(c, path), *target;
    struct walk *w = data;

    if (!inside)
        return symlinks_read(c, path);
    if (!*inside || w->error)
        return NULL;
    target = symlinks_read(
        c, client_format(c, "%s/at/%" PRId64 "/%s", mount_control(c), w->rev, inside));
    if (target)
        client_memory(buf_append(w->links, inside, strlen(inside) + 1) ? NULL : w);
    else if (errno != EINVAL && errno != ENOENT && errno != ENOTDIR && errno != EACCES)
        w->error = errno;
    return target;
}

int route_find(struct client *c, const char *local, int64_t rev, struct route *out)
{
    struct walk w = {.rev = rev, .links = &out->links};
    const char *path = in_tree(c, symlinks_follow_by(c, local, read_link, &w));

    if (w.error)
        return w.error;
    if (!path || path_is_within(path, ".quorum"))
        return EXDEV;
    client_memory(buf_printf(&out->path, "%s", path) ? NULL : out);
    return 0;
}
