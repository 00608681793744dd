/* Gets the users and roles of a running side, with the hashes of their passwords. etcd has these
 * only in its snapshot. quorumfs has a call for them. */
#include <string.h>

#include "fs/cmd/migrate/migrate_parts.h"

int logins_list(struct remote *side, Etcdserverpb__AuthUserListResponse **users,
                Etcdserverpb__AuthRoleListResponse **roles)
{
    const Etcdserverpb__AuthUserListRequest of_users = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthRoleListRequest of_roles = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;

    *users = remote_call(side, REMOTE_METHOD("Auth/UserList", auth_user_list), &of_users);
    *roles = *users ? remote_call(side, REMOTE_METHOD("Auth/RoleList", auth_role_list), &of_roles)
                    : NULL;
    return *roles ? 0 : remote_fail(side, "list users and roles");
}

/* An etcd without users and roles is not asked for a snapshot. */
static int fetch_from_etcd(struct remote *side, struct image *out)
{
    Etcdserverpb__AuthUserListResponse *users;
    Etcdserverpb__AuthRoleListResponse *roles;
    int status = logins_list(side, &users, &roles);

    if (!status && (users->n_users || roles->n_roles))
        status = image_fetch_users(side, out);
    remote_free(users);
    remote_free(roles);
    return status;
}

int logins_fetch(struct remote *side, struct image *out)
{
    const Etcdserverpb__LoginsRequest request = ETCDSERVERPB__LOGINS_REQUEST__INIT;
    Etcdserverpb__LoginsResponse *all = remote_call(
        side, "/quorumfs.Move/Logins", &etcdserverpb__logins_response__descriptor, &request);

    image_close(out);
    if (!all)
        return side->outcome.code == RPC_UNIMPLEMENTED ? fetch_from_etcd(side, out)
                                                       : remote_fail(side, "read the users");
    out->users = (struct image_list){(void **)all->users, all->n_users, all->n_users};
    out->roles = (struct image_list){(void **)all->roles, all->n_roles, all->n_roles};
    out->auth_is_enabled = all->enabled;
    out->auth_revision = all->authrevision;
    out->n_users_with_uid = all->n_users_with_uid;
    all->users = NULL; /* the image owns both lists now */
    all->roles = NULL;
    all->n_users = all->n_roles = 0;
    remote_free(all);
    return 0;
}

Etcdserverpb__AuthStatusResponse *logins_ask_status(struct remote *side)
{
    const Etcdserverpb__AuthStatusRequest request = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;

    return remote_call(side, REMOTE_METHOD("Auth/AuthStatus", auth_status), &request);
}

/* ---- Passwords for an etcd ---- */

static bool has_password(const Etcdserverpb__StoredUser *user)
{
    return user->password.len && !(user->options && user->options->no_password);
}

/* AuthStatus and hashes in requests both came with etcd 3.5. */
static bool takes_hashes(struct remote *side)
{
    remote_free(logins_ask_status(side));
    return side->outcome.code != RPC_UNIMPLEMENTED;
}

int logins_check_passwords(struct move *m)
{
    bool is_needed = false;

    for (size_t i = 0; i < m->image.users.n; i++) {
        const Etcdserverpb__StoredUser *user = m->image.users.all[i];

        is_needed = is_needed || has_password(user);
        if (has_password(user) && (user->password.len < 2 || memcmp(user->password.data, "$2", 2)))
            return client_fail(m->c,
                               "the password of \"%s\" has a hash that etcd does not know; set it "
                               "anew with etcdctl user passwd",
                               user->name);
    }
    if (is_needed && !takes_hashes(&m->new))
        return client_fail(m->c, "%s cannot take passwords from another cluster: use etcd 3.5",
                           m->new.side);
    return 0;
}

static bool has_same_password(const struct image *copy, const Etcdserverpb__StoredUser *user)
{
    for (size_t i = 0; i < copy->users.n; i++) {
        const Etcdserverpb__StoredUser *other = copy->users.all[i];

        if (strcmp(other->name, user->name) != 0)
            continue;
        if (!has_password(user) || !has_password(other))
            return has_password(user) == has_password(other);
        return user->password.len == other->password.len &&
               !memcmp(user->password.data, other->password.data, user->password.len);
    }
    return false;
}

int logins_compare_passwords(struct move *m)
{
    struct image copy = {0};
    int status = m->image.users.n ? logins_fetch(&m->new, &copy) : 0;

    for (size_t i = 0; !status && i < m->image.users.n; i++) {
        const Etcdserverpb__StoredUser *user = m->image.users.all[i];

        if (!has_same_password(&copy, user))
            status = client_fail(m->c,
                                 "\"%s\" has another password on %s after the copy; disable "
                                 "authentication there, and repeat the move with --replace",
                                 user->name, m->new.side);
    }
    image_close(&copy);
    return status;
}
