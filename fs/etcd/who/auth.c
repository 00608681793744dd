/* Passwords and tokens.
 *
 * A token is NAME.END.MAC: the name in hex, its end in seconds since 1970, and an HMAC of these,
 * the user's ids and the cluster's id. The key is the hash of the password. So each member can
 * check a token, none has to keep it, and it ends when the user's line changes.
 *
 * Many clients log in only once. So a member takes a token past its end while it is in use there.
 */
#include <assert.h>
#include <crypt.h>
#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "fs/etcd/ask.h"
#include "fs/etcd/who/who_parts.h"
#include "fs/etcd/workers.h"
#include "fs/hash.h"
#include "store/base/clock.h"
#include "store/base/hex.h"

enum {
    TOKEN_LASTS_S = 3600,
    USED_TOKENS_MAX = 100000,
    LOGINS_MAX = 256, /* of one connection, while as many passwords wait to be checked */
};

struct used_token {
    int64_t used_s; /* when it was used last */
    UT_hash_handle hh;
    char text[];
};

struct client *client_of_user(const struct who *who, struct user *user)
{
    if (!user->client)
        user->client = client_new(who, user->uid, user->groups[0], user->groups, user->n_groups);
    return user->client;
}

/* ---- Tokens ---- */

static int token_make(const struct door *door, const struct user *user, int64_t ends_s,
                      struct buf *out)
{
    char name[HEX_SIZE(USERS_NAME_MAX)], hex[HEX_SIZE(SHA256_DIGEST_LENGTH)];
    uint8_t mac[SHA256_DIGEST_LENGTH];
    struct buf facts = {0};
    int err;

    hex_put(user->name, strlen(user->name), name);
    err =
        buf_printf(&facts, "%s %" PRId64 " %" PRIx64 " %u", name, ends_s, door->cluster, user->uid);
    for (size_t i = 0; !err && i < user->n_groups; i++)
        err = buf_printf(&facts, " %u", user->groups[i]);
    if (!err &&
        !HMAC(EVP_sha256(), user->hash, (int)strlen(user->hash), facts.data, facts.len, mac, NULL))
        err = QE_NOMEM;
    buf_fini(&facts);
    if (err)
        return err;
    hex_put(mac, sizeof mac, hex);
    return buf_printf(out, "%s.%" PRId64 ".%s", name, ends_s, hex);
}

static void forget_oldest_token(struct who *who)
{
    struct used_token *oldest = who->used_tokens;

    assert(!oldest->hh.prev);
    HASH_DEL(who->used_tokens, oldest);
    free(oldest);
}

void tokens_forget(struct who *who)
{
    while (who->used_tokens)
        forget_oldest_token(who);
}

/* False: it has ended. Without memory a use is not noted, and the token keeps its own end. */
static bool use_token(struct who *who, const char *token, int64_t ends_s)
{
    const int64_t now_s = clock_realtime_ns() / 1000000000;
    const size_t len = strlen(token);
    struct used_token *used;

    while (who->used_tokens && (who->used_tokens->used_s < now_s - TOKEN_LASTS_S ||
                                HASH_COUNT(who->used_tokens) > USED_TOKENS_MAX))
        forget_oldest_token(who);
    HASH_FIND(hh, who->used_tokens, token, len, used);
    if (used)
        HASH_DEL(who->used_tokens, used);
    else if (ends_s <= now_s || !(used = malloc(sizeof *used + len + 1)))
        return ends_s > now_s;
    used->used_s = now_s;
    memcpy(used->text, token, len + 1);
    HASH_ADD_KEYPTR(hh, who->used_tokens, used->text, len, used);
    if (!used->hh.tbl)
        free(used);
    return true;
}

struct user *token_user(struct door *door, const char *token)
{
    const size_t digits = strcspn(token, ".");
    char name[USERS_NAME_MAX + 1] = "";
    struct buf right = {0};
    struct user *user;
    int64_t ends_s;
    bool valid;

    if (!token[digits] || digits / 2 > USERS_NAME_MAX || !hex_take(token, name, digits / 2))
        return NULL;
    user = users_find(&door->who->users, name);
    ends_s = strtoll(token + digits + 1, NULL, 10);
    valid = user && *user->hash && !token_make(door, user, ends_s, &right) &&
            right.len == strlen(token) && !CRYPTO_memcmp(right.data, token, right.len);
    buf_fini(&right);
    return valid && use_token(door->who, token, ends_s) ? user : NULL;
}

/* ---- Authenticate ---- */

struct attempt {
    struct door_job job;
    struct rpc_call *call;
    const Etcdserverpb__AuthenticateRequest *request;
    char hash[USERS_HASH_MAX + 1];
    atomic_bool canceled;
    bool matches;
};

static void attempt_run(struct door_job *job, struct store_reader *reader)
{
    struct attempt *attempt = DOOR_OWNER(job, struct attempt, job);
    struct crypt_data memory = {0};
    const size_t len = strlen(attempt->hash);
    const char *hash;

    (void)reader;
    if (atomic_load(&attempt->canceled))
        return;
    hash = crypt_rn(attempt->request->password, attempt->hash, &memory, sizeof memory);
    attempt->matches = hash && strlen(hash) == len && !CRYPTO_memcmp(hash, attempt->hash, len);
}

static void reply_token(struct rpc_call *call, const struct user *user)
{
    Etcdserverpb__AuthenticateResponse response = ETCDSERVERPB__AUTHENTICATE_RESPONSE__INIT;
    struct door *door = rpc_door(call);
    Etcdserverpb__ResponseHeader header;
    struct buf token = {0};

    if (token_make(door, user, clock_realtime_ns() / 1000000000 + TOKEN_LASTS_S, &token)) {
        rpc_fail(call, QE_NOMEM);
        return;
    }
    door_header(door, door->who->looked_at_rev, &header);
    response.header = &header;
    response.token = (char *)token.data;
    rpc_reply(call, &response.base);
    buf_fini(&token);
}

static void attempt_done(struct door_job *job)
{
    struct attempt *attempt = DOOR_OWNER(job, struct attempt, job);
    struct rpc_call *call = attempt->call;
    struct door *door = rpc_door(call);
    const struct user *user;

    if (--door->who->n_authenticating == 0)
        door->who->login_round++;
    who_look(door);
    user = users_find(&door->who->users, attempt->request->name);
    if (attempt->matches && user && !strcmp(user->hash, attempt->hash)) {
        reply_token(call, user);
    } else {
        if (!rpc_is_canceled(call))
            door_complain(door, "refused %s: wrong name or password for \"%.128s\"", rpc_from(call),
                          attempt->request->name);
        rpc_finish(call, RPC_INVALID_ARGUMENT,
                   "etcdserver: authentication failed, invalid user ID or password");
    }
    free(attempt);
}

/* An unknown name takes as long as a wrong password: it is tried against another user's hash. */
static const char *hash_to_try(const struct users *users, const char *name)
{
    const struct user *user = users_find(users, name);

    for (size_t i = 0; (!user || !*user->hash) && i < users->n; i++)
        user = &users->all[i];
    return user ? user->hash : "";
}

/* Logins wait, since clientv3 ends a watch at any error of one. But no single connection may fill
 * the queue. */
static bool may_wait(const struct who *who, struct caller *caller)
{
    if (caller->login_round != who->login_round)
        caller->n_logins = 0;
    caller->login_round = who->login_round;
    return caller->n_logins++ < LOGINS_MAX || who->n_authenticating < LOGINS_MAX;
}

static void authenticate_now(struct rpc_call *call, const ProtobufCMessage *request, int err)
{
    struct door *door = rpc_door(call);
    struct attempt *attempt = NULL;

    who_look(door);
    if (!err && door->who->state != USERS_OK) {
        rpc_finish(call, RPC_FAILED_PRECONDITION, "etcdserver: authentication is not enabled");
        return;
    }
    if (!err && !rpc_is_canceled(call) && may_wait(door->who, rpc_caller(call)))
        attempt = calloc(1, sizeof *attempt);
    if (!attempt) {
        rpc_fail(call, err ? err : QE_BUSY);
        return;
    }
    attempt->job = (struct door_job){.run = attempt_run, .done = attempt_done};
    attempt->call = call;
    attempt->request = (const Etcdserverpb__AuthenticateRequest *)request;
    strcpy(attempt->hash, hash_to_try(&door->who->users, attempt->request->name));
    rpc_set_data(call, attempt);
    door->who->n_authenticating++;
    workers_add(door->passwords, &attempt->job);
}

static void authenticate(struct rpc_call *call, const ProtobufCMessage *request)
{
    ask_barrier(call, request, authenticate_now);
}

static void authenticate_canceled(struct rpc_call *call)
{
    struct attempt *attempt = rpc_data(call);

    if (attempt)
        atomic_store(&attempt->canceled, true);
}

/* ---- AuthStatus ---- */

static void auth_status_now(struct rpc_call *call, const ProtobufCMessage *request, int err)
{
    Etcdserverpb__AuthStatusResponse response = ETCDSERVERPB__AUTH_STATUS_RESPONSE__INIT;
    struct door *door = rpc_door(call);
    Etcdserverpb__ResponseHeader header;

    (void)request;
    if (err) {
        rpc_fail(call, err);
        return;
    }
    who_look(door);
    door_header(door, door->who->looked_at_rev, &header);
    response.header = &header;
    response.enabled = door->who->state == USERS_OK;
    response.authrevision = response.enabled ? (uint64_t)door->who->file.mod_rev : 1;
    rpc_reply(call, &response.base);
}

static void auth_status(struct rpc_call *call, const ProtobufCMessage *request)
{
    ask_barrier(call, request, auth_status_now);
}

const struct rpc_method who_methods[] = {
    {.path = "/etcdserverpb.Auth/Authenticate",
     .json_paths = {"auth/authenticate"},
     .request = &etcdserverpb__authenticate_request__descriptor,
     .response = &etcdserverpb__authenticate_response__descriptor,
     .flags = RPC_ANONYMOUS,
     .message = authenticate,
     .canceled = authenticate_canceled},
    {.path = "/etcdserverpb.Auth/AuthStatus",
     .json_paths = {"auth/status"},
     .request = &etcdserverpb__auth_status_request__descriptor,
     .response = &etcdserverpb__auth_status_response__descriptor,
     .message = auth_status},
    {0},
};
