/* Finds the mount that a command is about. */
#include <errno.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/base/trees.h"
#include "fs/cmd/endpoint/endpoint_internal.h"
#include "fs/cmd/endpoint/mount/mount.h"

static int settle(struct client *c, const char *mount, const char *typed)
{
    if (!mount)
        return client_fail(c, "\"%s\" is not on a quorumfs mount", typed);
    mount_open_root(c, mount);
    return 0;
}

#define TOKEN_ADVICE \
    "a child process does not inherit " CLIENT_TOKEN_VARIABLE \
    ", so put the token into a file, and set QUORUMFS_TOKEN_FILE"

/* Whether a parent process has kept its token to itself. */
static bool has_token_of_parent(const struct client *c)
{
    const char *id = getenv(CLIENT_CLUSTER_VARIABLE), *file = getenv(CLIENT_TOKEN_FILE_VARIABLE);

    return id && *id && !c->access_token && !(file && *file);
}

int mount_check_unnamed(struct client *c, const char *mount)
{
    const char *meant = client_cluster_of_environment(c), *mounted = NULL;

    if (meant && !*meant)
        return client_usage(c,
                            CLIENT_TOKEN_FILE_VARIABLE
                            " names no regular file with a token that can be read, so %s may be "
                            "the wrong cluster: unset it, or name that mount with --mount",
                            mount);
    if (meant && trees_cluster_id(c, mount, &mounted))
        return OPTS_EXIT_FAILED;
    if (!meant || !strcmp(meant, mounted))
        return 0;
    return client_usage(
        c, "%s is a mount of another cluster than the token's: %s; or name that mount with --mount",
        mount,
        has_token_of_parent(c) ? TOKEN_ADVICE
                               : "unset " CLIENT_TOKEN_FILE_VARIABLE " and " CLIENT_TOKEN_VARIABLE);
}

static int settle_unnamed(struct client *c, const char *mount)
{
    const int status = mount_check_unnamed(c, mount);

    if (!status)
        mount_open_root(c, mount);
    return status;
}

/* A relative path names no mount, unless it leads into one from outside. */
static bool begins_in_tree(struct client *c, const char *path, const char *mount)
{
    const char *here = *path == '/' ? NULL : path_absolute(c, "."), *inside;
    const char *tree = here ? trees_locate(c, here, &inside) : NULL;

    return tree && trees_are_same(c, tree, mount);
}

static int find_default(struct client *c)
{
    const char *here = path_absolute(c, ".");
    const char *mount = here ? trees_mount_of(c, here) : NULL;
    const char *advice = has_token_of_parent(c) ? "; " TOKEN_ADVICE : "";
    int n_trees;

    if (mount)
        return settle_unnamed(c, mount);
    n_trees = trees_count(c, &mount);
    if (n_trees < 0)
        return client_fail(c, "cannot read /proc/self/mountinfo: %s", strerror(errno));
    if (n_trees == 0) {
        c->outage = CLIENT_EXIT_UNREACHABLE;
        return client_fail(c, "no quorumfs is mounted on this machine%s", advice);
    }
    if (n_trees > 1)
        return client_usage(
            c, "more than one quorumfs is mounted: name one with --mount MOUNTPOINT%s", advice);
    return settle_unnamed(c, mount);
}

int mount_open(struct client *c, const char *path)
{
    const char *absolute, *mount;

    path = path ? path : c->option[CLIENT_MOUNT];
    if (!path)
        return find_default(c);
    if (!*path)
        return client_usage(c, "the mount point is an empty string");
    absolute = path_absolute(c, path);
    mount = absolute ? trees_mount_of(c, absolute) : NULL;
    if (mount && !strcmp(mount, absolute))
        return settle(c, mount, path);
    absolute = path_resolve(c, path, true);
    if (!absolute || access(absolute, F_OK))
        return client_fail(c, "cannot look at \"%s\": %s", path,
                           client_strerror(endpoint_note_outage(c, errno)));
    return settle(c, trees_mount_of(c, absolute), path);
}

/* For an absolute path that may be meant as a key, like "/app/k". It is not taken for one: with a
 * mistyped or unmounted mount point, the command would then use a wrong path, or another tree. */
static const char *suggest_key(struct client *c, const char *path)
{
    const char *here = path_absolute(c, "."), *mount = NULL, *key = path + strspn(path, "/");

    if (c->endpoint)
        mount = endpoint_name(c);
    else if (trees_count(c, &mount) != 1)
        return "";
    if (*path != '/' ||
        path_is_within(mount + 1, client_format(c, "%.*s", (int)strcspn(key, "/"), key)))
        return "";
    if (here && trees_mount_of(c, here)) /* a relative path would start there */
        key = client_format(c, "%s/%s", mount, key);
    return client_format(c, "; did you mean \"%s\"?", key);
}

/* Whether a relative path that cannot be resolved is known to neither begin in a tree nor lead into
 * one. A working directory that was removed has no path. It leaves errno as it is. */
static bool stays_outside(struct client *c, const char *path)
{
    const int error = errno;
    const char *here = path_absolute(c, ".");
    bool is_outside, has_link = false;
    struct statfs fs;

    if (here) {
        path = trees_follow_outer_links(c, client_format(c, "%s/%s", here, path), &has_link);
        is_outside = !trees_mount_of(c, here) && !(*path && trees_mount_of(c, path));
    } else {
        is_outside = !statfs(".", &fs) && fs.f_type != FUSE_SUPER_MAGIC;
    }
    errno = error;
    return is_outside;
}

int mount_open_path(struct client *c, const char *path, bool follow, const char **out)
{
    const char *absolute, *mount;
    int status = c->option[CLIENT_MOUNT] ? mount_open(c, NULL) : 0;

    if (status)
        return status;
    if (!*path) /* an unset variable must not mean the whole tree */
        return client_usage(c, "the path is an empty string");
    absolute = path_resolve(c, path, follow);
    mount = absolute ? trees_locate(c, absolute, out) : NULL;
    if (mount && c->endpoint && !trees_are_same(c, mount, endpoint_name(c)))
        mount = NULL;
    if (!mount && !path_is_anchored(path) && (absolute || stays_outside(c, path))) {
        status = c->endpoint ? 0 : find_default(c);
        if (status)
            return status;
        absolute = path_resolve(c, client_format(c, "%s/%s", endpoint_name(c), path), follow);
        mount = absolute ? trees_locate(c, absolute, out) : NULL;
    }
    if (!absolute)
        return client_fail(c, "cannot look at \"%s\": %s", path,
                           client_strerror(endpoint_note_outage(c, errno)));
    if (!mount && c->option[CLIENT_MOUNT])
        return client_fail(c, "\"%s\" is a local path, and is not in the tree at %s%s", path,
                           endpoint_name(c), suggest_key(c, path));
    if (!mount)
        return client_fail(c, "\"%s\" is not on a quorumfs mount%s", path, suggest_key(c, path));
    if (path_is_within(*out, ".quorum"))
        return client_fail(c, "\"%s\" is in .quorum, which is not part of the tree", path);
    if (!c->endpoint && begins_in_tree(c, path, mount) && (status = mount_check_unnamed(c, mount)))
        return status;
    mount_open_root(c, mount);
    c->endpoint->rules.is_read_only = trees_is_read_only(c, absolute);
    c->endpoint->rules.named.local = absolute;
    c->endpoint->rules.named.path = *out;
    return 0;
}
