/* Gets the users and roles of a running side, with the hashes of their passwords. etcd has these
 * only in its snapshot. quorumfs has a call for them. */
#include <string.h>

#include "fs/cmd/migrate/migrate_parts.h"

int logins_list(struct remote *side, Etcdserverpb__AuthUserListResponse **users,
                Etcdserverpb__AuthRoleListResponse **roles)
{
    const Etcdserverpb__AuthUserListRequest of_users = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthRoleListRequest of_roles = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;

    *users = remote_read(side, REMOTE_METHOD("Auth/UserList", auth_user_list), &of_users);
    *roles = *users ? remote_read(side, REMOTE_METHOD("Auth/RoleList", auth_role_list), &of_roles)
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

static Etcdserverpb__AuthStatusResponse *ask_status(struct remote *side)
{
    const Etcdserverpb__AuthStatusRequest request = ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;

    return remote_read(side, REMOTE_METHOD("Auth/AuthStatus", auth_status), &request);
}

/* Only etcd 3.5 and later can tell. That saves a snapshot while the clients are stopped. */
static int refresh_from_etcd(struct remote *side, struct image *image)
{
    Etcdserverpb__AuthStatusResponse *status = ask_status(side);
    const bool is_current =
        status && image->file.data && status->authrevision == image->auth_revision;

    side->is_etcd = true;
    if (is_current)
        image->auth_is_enabled = status->enabled;
    remote_free(status);
    if (is_current)
        return 0;
    image_close(image);
    return fetch_from_etcd(side, image);
}

static void take_logins(Etcdserverpb__LoginsResponse *all, struct image *out)
{
    image_close(out);
    out->users = (struct image_list){(void **)all->users, all->n_users, all->n_users};
    out->roles = (struct image_list){(void **)all->roles, all->n_roles, all->n_roles};
    out->auth_is_enabled = all->enabled;
    out->auth_revision = all->authrevision;
    out->n_users_with_uid = all->n_users_with_uid;
    all->users = NULL; /* the image owns both lists now */
    all->roles = NULL;
    all->n_users = all->n_roles = 0;
}

/* The user of a daemon may make these calls, but the files of other users are hidden from it. */
int logins_refresh(struct remote *side, struct image *image, bool is_old)
{
    const Etcdserverpb__LoginsRequest request = ETCDSERVERPB__LOGINS_REQUEST__INIT;
    Etcdserverpb__LoginsResponse *all = remote_read(
        side, "/quorumfs.Move/Logins", &etcdserverpb__logins_response__descriptor, &request);
    int status = 0;

    if (!all)
        return side->outcome.code == RPC_UNIMPLEMENTED ? refresh_from_etcd(side, image)
                                                       : remote_fail(side, "read the users");
    if (is_old && !all->sees_all_keys)
        status =
            client_fail(side->c,
                        "%s hides keys from this user: run the move as root, or give %s a user "
                        "with the role root",
                        side->side, side->user_option);
    else if (is_old && *all->unfit)
        status = client_fail(side->c, "a file .etcd-* of %s is invalid, so fix it first: %s",
                             side->side, all->unfit);
    take_logins(all, image);
    remote_free(all);
    return status;
}

/* ---- Passwords for an etcd ---- */

/* AuthStatus and hashes in requests both came with etcd 3.5. */
static bool takes_hashes(struct remote *side)
{
    remote_free(ask_status(side));
    return side->outcome.code != RPC_UNIMPLEMENTED;
}

int logins_check_passwords(struct move *m)
{
    bool is_needed = false;

    for (size_t i = 0; i < m->image.users.n; i++) {
        const Etcdserverpb__StoredUser *user = m->image.users.all[i];
        const struct store_bytes hash = rights_password(user);

        is_needed = is_needed || hash.len;
        if (hash.len && (hash.len < 2 || memcmp(hash.data, "$2", 2) != 0))
            return client_fail(m->c,
                               "the password of \"%s\" has a hash that etcd does not know; set it "
                               "again with etcdctl user passwd",
                               user->name);
    }
    if (is_needed && !takes_hashes(&m->new))
        return client_fail(m->c, "%s cannot take passwords from another cluster: use etcd 3.5",
                           m->new.side);
    return 0;
}
