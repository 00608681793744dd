/* Decides who the client of a call is, and keeps the users of .etcd-users up to date. */
#include <linux/netlink.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/etcd/who/who_parts.h"
#include "fs/etcd/wire/wire.h"

#define USERS_FILE ".etcd-users"
#define TOKEN_CHECKED_FOR_NS INT64_C(10000000000)
enum { USERS_FILE_MAX = 256 << 10 };

const struct refusal who_bad_token = {RPC_UNAUTHENTICATED, "etcdserver: invalid auth token"};
static const struct refusal nameless = {RPC_INVALID_ARGUMENT, "etcdserver: user name is empty"};
static const struct refusal denied = {RPC_PERMISSION_DENIED, "etcdserver: permission denied"};
static const struct refusal no_memory = {RPC_RESOURCE_EXHAUSTED, "etcdserver: too many requests"};

/* ---- The file ---- */

static bool is_trusted(const struct who *who, uint32_t uid)
{
    return uid == 0 || uid == who->own_uid;
}

/* Why the file does not count, or NULL. */
static const char *unfit(const struct who *who)
{
    if (!S_ISREG(who->file.mode))
        return "it is no regular file";
    if (!is_trusted(who, who->file.uid))
        return "it belongs neither to root nor to this member's user";
    if (who->file.mode & 066)
        return "others may read or write it; chmod 600 mends that";
    if (!is_trusted(who, who->root.uid) || (who->root.mode & 022 && !(who->root.mode & S_ISVTX)))
        return "others may replace it, since they may write to the root directory";
    return who->file.size > USERS_FILE_MAX ? "it is larger than 256K" : NULL;
}

/* Users whose line is the same keep their client. Those of the others are revoked. */
static void replace_users(struct door *door, struct users *users)
{
    struct users *old = &door->who->users;
    bool revoked = false;

    for (size_t i = 0; i < old->n; i++) {
        struct user *was = &old->all[i], *is = users_find(users, was->name);

        if (is && users_are_equal(is, was)) {
            is->client = was->client;
        } else if (was->client) {
            revoked = was->client->revoked = true;
            client_unref(was->client);
        }
    }
    free(old->all);
    *old = *users;
    if (revoked)
        wire_review(door->wire);
}

static int read_users(struct door *door, struct users *out)
{
    const char *reason = unfit(door->who);
    struct buf text = {0}, faults = {0};
    int err = reason ? QE_INVAL
                     : store_content(door->reader, STORE_HEAD, door->who->file.ino, &text, NULL);

    if (!err)
        err = users_parse(text.data, text.len, out, &faults);
    if (err)
        door_complain(door, USERS_FILE " does not count: %s",
                      reason       ? reason
                      : faults.len ? buf_cstr(&faults)
                                   : qfs_strerror(err));
    else if (faults.len)
        door_complain(door, USERS_FILE ": %s", buf_cstr(&faults));
    buf_fini(&text);
    buf_fini(&faults);
    return err;
}

static bool same(const struct store_attr *a, const struct store_attr *b)
{
    return a->ino == b->ino && a->mode == b->mode && a->uid == b->uid && a->content == b->content;
}

/* Returns the error of the store or the machine, after which the file is looked at again. */
static int look_at_file(struct door *door, struct users *users, bool *changed)
{
    struct who *who = door->who;
    struct store_attr file = {0}, root = {0};
    int err = store_lookup(door->reader, STORE_HEAD, STORE_ROOT_INO, USERS_FILE, strlen(USERS_FILE),
                           &file);

    if (!err)
        err = store_getattr(door->reader, STORE_HEAD, STORE_ROOT_INO, &root);
    if (err == QE_NOENT)
        file = root = (struct store_attr){0};
    else if (err)
        return err;
    root.content = 0;
    *changed = !who->looked_at_rev || !same(&file, &who->file) || !same(&root, &who->root);
    if (!*changed)
        return 0;
    who->file = file;
    who->root = root;
    err = file.ino ? read_users(door, users) : 0;
    who->state = !file.ino ? USERS_NONE : err ? USERS_UNFIT : USERS_OK;
    return err == QE_INVAL ? 0 : err;
}

void who_look(struct door *door)
{
    struct who *who = door->who;
    struct users users = {0};
    struct store_glance glance;
    bool changed = true;
    int64_t rev = 0;
    int err;

    replica_glance(door->replica, &glance);
    if (glance.rev == who->looked_at_rev)
        return;
    err = store_read_begin(door->reader, &rev);
    if (!err) {
        err = look_at_file(door, &users, &changed);
        store_read_end(door->reader);
    }
    who->looked_at_rev = err ? 0 : rev;
    if (err) {
        who->state = USERS_UNFIT;
        users.n = 0;
    }
    if (changed)
        replace_users(door, &users);
}

/* ---- Calls ---- */

static void forget_token(struct caller *caller)
{
    client_unref(caller->by_token);
    free(caller->token);
    caller->by_token = NULL;
    caller->token = NULL;
}

static const struct refusal *by_token(struct door *door, struct caller *caller, const char *token,
                                      struct client **out)
{
    const int64_t now_ns = door_loop_now(door->loop);
    struct user *user;

    if (!caller->token || strcmp(caller->token, token) || caller->by_token->revoked ||
        now_ns - caller->token_checked_ns > TOKEN_CHECKED_FOR_NS) {
        forget_token(caller);
        user = token_user(door, token);
        caller->token_checked_ns = now_ns;
        if (!user)
            return &who_bad_token;
        if (!client_of_user(door->who, user) || !(caller->token = strdup(token)))
            return &no_memory;
        caller->by_token = client_ref(user->client);
    }
    *out = client_ref(caller->by_token);
    return NULL;
}

static const struct refusal *by_certificate(struct door *door, const struct caller *caller,
                                            struct client **out)
{
    struct user *user = users_find(&door->who->users, caller->common_name);

    if (!user) {
        door_complain(door, "refused %s: " USERS_FILE " has no line that counts for \"%.200s\"",
                      caller->from, caller->common_name);
        return &denied;
    }
    if (!client_of_user(door->who, user))
        return &no_memory;
    *out = client_ref(user->client);
    return NULL;
}

const struct refusal *who_calls(struct door *door, struct caller *caller, const char *token,
                                struct client **out)
{
    if (*token || caller->common_name)
        who_look(door);
    if (*token)
        return by_token(door, caller, token, out);
    if (caller->common_name && door->who->state != USERS_NONE)
        return by_certificate(door, caller, out);
    if (!caller->by_socket) {
        door_complain(door, "refused %s: %s", caller->from, caller->lacks);
        return caller->forbidden ? &denied : &nameless;
    }
    *out = client_ref(caller->by_socket);
    return NULL;
}

void who_leaves(struct caller *caller)
{
    forget_token(caller);
    client_unref(caller->by_socket);
    free(caller->common_name);
}

/* ---- Life ---- */

int who_open(struct door *door, struct buf *why)
{
    struct who *who = door->who = calloc(1, sizeof *who);
    const char *name = door->opt->etcd_user;
    int err;

    if (!who)
        return QE_NOMEM;
    who->own_uid = geteuid();
    who->diag = socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    err = *name ? client_of_setting(who, name, &who->etcd_user) : 0;
    if (err == QE_NOENT)
        buf_printf(why,
                   "bad value \"%s\" for etcd-user: this machine has no such user; allowed is "
                   "a name, UID or UID:GID",
                   name);
    return err;
}

void who_close(struct who *who)
{
    if (!who)
        return;
    for (size_t i = 0; i < who->users.n; i++)
        client_unref(who->users.all[i].client);
    free(who->users.all);
    tokens_forget(who);
    for (size_t i = 0; i < ACCOUNTS_KEPT; i++)
        client_unref(who->accounts[i].client);
    client_unref(who->etcd_user);
    if (who->diag >= 0)
        close(who->diag);
    free(who);
}
