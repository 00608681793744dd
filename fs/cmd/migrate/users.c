/* Users and roles. They come from logins.c or from a file, and are made on the new side by etcd's
 * calls. */
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/migrate/migrate_parts.h"
#include "store/base/hex.h"

static int fail(struct move *m, const char *what, const char *name)
{
    return remote_fail(&m->new, client_format(m->c, "%s \"%s\"", what, name));
}

int users_spare_own(struct move *m)
{
    return logins_list(&m->new, &m->own_users, &m->own_roles);
}

/* ---- Roles ---- */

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
static bool mend_permissions(struct move *m, char *role, Etcdserverpb__Permission *wanted, size_t n)
{
    Etcdserverpb__AuthRoleGetRequest request = ETCDSERVERPB__AUTH_ROLE_GET_REQUEST__INIT;
    Etcdserverpb__AuthRoleGetResponse *response;
    Etcdserverpb__Permission *has;
    size_t n_has;
    bool ok = true;

    request.role = role;
    response = remote_read(&m->new, REMOTE_METHOD("Auth/RoleGet", auth_role_get), &request);
    if (!response)
        return false;
    n_has = response->n_perm;
    has = rights_tidy(response->perm, &n_has);
    for (size_t i = 0, k = 0; ok && (i < n || k < n_has);) {
        const int order = i == n ? 1 : k == n_has ? -1 : rights_by_range(&wanted[i], &has[k]);

        if (order || wanted[i].permtype != has[k].permtype)
            ok = (order < 0 || revoke_permission(m, role, &has[k])) &&
                 (order > 0 || grant_permission(m, role, &wanted[i]));
        i += order <= 0;
        k += order >= 0;
    }
    free(has);
    remote_free(response);
    return ok;
}

static int mend_role(struct move *m, const Etcdserverpb__StoredRole *role)
{
    Etcdserverpb__AuthRoleAddRequest add = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    size_t n = role->n_keypermission;
    Etcdserverpb__Permission *wanted = rights_tidy(role->keypermission, &n);
    bool ok;

    add.name = role->name;
    ok = remote_do(&m->new, REMOTE_METHOD("Auth/RoleAdd", auth_role_add), &add, "already exists") &&
         (!strcmp(role->name, RIGHTS_ROOT) || mend_permissions(m, role->name, wanted, n));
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

    if (rights_password(user).len)
        EVP_EncodeBlock((uint8_t *)hash, user->password.data, (int)user->password.len);
    is_new = delete_user(m, user->name);
    ok = is_new ? add_user(m, user->name, hash) : remote_said(&m->new, "invalid auth management");
    if (ok && *hash && (!is_new || m->new.is_etcd))
        ok = set_hash(m, user->name, hash);
    m->new.has_old_password = m->new.has_old_password || (ok && *hash && !is_new);
    return ok ? 0 : fail(m, "copy the user", user->name);
}

static bool set_role(struct move *m, char *user, char *role, bool has)
{
    Etcdserverpb__AuthUserGrantRoleRequest grant = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    Etcdserverpb__AuthUserRevokeRoleRequest revoke =
        ETCDSERVERPB__AUTH_USER_REVOKE_ROLE_REQUEST__INIT;

    grant.user = revoke.name = user;
    grant.role = revoke.role = role;
    if (has)
        return remote_do(&m->new, REMOTE_METHOD("Auth/UserGrantRole", auth_user_grant_role), &grant,
                         NULL);
    return remote_do(&m->new, REMOTE_METHOD("Auth/UserRevokeRole", auth_user_revoke_role), &revoke,
                     "not granted");
}

static int mend_roles_of(struct move *m, const Etcdserverpb__StoredUser *user)
{
    Etcdserverpb__AuthUserGetRequest get = ETCDSERVERPB__AUTH_USER_GET_REQUEST__INIT;
    Etcdserverpb__AuthUserGetResponse *has;
    bool ok;

    get.name = user->name;
    has = remote_read(&m->new, REMOTE_METHOD("Auth/UserGet", auth_user_get), &get);
    ok = has != NULL;
    for (size_t i = 0; ok && i < user->n_roles; i++)
        if (!rights_is_among(has->roles, has->n_roles, user->roles[i]))
            ok = set_role(m, user->name, user->roles[i], true);
    for (size_t i = 0; ok && i < has->n_roles; i++)
        if (!rights_is_among(user->roles, user->n_roles, has->roles[i]))
            ok = set_role(m, user->name, has->roles[i], false);
    remote_free(has);
    return ok ? 0 : fail(m, "copy the roles of the user", user->name);
}

/* ---- All of them ---- */

static bool has_uid(const struct move *m, const char *name)
{
    return m->prepared &&
           rights_is_among(m->prepared->users_with_uid, m->prepared->n_users_with_uid, name);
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
static bool user_may_stay(const struct move *m, const char *name)
{
    return !strcmp(name, RIGHTS_ROOT) || rights_find(&m->image.users, name) ||
           (m->own_users && rights_is_among(m->own_users->users, m->own_users->n_users, name));
}

static bool role_may_stay(const struct move *m, const char *name)
{
    return !strcmp(name, RIGHTS_ROOT) || rights_find(&m->image.roles, name) ||
           (m->own_roles && rights_is_among(m->own_roles->roles, m->own_roles->n_roles, name));
}

static int delete_others(struct move *m)
{
    Etcdserverpb__AuthRoleDeleteRequest request = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    int status = 0;

    for (size_t i = 0; !status && i < m->copy.users.n; i++) {
        char *name = ((Etcdserverpb__StoredUser *)m->copy.users.all[i])->name;

        if (!user_may_stay(m, name) && !delete_user(m, name))
            status = fail(m, "delete the user", name);
    }
    for (size_t i = 0; !status && i < m->copy.roles.n; i++) {
        request.role = ((Etcdserverpb__StoredRole *)m->copy.roles.all[i])->name;
        if (!role_may_stay(m, request.role) &&
            !remote_do(&m->new, REMOTE_METHOD("Auth/RoleDelete", auth_role_delete), &request,
                       "not found"))
            status = fail(m, "delete the role", request.role);
    }
    return status;
}

/* The name of a user or role in which the sides differed when they were read. NULL: none. */
static const char *find_difference(const struct move *m)
{
    const char *name = rights_find_missing(&m->image, &m->copy);

    for (size_t i = 0; !name && i < m->copy.users.n; i++) {
        const Etcdserverpb__StoredUser *user = m->copy.users.all[i];

        name = user_may_stay(m, user->name) ? NULL : user->name;
    }
    for (size_t i = 0; !name && i < m->copy.roles.n; i++) {
        const Etcdserverpb__StoredRole *role = m->copy.roles.all[i];

        name = role_may_stay(m, role->name) ? NULL : role->name;
    }
    return name;
}

static int write_users(struct move *m)
{
    int status = m->new.is_etcd ? logins_check_passwords(m) : check_names(m);

    for (size_t i = 0; !status && i < m->image.roles.n; i++)
        status = mend_role(m, m->image.roles.all[i]);
    for (size_t i = 0; !status && i < m->image.users.n; i++) {
        status = make_user(m, m->image.users.all[i]);
        if (!status)
            status = mend_roles_of(m, m->image.users.all[i]);
    }
    return status ? status : delete_others(m);
}

/* m->image must still be what was copied. */
static int check_new_side(struct move *m)
{
    const int status = logins_refresh(&m->new, &m->copy, false);
    const char *name = status ? NULL : find_difference(m);

    if (!name)
        return status;
    return client_fail(m->c,
                       "somebody else writes to the new cluster: the user or role \"%s\" is not as "
                       "it was copied; stop that client, and repeat the move with --replace",
                       name);
}

static int refresh_old(struct move *m)
{
    return m->is_live ? logins_refresh(&m->old, &m->image, true) : 0;
}

int users_copy(struct move *m)
{
    int status = m->has_users ? check_new_side(m) : logins_refresh(&m->new, &m->copy, false);

    if (!status)
        status = refresh_old(m);
    m->has_users = true;
    return !status && find_difference(m) ? write_users(m) : status;
}

int users_check(struct move *m)
{
    int status = check_new_side(m);

    if (!status)
        status = refresh_old(m);
    if (!status && find_difference(m))
        return client_fail(m->c,
                           "the users or roles of %s have changed after the comparison; repeat the "
                           "move with --replace",
                           m->old.side);
    return status;
}

int users_lock_root(struct move *m)
{
    const Etcdserverpb__StoredUser *root = rights_find(&m->image.users, RIGHTS_ROOT);
    const Etcdserverpb__StoredUser *copy = rights_find(&m->copy.users, RIGHTS_ROOT);

    if (!root || !copy || !rights_keeps_password(root, copy) ||
        set_hash(m, root->name, (char[]){""}))
        return 0;
    return fail(m, "take the password from", root->name);
}

int users_enable(struct move *m)
{
    const Etcdserverpb__AuthEnableRequest request = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;

    if (!m->image.auth_is_enabled ||
        remote_do(&m->new, REMOTE_METHOD("Auth/AuthEnable", auth_enable), &request, NULL))
        return 0;
    return remote_fail(&m->new, "enable authentication");
}
