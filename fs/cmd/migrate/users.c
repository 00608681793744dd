/* Users and roles. They come from logins.c or from a file, and are made on the new side by etcd's
 * calls. */
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/migrate/migrate_parts.h"
#include "store/base/hex.h"

#define ROOT "root"

static int fail(struct move *m, const char *what, const char *name)
{
    return remote_fail(&m->new, client_format(m->c, "%s \"%s\"", what, name));
}

static bool is_among(char *const *names, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (!strcmp(names[i], name))
            return true;
    return false;
}

int users_spare_own(struct move *m)
{
    return logins_list(&m->new, &m->own_users, &m->own_roles);
}

/* ---- Roles ---- */

static struct store_range range_of(const Etcdserverpb__Permission *p)
{
    return (struct store_range){{p->key.data, p->key.len}, {p->range_end.data, p->range_end.len}};
}

static int by_range(const void *one, const void *other)
{
    const struct store_range a = range_of(*(Etcdserverpb__Permission *const *)one);
    const struct store_range b = range_of(*(Etcdserverpb__Permission *const *)other);
    const int order = store_bytes_compare(a.key, b.key);

    return order ? order : store_bytes_compare(a.end, b.end);
}

/* Older releases of etcd keep ranges without a key, and empty ones. */
static bool allows_anything(const Etcdserverpb__Permission *permission)
{
    const struct store_range range = range_of(permission);

    return range.key.len && store_range_has(&range, range.key);
}

void users_tell_dropped(const struct move *m)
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
        client_warn(
            "left behind: the users with a UID in .etcd-users (%zu), since they have no roles",
            m->image.n_users_with_uid);
}

/* Older releases of etcd also keep one range twice. This makes a sorted list that allows the same,
 * in `copies`. Returns its length. */
static size_t tidy(const Etcdserverpb__StoredRole *role, Etcdserverpb__Permission *copies,
                   Etcdserverpb__Permission **out)
{
    size_t n = 0, kept = 0;

    for (size_t i = 0; i < role->n_keypermission; i++) {
        copies[i] = *role->keypermission[i];
        if (allows_anything(&copies[i]))
            out[n++] = &copies[i];
    }
    qsort(out, n, sizeof *out, by_range);
    for (size_t i = 0; i < n; i++)
        if (!kept || by_range(&out[kept - 1], &out[i]))
            out[kept++] = out[i];
        else if (out[kept - 1]->permtype != out[i]->permtype)
            out[kept - 1]->permtype = ETCDSERVERPB__PERMISSION__TYPE__READWRITE;
    return kept;
}

static bool grant_permission(struct move *m, char *role, Etcdserverpb__Permission *permission)
{
    Etcdserverpb__AuthRoleGrantPermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;

    request.name = role;
    request.perm = permission;
    return remote_do(&m->new, REMOTE_METHOD("Auth/RoleGrantPermission", auth_role_grant_permission),
                     &request, NULL);
}

static bool revoke_permission(struct move *m, char *role,
                              const Etcdserverpb__Permission *permission)
{
    Etcdserverpb__AuthRoleRevokePermissionRequest request =
        ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;

    request.role = role;
    request.key = permission->key;
    request.range_end = permission->range_end;
    return remote_do(&m->new,
                     REMOTE_METHOD("Auth/RoleRevokePermission", auth_role_revoke_permission),
                     &request, "permission is not granted");
}

/* False: a call has failed. A grant that only changes the type may leave the old one in etcd. */
static bool mend_permissions(struct move *m, char *role, Etcdserverpb__Permission **wanted,
                             size_t n, size_t *n_mended)
{
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    Etcdserverpb__AuthRoleGetResponse *has;
    bool ok;

    request.role = role;
    has = remote_call(&m->new, REMOTE_METHOD("Auth/RoleGet", auth_role_get), &request);
    ok = has != NULL;
    if (ok && has->n_perm)
        qsort(has->perm, has->n_perm, sizeof(Etcdserverpb__Permission *), by_range);
    for (size_t i = 0, k = 0; ok && (i < n || k < has->n_perm);) {
        const int order = i == n ? 1 : k == has->n_perm ? -1 : by_range(&wanted[i], &has->perm[k]);

        if (order || wanted[i]->permtype != has->perm[k]->permtype) {
            ok = (order < 0 || revoke_permission(m, role, has->perm[k])) &&
                 (order > 0 || grant_permission(m, role, wanted[i]));
            ++*n_mended;
        }
        i += order <= 0;
        k += order >= 0;
    }
    remote_free(has);
    return ok;
}

static int mend_role(struct move *m, const Etcdserverpb__StoredRole *role, size_t *n_mended)
{
    Etcdserverpb__AuthRoleAddRequest add = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    Etcdserverpb__Permission *copies =
        client_memory(calloc(role->n_keypermission + 1, sizeof *copies));
    Etcdserverpb__Permission **wanted =
        client_memory(calloc(role->n_keypermission + 1, sizeof *wanted));
    const size_t n = tidy(role, copies, wanted);
    bool ok;

    add.name = role->name;
    ok = remote_do(&m->new, REMOTE_METHOD("Auth/RoleAdd", auth_role_add), &add, "already exists") &&
         (!strcmp(role->name, ROOT) || mend_permissions(m, role->name, wanted, n, n_mended));
    free(copies);
    free(wanted);
    return ok ? 0 : fail(m, "copy the role", role->name);
}

/* ---- Users ---- */

static bool delete_user(struct move *m, char *name)
{
    Etcdserverpb__AuthUserDeleteRequest request = ETCDSERVERPB__AUTH_USER_DELETE_REQUEST__INIT;

    request.name = name;
    return remote_do(&m->new, REMOTE_METHOD("Auth/UserDelete", auth_user_delete), &request,
                     "not found");
}

/* etcd ignores the hash of a new user. That user gets a password which nobody knows at first. */
static bool add_user(struct move *m, char *name, char *hash)
{
    Etcdserverpb__AuthUserAddRequest add = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    Etcdserverpb__UserAddOptions options = ETCDSERVERPB__USER_ADD_OPTIONS__INIT;
    uint8_t secret[16];
    char unknown[HEX_SIZE(sizeof secret)];

    add.name = name;
    add.options = &options;
    options.no_password = !*hash;
    if (*hash && m->new.is_etcd) {
        invariant(RAND_bytes(secret, sizeof secret) == 1);
        hex_put(secret, sizeof secret, unknown);
        add.password = unknown;
    } else {
        add.hashedpassword = hash;
    }
    return remote_do(&m->new, REMOTE_METHOD("Auth/UserAdd", auth_user_add), &add, "already exists");
}

static bool set_hash(struct move *m, char *name, char *hash)
{
    Etcdserverpb__AuthUserChangePasswordRequest change =
        ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;

    change.name = name;
    change.hashedpassword = hash;
    return remote_do(&m->new, REMOTE_METHOD("Auth/UserChangePassword", auth_user_change_password),
                     &change, NULL);
}

/* While authentication is enabled, root cannot be deleted. It then only gets the old password. */
static int make_user(struct move *m, const Etcdserverpb__StoredUser *user)
{
    char *hash = client_keep(m->c, calloc(user->password.len / 3 + 2, 4));
    bool ok, is_new;

    if (!user->options || !user->options->no_password)
        EVP_EncodeBlock((uint8_t *)hash, user->password.data, (int)user->password.len);
    is_new = delete_user(m, user->name);
    ok = is_new ? add_user(m, user->name, hash) : remote_said(&m->new, "invalid auth management");
    if (ok && *hash && (!is_new || m->new.is_etcd))
        ok = set_hash(m, user->name, hash);
    return ok ? 0 : fail(m, "copy the user", user->name);
}

static int mend_roles_of(struct move *m, const Etcdserverpb__StoredUser *user, size_t *n_mended)
{
    Etcdserverpb__AuthUserGetRequest get = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    Etcdserverpb__AuthUserGrantRoleRequest request =
        ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    Etcdserverpb__AuthUserGetResponse *has;
    bool ok;

    get.name = request.user = user->name;
    has = remote_call(&m->new, REMOTE_METHOD("Auth/UserGet", auth_user_get), &get);
    ok = has != NULL;
    for (size_t i = 0; ok && i < user->n_roles; i++) {
        request.role = user->roles[i];
        if (is_among(has->roles, has->n_roles, request.role))
            continue;
        ++*n_mended;
        ok = remote_do(&m->new, REMOTE_METHOD("Auth/UserGrantRole", auth_user_grant_role), &request,
                       NULL);
    }
    remote_free(has);
    return ok ? 0 : fail(m, "copy the roles of the user", user->name);
}

/* ---- All of them ---- */

/* Both kinds of message begin with the name. */
static bool is_stored(const struct image_list *stored, const char *name)
{
    _Static_assert(
        offsetof(Etcdserverpb__StoredUser, name) == offsetof(Etcdserverpb__StoredRole, name), "");
    for (size_t i = 0; i < stored->n; i++)
        if (!strcmp(((const Etcdserverpb__StoredUser *)stored->all[i])->name, name))
            return true;
    return false;
}

static bool has_uid(const struct move *m, const char *name)
{
    return m->prepared &&
           is_among(m->prepared->users_with_uid, m->prepared->n_users_with_uid, name);
}

static int check_names(struct move *m)
{
    for (size_t i = 0; i < m->image.users.n; i++) {
        const Etcdserverpb__StoredUser *user = m->image.users.all[i];

        if (has_uid(m, user->name))
            return client_fail(m->c,
                               "the old etcd has a user \"%s\", and the new cluster has one with "
                               "a UID; remove or rename that line of .etcd-users",
                               user->name);
    }
    return 0;
}

/* Root stays, since the new side may need it. */
static int delete_others(struct move *m)
{
    Etcdserverpb__AuthRoleDeleteRequest request = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    Etcdserverpb__AuthUserListResponse *users;
    Etcdserverpb__AuthRoleListResponse *roles;
    int status = logins_list(&m->new, &users, &roles);

    for (size_t i = 0; !status && i < users->n_users; i++) {
        char *name = users->users[i];

        if (!strcmp(name, ROOT) || is_stored(&m->image.users, name) || has_uid(m, name) ||
            (m->own_users && is_among(m->own_users->users, m->own_users->n_users, name)))
            continue;
        status = delete_user(m, name) ? 0 : fail(m, "delete the user", name);
    }
    for (size_t i = 0; !status && i < roles->n_roles; i++) {
        char *name = request.role = roles->roles[i];

        if (!strcmp(name, ROOT) || is_stored(&m->image.roles, name) ||
            (m->own_roles && is_among(m->own_roles->roles, m->own_roles->n_roles, name)))
            continue;
        if (!remote_do(&m->new, REMOTE_METHOD("Auth/RoleDelete", auth_role_delete), &request,
                       "not found"))
            status = fail(m, "delete the role", name);
    }
    remote_free(users);
    remote_free(roles);
    return status;
}

static int mend_all(struct move *m, bool makes_users, size_t *n_mended)
{
    int status = 0;

    *n_mended = 0;
    for (size_t i = 0; !status && i < m->image.roles.n; i++)
        status = mend_role(m, m->image.roles.all[i], n_mended);
    for (size_t i = 0; !status && i < m->image.users.n; i++) {
        status = makes_users ? make_user(m, m->image.users.all[i]) : 0;
        if (!status)
            status = mend_roles_of(m, m->image.users.all[i], n_mended);
    }
    return status;
}

/* Only etcd 3.5 and later can tell. That saves a second snapshot while the clients are stopped. */
static bool are_unchanged(struct move *m)
{
    Etcdserverpb__AuthStatusResponse *status = logins_ask_status(&m->old);
    const bool same = status && status->authrevision == m->image.auth_revision &&
                      !status->enabled == !m->image.auth_is_enabled;

    remote_free(status);
    return same;
}

/* The last pass only reads, unless somebody else has changed the new side. */
static int write_users(struct move *m)
{
    size_t n_mended = 0;
    int status = m->new.is_etcd ? logins_check_passwords(m) : check_names(m);

    if (!status)
        status = mend_all(m, true, &n_mended);
    if (!status)
        status = delete_others(m);
    if (!status)
        status = mend_all(m, false, &n_mended);
    if (!status && n_mended)
        return client_fail(m->c, "the roles differ after the copy: somebody changes the new side");
    return !status && m->new.is_etcd ? logins_compare_passwords(m) : status;
}

int users_copy(struct move *m)
{
    const uint64_t before = m->image.auth_revision;
    const int status =
        m->is_live && !(m->has_users && are_unchanged(m)) ? logins_fetch(&m->old, &m->image) : 0;

    if (status || (m->has_users && m->image.auth_revision == before))
        return status;
    m->has_users = true;
    return write_users(m);
}

int users_enable(struct move *m)
{
    const Etcdserverpb__AuthEnableRequest request = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;

    if (!m->image.auth_is_enabled ||
        remote_do(&m->new, REMOTE_METHOD("Auth/AuthEnable", auth_enable), &request, NULL))
        return 0;
    return remote_fail(&m->new, "enable authentication");
}
