/* Changes of keys on the new side, many in one Txn. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "fs/cmd/migrate/migrate_parts.h"

enum { BATCH_BYTES = 256 << 10, REPLACED_MAX = 40 /* the answer has their old values: 64M */ };

static ProtobufCBinaryData key_of(const Etcdserverpb__RequestOp *op)
{
    return op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT
               ? op->request_put->key
               : op->request_delete_range->key;
}

enum { REFUSED = -2 }; /* in the place of an exit status */

/* A Txn that is repeated after a lost answer meets its own values. */
static bool is_same(const Etcdserverpb__PutRequest *put, const Etcdserverpb__KeyValue *kv)
{
    return put->lease == kv->lease && put->value.len == kv->value.len &&
           (!kv->value.len || !memcmp(put->value.data, kv->value.data, kv->value.len));
}

/* Looks at what the change with this index has replaced. `wrote` is set if it did anything. */
static int check_replaced(struct move_batch *b, size_t i, const Etcdserverpb__ResponseOp *answer,
                          bool *wrote)
{
    const bool is_put = answer->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
    const bool has_deleted =
        answer->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE &&
        answer->response_delete_range->n_prev_kvs;
    const Etcdserverpb__KeyValue *was = is_put        ? answer->response_put->prev_kv
                                        : has_deleted ? answer->response_delete_range->prev_kvs[0]
                                                      : NULL;

    *wrote = *wrote || is_put || has_deleted;
    if (!was)
        return b->has_to_exist[i] ? foreign_fail(b->move, key_of(b->ops[i]), "was deleted") : 0;
    if (!foreign_has_written(b->move, was) || (is_put && is_same(b->ops[i]->request_put, was)))
        return 0;
    return foreign_fail(b->move, was->key,
                        client_format(b->move->c,
                                      "had a value at revision %" PRId64 ", which the "
                                      "move has just replaced",
                                      was->mod_revision));
}

static int submit(struct move_batch *b, size_t first, size_t n)
{
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__TxnResponse *response;
    bool wrote = false;
    int status = 0;

    txn.success = b->ops + first;
    txn.n_success = n;
    response = remote_call(&b->move->new, REMOTE_METHOD("KV/Txn", txn), &txn);
    if (!response)
        return REFUSED;
    for (size_t i = 0; !status && i < n && i < response->n_responses; i++)
        status = check_replaced(b, first + i, response->responses[i], &wrote);
    if (wrote && response->header)
        foreign_note_own(b->move, response->header->revision);
    remote_free(response);
    return status;
}

/* After a refusal each change is made alone. That passes a lower max-txn-ops, and names the key
 * that cannot be. */
static int submit_all(struct move_batch *b)
{
    struct remote *new = &b->move->new;
    int status = b->n ? submit(b, 0, b->n) : 0;

    if (status != REFUSED)
        return status;
    if (new->outcome.code == RPC_UNAVAILABLE)
        return remote_fail(new, "write keys");
    status = 0;
    for (size_t i = 0; !status && i < b->n; i++) {
        const ProtobufCBinaryData key = key_of(b->ops[i]);

        status = submit(b, i, 1);
        if (status == REFUSED)
            return remote_fail(
                new, client_format(new->c, "write the key \"%s\"", remote_key_text(new->c, key)));
    }
    return status;
}

int batch_flush(struct move_batch *b, int status)
{
    if (!status)
        status = submit_all(b);
    while (b->n)
        free(b->ops[--b->n]);
    b->bytes = b->n_replaced = 0;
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
    c->put.prev_kv = c->deletion.prev_kv = true;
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
    const bool fits = b->n < BATCH_MAX && b->n_replaced < REPLACED_MAX &&
                      b->bytes + bytes <= BATCH_BYTES &&
                      (!created || !b->created || created == b->created) && !has_key(b, kv->key);
    int status = !deletes && kv->lease ? leases_hold(b->move, kv->lease) : 0;

    if (!status && !fits)
        status = batch_flush(b, 0);
    if (status)
        return status;
    b->has_to_exist[b->n] = change == BATCH_UPDATE;
    b->ops[b->n++] = change_new(kv, deletes);
    b->bytes += bytes;
    b->n_replaced += change != BATCH_CREATE;
    if (created)
        b->created = created;
    return 0;
}
