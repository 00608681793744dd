/* The link of a name that is being added or removed dangles during the switch. After a crash at
 * that moment, it dangles until the follower's next start. */
#include "fs/cmd/follow/top_links.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "fs/cmd/follow/walk.h"

enum { TARGET_SIZE = sizeof MIRROR_DATA + NAME_MAX + 2 };

static const char *target_of(const char *name, char out[TARGET_SIZE])
{
    snprintf(out, TARGET_SIZE, MIRROR_DATA "/%s", name);
    return out;
}

/* Nobody reads the hidden copy of --plain by these links. Release 0.6.0 has made them there too. */
static bool are_wanted(const struct mirror *m)
{
    return !m->c->option[CLIENT_PLAIN];
}

bool top_links_has(const struct mirror *m, const char *name)
{
    char is[TARGET_SIZE] = "", target[TARGET_SIZE];

    return readlinkat(m->fd, name, is, sizeof is - 1) > 0 && !strcmp(is, target_of(name, target));
}

static int demand_link(void *data, int dir, const char *name)
{
    (void)dir;
    return top_links_has(data, name) ? 0 : ENOENT;
}

bool top_links_are_whole(struct mirror *m)
{
    return !are_wanted(m) || !walk_entries(m->fd, MIRROR_DATA "/.", demand_link, m);
}

static int put_link(struct mirror *m, const char *name, const char *target)
{
    (void)unlinkat(m->shelf.fd, MIRROR_NEW_LINK, 0);
    if (symlinkat(target, m->shelf.fd, MIRROR_NEW_LINK))
        return errno;
    return renameat(m->shelf.fd, MIRROR_NEW_LINK, m->fd, name) ? errno : 0;
}

/* An editor such as `sed -i` puts a file in the place of the link. That is a local edit like any
 * other. A name that the copy in use does not have was never ours. */
static bool replace(struct mirror *m, const char *name, const char *target)
{
    struct stat st;

    if (fstatat(m->fd, target, &st, AT_SYMLINK_NOFOLLOW) || put_link(m, name, target))
        return false;
    client_warn("\"%s/%s\" was edited here, and is replaced by the tree's version", m->dir, name);
    return true;
}

static int add_link(void *data, int dir, const char *name)
{
    struct mirror *m = data;
    char target[TARGET_SIZE];

    (void)dir;
    if (top_links_has(m, name) || !symlinkat(target_of(name, target), m->fd, name))
        return 0;
    if (errno != EEXIST)
        return errno;
    if (replace(m, name, target))
        return 0;
    client_explain(m->c, "\"%s/%s\" was made by somebody else, and is in the way: remove it",
                   m->dir, name);
    return EEXIST;
}

static int drop_stale_link(void *data, int dir, const char *name)
{
    char target[TARGET_SIZE];
    struct stat st;

    if ((are_wanted(data) &&
         (!fstatat(dir, target_of(name, target), &st, AT_SYMLINK_NOFOLLOW) || errno != ENOENT)) ||
        !top_links_has(data, name))
        return 0;
    return unlinkat(dir, name, 0) ? errno : 0;
}

static int adopt_file(void *data, int copy, const char *name)
{
    struct mirror *m = data;
    char target[TARGET_SIZE];
    struct stat st;

    if (fstatat(m->fd, name, &st, AT_SYMLINK_NOFOLLOW) || !S_ISREG(st.st_mode))
        return 0;
    if (linkat(m->fd, name, m->shelf.fd, MIRROR_NEW_LINK, 0) ||
        renameat(m->shelf.fd, MIRROR_NEW_LINK, copy, name))
        return errno;
    return put_link(m, name, target_of(name, target));
}

int top_links_adopt(struct mirror *m)
{
    return walk_entries(m->fd, MIRROR_DATA "/.", adopt_file, m);
}

int top_links_add(struct mirror *m, int dir, const char *copy)
{
    return are_wanted(m) ? walk_entries(dir, copy, add_link, m) : 0;
}

int top_links_set(struct mirror *m)
{
    int error = walk_entries(m->fd, ".", drop_stale_link, m);

    if (!error)
        error = top_links_add(m, m->fd, MIRROR_DATA "/.");
    return error ? error : fsync(m->fd) ? errno : 0;
}
