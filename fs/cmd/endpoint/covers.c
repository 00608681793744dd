#include "fs/cmd/endpoint/covers.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/base/path.h"
#include "fs/cmd/base/trees.h"
#include "fs/cmd/endpoint/endpoint.h"
#include "fs/common/mounts.h"

struct cover {
    const char *point, *path; /* on this machine, and in the tree */
    bool hides;               /* it shows something else than that path of the tree */
    bool is_read_only;
};

struct covers {
    struct client *c;
    struct cover *list; /* owned */
    size_t n, cap;
};

static bool note_cover(void *data, const struct mount_line *m)
{
    struct covers *all = data;
    struct client *c = all->c;
    const struct endpoint_rules *rules = endpoint_rules(c);
    const size_t len = strlen(rules->named.local);
    const char *mount, *inside;
    struct cover x;

    if (!path_is_within(m->point, rules->named.local) || !m->point[len] || mounts_is_hidden(m))
        return false;
    x.point = client_format(c, "%s", m->point);
    x.path = client_keep(c, path_concat(rules->named.path, m->point + len + 1));
    mount = trees_locate(c, x.point, &inside);
    x.hides = !mount || !trees_are_same(c, mount, rules->root) || strcmp(inside, x.path) != 0;
    x.is_read_only = trees_is_read_only(c, x.point);
    client_memory(ARRAY_RESERVE(all->list, all->cap, all->n + 1) ? NULL : all);
    all->list[all->n++] = x;
    return false;
}

static const struct cover *find_innermost(const struct covers *all, const char *path)
{
    const struct cover *found = NULL;

    for (size_t i = 0; i < all->n; i++)
        if (path_is_within(path, all->list[i].path) &&
            (!found || strlen(all->list[i].path) > strlen(found->path)))
            found = &all->list[i];
    return found;
}

/* A mount point itself can be listed, but not removed. */
static bool is_in_the_way(const struct cover *cover, const struct change *x, enum covers_use use)
{
    const bool is_point = !strcmp(cover->path, x->path);

    if (use == COVERS_CHANGE)
        return !x->same &&
               (cover->hides || cover->is_read_only || (is_point && x->kind == CHANGE_REMOVED));
    return cover->hides && (!is_point || (use == COVERS_READ && x->type != S_IFDIR));
}

static bool reaches_below(const struct changes *names, const char *path)
{
    for (size_t i = 0; i < names->n; i++)
        if (path_is_within(names->list[i].path, path) && strcmp(names->list[i].path, path) != 0)
            return true;
    return false;
}

int covers_check(struct client *c, const struct changes *names, enum covers_use use)
{
    const struct endpoint_rules *rules = endpoint_rules(c);
    struct covers all = {.c = c};
    int status = 0;

    if (!rules->named.local || !reaches_below(names, rules->named.path))
        return 0;
    if (mounts_each(note_cover, &all))
        status = client_fail(c, "cannot read /proc/self/mountinfo: %s", strerror(errno));
    for (size_t i = 0; !status && i < names->n; i++) {
        const struct cover *cover = find_innermost(&all, names->list[i].path);

        if (cover && is_in_the_way(cover, &names->list[i], use))
            status = client_fail(
                c, "%s \"%s\": %s mount lies on %s",
                use == COVERS_CHANGE ? "nothing was changed: cannot change" : "cannot read",
                cover->path, cover->is_read_only ? "a read-only" : "another", cover->point);
    }
    free(all.list);
    return status;
}
