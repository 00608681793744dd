/* HashKV: a hash of the keys as of a revision, by which an operator compares members.
 *
 * It covers what a range of all keys shows to the caller, and is denied where that is. */
#include <openssl/evp.h>
#include <stdlib.h>

#include "fs/etcd/keys/encode.h"
#include "fs/etcd/keys/keys_parts.h"
#include "store/base/le.h"

/* A transaction of a reader holds back the WAL. So each one reads about so many bytes. */
enum { PAGE_BYTES = 1 << 20 };

struct hash_call {
    struct task task;
    int64_t rev;
    struct store_kv_span span; /* of the last page */
    struct store_reader *reader;
    struct encoder page; /* its keys, as a range would send them */
    struct buf next_key; /* the first key of the next page; empty: there is none */
    uint32_t hash;
};

static int add_key(void *data, const struct store_kv *kv)
{
    struct hash_call *c = data;

    if (c->page.bytes.len >= PAGE_BYTES)
        return buf_append(&c->next_key, kv->key.data, kv->key.len) ? QE_NOMEM : STORE_KV_STOP;
    encode_kv(&c->page, 1, kv, c->reader);
    return c->page.err;
}

static int read_page(struct hash_call *c, struct store_bytes from)
{
    static const struct store_range all = {{"", 1}, {"", 1}};
    const struct store_user user = user_of(api_client(c->task.call));
    struct store_kv_view view = {.rev = c->rev,
                                 .user = &user,
                                 .rows_left = INT64_MAX,
                                 .with_values = true,
                                 .was_allowed = true,
                                 .is_history = true};
    int err = task_is_abandoned(&c->task) ? QE_INTR : keys_read_begin(c->reader, &c->span);

    if (err)
        return err;
    buf_clear(&c->page.bytes);
    if (c->rev < c->span.kept)
        err = QE_COMPACTED;
    else
        err = store_kv_range(c->reader, &view, &all, from, add_key, c);
    store_read_end(c->reader);
    return err;
}

static int hash_keys(struct task *task, struct store_reader *reader)
{
    struct hash_call *c = (struct hash_call *)task;
    EVP_MD_CTX *sha = EVP_MD_CTX_new();
    uint8_t digest[EVP_MAX_MD_SIZE];
    struct buf from = {0};
    int err = sha && EVP_DigestInit_ex(sha, EVP_sha256(), NULL) ? 0 : replica_openssl_error();

    c->reader = reader;
    while (!err) {
        err = read_page(c, bytes_in(&from));
        if (!err && !EVP_DigestUpdate(sha, c->page.bytes.data, c->page.bytes.len))
            err = QE_NOMEM;
        buf_move(&from, &c->next_key);
        if (from.len == 0)
            break;
    }
    if (!err && !EVP_DigestFinal_ex(sha, digest, NULL))
        err = QE_NOMEM;
    if (!err)
        c->hash = le32_get(digest);
    EVP_MD_CTX_free(sha);
    buf_fini(&from);
    buf_fini(&c->page.bytes);
    return err;
}

static void hashed(struct task *task)
{
    struct hash_call *c = (struct hash_call *)task;
    Etcdserverpb__HashKVResponse response = ETCDSERVERPB__HASH_KVRESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;

    if (task->err) {
        task_fail(task, task->err);
        return;
    }
    api_header(task->server, task->rev, &header);
    response.header = &header;
    response.hash = c->hash;
    response.hash_revision = c->rev;
    response.compact_revision = c->span.floor > 1 ? c->span.floor : -1;
    task_keep_nothing(task);
    rpc_reply(task->call, &response.base);
    free(c);
}

static void begin(struct task *task)
{
    struct hash_call *c = (struct hash_call *)task;
    int err = task->err ? task->err : keys_read_begin(task->server->reader, &c->span);

    if (!err) {
        store_read_end(task->server->reader);
        task->rev = c->span.rev;
        c->rev = c->rev > 0 ? c->rev : c->span.rev;
        err = c->rev > c->span.rev ? QE_RANGE : c->rev < c->span.floor ? QE_COMPACTED : 0;
    }
    if (err) {
        task_fail(task, err);
        return;
    }
    task_keep(task, c->rev);
    task_read_long(task, hash_keys, hashed);
}

static void call_hash_kv(struct rpc_call *call, const ProtobufCMessage *request)
{
    struct hash_call *c = task_for_call(call, sizeof *c);

    if (!c)
        return;
    c->rev = ((const Etcdserverpb__HashKVRequest *)request)->revision;
    if (c->rev > keys_revision(c->task.server)) /* another member may have named it */
        task_await_newest(&c->task, begin);
    else
        begin(&c->task);
}

const struct rpc_method hash_kv_methods[] = {
    {.path = "/etcdserverpb.Maintenance/HashKV",
     .json_paths = {"maintenance/hashkv"},
     .request = &etcdserverpb__hash_kvrequest__descriptor,
     .response = &etcdserverpb__hash_kvresponse__descriptor,
     .message = call_hash_kv},
    {0},
};
