/* Changes of keys on the new side, many in one Txn. */
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/migrate/migrate_parts.h"

enum { BATCH_BYTES = 256 << 10, SHOWN_MAX = 200 };

static ProtobufCBinaryData key_of(const Etcdserverpb__RequestOp *op)
{
    return op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT
               ? op->request_put->key
               : op->request_delete_range->key;
}

static bool submit(struct move_batch *b, size_t first, size_t n)
{
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;

    txn.success = b->ops + first;
    txn.n_success = n;
    return remote_do(&b->move->new, REMOTE_METHOD("KV/Txn", txn), &txn, NULL);
}

/* After a refusal each change is made alone. That passes a lower max-txn-ops, and names the key
 * that cannot be. */
static int submit_all(struct move_batch *b)
{
    struct remote *new = &b->move->new;

    if (!b->n || submit(b, 0, b->n))
        return 0;
    if (new->outcome.code == RPC_UNAVAILABLE)
        return remote_fail(new, "write keys");
    for (size_t i = 0; i < b->n; i++) {
        const ProtobufCBinaryData key = key_of(b->ops[i]);

        if (!submit(b, i, 1))
            return remote_fail(new, client_format(new->c, "write the key \"%.*s\"",
                                                  key.len < SHOWN_MAX ? (int)key.len : SHOWN_MAX,
                                                  (const char *)key.data));
    }
    return 0;
}

int batch_flush(struct move_batch *b, int status)
{
    if (!status)
        status = submit_all(b);
    while (b->n)
        free(b->ops[--b->n]);
    b->bytes = 0;
    b->created = 0;
    return status;
}

struct batched_key { /* one allocation; it begins with its operation */
    Etcdserverpb__RequestOp op;
    Etcdserverpb__PutRequest put;
    Etcdserverpb__DeleteRangeRequest deletion;
    uint8_t bytes[];
};

static Etcdserverpb__RequestOp *change_new(const Etcdserverpb__KeyValue *kv, bool deletes)
{
    const size_t len = deletes ? 0 : kv->value.len;
    struct batched_key *c = client_memory(malloc(sizeof *c + kv->key.len + len));

    *c = (struct batched_key){ETCDSERVERPB__REQUEST_OP__INIT, ETCDSERVERPB__PUT_REQUEST__INIT,
                              ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT};
    c->put.key = c->deletion.key = (ProtobufCBinaryData){kv->key.len, c->bytes};
    c->put.value = (ProtobufCBinaryData){len, c->bytes + kv->key.len};
    c->put.lease = kv->lease;
    if (kv->key.len)
        memcpy(c->put.key.data, kv->key.data, kv->key.len);
    if (len)
        memcpy(c->put.value.data, kv->value.data, len);
    if (deletes) {
        c->op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        c->op.request_delete_range = &c->deletion;
    } else {
        c->op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        c->op.request_put = &c->put;
    }
    return &c->op;
}

static bool has_key(const struct move_batch *b, ProtobufCBinaryData key)
{
    for (size_t i = 0; i < b->n; i++)
        if (key_of(b->ops[i]).len == key.len && !memcmp(key_of(b->ops[i]).data, key.data, key.len))
            return true;
    return false;
}

int batch_add(struct move_batch *b, const Etcdserverpb__KeyValue *kv, enum batch_change change)
{
    const bool deletes = change == BATCH_DELETE;
    const size_t bytes = kv->key.len + (deletes ? 0 : kv->value.len);
    const int64_t created = change == BATCH_CREATE && kv->lease ? kv->create_revision : 0;
    const bool fits = b->n < BATCH_MAX && b->bytes + bytes <= BATCH_BYTES &&
                      (!created || !b->created || created == b->created) && !has_key(b, kv->key);
    int status = !deletes && kv->lease ? leases_hold(b->move, kv->lease) : 0;

    if (!status && !fits)
        status = batch_flush(b, 0);
    if (status)
        return status;
    b->ops[b->n++] = change_new(kv, deletes);
    b->bytes += bytes;
    if (created)
        b->created = created;
    return 0;
}
