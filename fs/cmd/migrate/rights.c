/* Compares the users and roles of two sides. */
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/migrate/migrate_parts.h"

/* ---- Permissions ---- */

static struct store_range range_of(const Etcdserverpb__Permission *p)
{
    return (struct store_range){{p->key.data, p->key.len}, {p->range_end.data, p->range_end.len}};
}

int rights_by_range(const void *one, const void *other)
{
    const struct store_range a = range_of(one), b = range_of(other);
    const int order = store_bytes_compare(a.key, b.key);

    return order ? order : store_bytes_compare(a.end, b.end);
}

/* Older releases of etcd keep ranges without a key, and empty ones. */
static bool allows_anything(const Etcdserverpb__Permission *permission)
{
    const struct store_range range = range_of(permission);

    return range.key.len && store_range_has(&range, range.key);
}

Etcdserverpb__Permission *rights_tidy(Etcdserverpb__Permission *const *all, size_t *n)
{
    Etcdserverpb__Permission *out = client_memory(calloc(*n + 1, sizeof *out));
    size_t useful = 0, kept = 0;

    for (size_t i = 0; i < *n; i++)
        if (allows_anything(all[i]))
            out[useful++] = *all[i];
    qsort(out, useful, sizeof *out, rights_by_range);
    for (size_t i = 0; i < useful; i++)
        if (!kept || rights_by_range(&out[kept - 1], &out[i]))
            out[kept++] = out[i];
        else if (out[kept - 1].permtype != out[i].permtype)
            out[kept - 1].permtype = ETCDSERVERPB__PERMISSION__TYPE__READWRITE;
    *n = kept;
    return out;
}

static bool allow_the_same(const Etcdserverpb__StoredRole *one,
                           const Etcdserverpb__StoredRole *other)
{
    size_t n = one->n_keypermission, n_other = other->n_keypermission;
    Etcdserverpb__Permission *a = rights_tidy(one->keypermission, &n);
    Etcdserverpb__Permission *b = rights_tidy(other->keypermission, &n_other);
    bool same = n == n_other;

    for (size_t i = 0; same && i < n; i++)
        same = !rights_by_range(&a[i], &b[i]) && a[i].permtype == b[i].permtype;
    free(a);
    free(b);
    return same;
}

/* ---- Users ---- */

bool rights_is_among(char *const *names, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (!strcmp(names[i], name))
            return true;
    return false;
}

/* Both kinds of message begin with the name. */
const void *rights_find(const struct image_list *stored, const char *name)
{
    static_assert(
        offsetof(Etcdserverpb__StoredUser, name) == offsetof(Etcdserverpb__StoredRole, name), "");
    for (size_t i = 0; i < stored->n; i++)
        if (!strcmp(((const Etcdserverpb__StoredUser *)stored->all[i])->name, name))
            return stored->all[i];
    return NULL;
}

struct store_bytes rights_password(const Etcdserverpb__StoredUser *user)
{
    if (user->options && user->options->no_password)
        return (struct store_bytes){0};
    return (struct store_bytes){user->password.data, user->password.len};
}

static bool has_roles_of(const Etcdserverpb__StoredUser *user, const Etcdserverpb__StoredUser *of)
{
    for (size_t i = 0; i < of->n_roles; i++)
        if (!rights_is_among(user->roles, user->n_roles, of->roles[i]))
            return false;
    return true;
}

bool rights_keeps_password(const Etcdserverpb__StoredUser *user,
                           const Etcdserverpb__StoredUser *copy)
{
    return !strcmp(user->name, RIGHTS_ROOT) && !rights_password(user).len &&
           rights_password(copy).len;
}

static bool is_copy_of(const Etcdserverpb__StoredUser *copy, const Etcdserverpb__StoredUser *user)
{
    return has_roles_of(copy, user) && has_roles_of(user, copy) &&
           (rights_keeps_password(user, copy) ||
            !store_bytes_compare(rights_password(user), rights_password(copy)));
}

/* ---- All of them ---- */

const char *rights_find_missing(const struct image *from, const struct image *in)
{
    for (size_t i = 0; i < from->users.n; i++) {
        const Etcdserverpb__StoredUser *user = from->users.all[i];
        const Etcdserverpb__StoredUser *copy = rights_find(&in->users, user->name);

        if (!copy || !is_copy_of(copy, user))
            return user->name;
    }
    for (size_t i = 0; i < from->roles.n; i++) {
        const Etcdserverpb__StoredRole *role = from->roles.all[i];
        const Etcdserverpb__StoredRole *copy = rights_find(&in->roles, role->name);

        if (!copy || (strcmp(role->name, RIGHTS_ROOT) != 0 && !allow_the_same(role, copy)))
            return role->name;
    }
    return NULL;
}

void rights_tell_differences(const struct move *m)
{
    for (size_t i = 0; i < m->image.roles.n; i++) {
        const Etcdserverpb__StoredRole *role = m->image.roles.all[i];
        size_t n = 0;

        for (size_t k = 0; k < role->n_keypermission; k++)
            n += !allows_anything(role->keypermission[k]);
        if (n)
            client_warn("left behind: %zu of the permissions of the role \"%s\", which allow "
                        "nothing, since their key or their range is empty",
                        n, role->name);
    }
    if (m->image.n_users_with_uid)
        client_warn("left behind: the users with a UID in .etcd-users (%zu), since they have no "
                    "roles",
                    m->image.n_users_with_uid);
    for (size_t i = 0; i < m->copy.users.n; i++) {
        const Etcdserverpb__StoredUser *copy = m->copy.users.all[i];

        if (!rights_find(&m->image.users, copy->name))
            client_warn("warning: \"%s\" can still log in to %s as before the move, and cannot to "
                        "%s; delete that user if it is not needed",
                        copy->name, m->new.side, m->old.side);
    }
    if (m->copy.auth_is_enabled && !m->image.auth_is_enabled)
        client_warn("warning: authentication stays enabled on %s, so clients without a name are "
                    "refused; etcdctl auth disable, or removing the file .etcd-auth from the tree, "
                    "lets them in as before",
                    m->new.side);
}
