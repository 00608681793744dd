#include "fs/cmd/base/trees.h"

#include <errno.h>
#include <string.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/base/symlinks.h"
#include "fs/common/mounts.h"

struct search {
    struct client *c;
    const char *path;
    struct mount_line found; /* its strings are the client's; point NULL: nothing yet */
    int n_trees;
};

static void keep(struct search *s, const struct mount_line *m)
{
    s->found = *m;
    s->found.table = NULL;
    s->found.point = client_format(s->c, "%s", m->point);
    s->found.options = client_format(s->c, "%s", m->options);
    s->found.root = client_format(s->c, "%s", m->root);
}

static bool is_whole_tree(const struct mount_line *m)
{
    return !strcmp(m->type, MOUNTS_OUR_TYPE) && !strcmp(m->root, "/") && !mounts_is_hidden(m);
}

static bool note_innermost(void *data, const struct mount_line *m)
{
    struct search *s = data;

    if (path_is_within(s->path, strcmp(m->point, "/") ? m->point : "") &&
        (!s->found.point || strlen(m->point) >= strlen(s->found.point)) && !mounts_is_hidden(m))
        keep(s, m);
    return false;
}

static bool note_same_tree(void *data, const struct mount_line *m)
{
    struct search *s = data;

    if (!is_whole_tree(m) || m->major != s->found.major || m->minor != s->found.minor)
        return false;
    keep(s, m);
    return true;
}

/* A tree that is bound to several places counts once. */
static bool count_trees(void *data, const struct mount_line *m)
{
    struct search *s = data;

    if (!is_whole_tree(m) || (s->n_trees > 0 && m->minor == s->found.minor))
        return false;
    keep(s, m);
    return ++s->n_trees > 1;
}

const char *trees_locate(struct client *c, const char *absolute, const char **inside)
{
    struct search s = {.c = c, .path = absolute};

    if (mounts_each(note_innermost, &s) || !s.found.point ||
        strcmp(s.found.type, MOUNTS_OUR_TYPE) != 0)
        return NULL;
    *inside =
        path_absolute(c, client_format(c, "%s/%s", s.found.root, absolute + strlen(s.found.point)));
    ++*inside;
    if (strcmp(s.found.root, "/") != 0)
        (void)mounts_each(note_same_tree, &s);
    return strcmp(s.found.root, "/") ? NULL : s.found.point;
}

const char *trees_mount_of(struct client *c, const char *absolute)
{
    const char *inside;

    return trees_locate(c, absolute, &inside);
}

static const char *read_outer_link(struct client *c, const char *path, void *has_link)
{
    const char *inside, *target = trees_locate(c, path, &inside) ? NULL : symlinks_read(c, path);

    *(bool *)has_link |= target != NULL;
    return target;
}

const char *trees_follow_outer_links(struct client *c, const char *absolute, bool *has_link)
{
    return symlinks_follow_by(c, absolute, read_outer_link, has_link);
}

bool trees_is_read_only(struct client *c, const char *absolute)
{
    struct search s = {.c = c, .path = absolute};

    return !mounts_each(note_innermost, &s) && s.found.point &&
           !strncmp(s.found.options, "ro", strlen("ro")); /* that option comes first */
}

const char *trees_strip_mount(struct client *c, const char *path)
{
    const char *inside;

    if (*path != '/' || !trees_locate(c, path_absolute(c, path), &inside))
        return path;
    return *inside ? inside : ".";
}

bool trees_are_same(struct client *c, const char *a, const char *b)
{
    struct search one = {.c = c, .path = a}, other = {.c = c, .path = b};

    return !mounts_each(note_innermost, &one) && !mounts_each(note_innermost, &other) &&
           one.found.minor == other.found.minor;
}

int trees_count(struct client *c, const char **one)
{
    struct search s = {.c = c};

    if (mounts_each(count_trees, &s))
        return -1;
    *one = s.found.point;
    return s.n_trees;
}

int trees_cluster_id(struct client *c, const char *mount, const char **out)
{
    const char *status = path_read_text(c, mount, ".quorum/status");
    const char *id = status ? strstr(status, "cluster: ") : NULL;

    if (!id)
        return client_fail(c, "cannot tell which cluster is mounted at %s: %s", mount,
                           strerror(status ? EPROTO : errno));
    id += strlen("cluster: ");
    *out = client_format(c, "%.*s", (int)strcspn(id, "\n"), id);
    return 0;
}
