/* Logs the calls that are slow or very large. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "fs/common/report/call_log.h"
#include "fs/etcd/wire/wire_parts.h"

static bool is_set(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f)
{
    const void *quantifier = (const char *)m + f->quantifier_offset;

    if (f->label == PROTOBUF_C_LABEL_REPEATED)
        return *(const size_t *)quantifier > 0;
    return !(f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) || *(const uint32_t *)quantifier == f->id;
}

/* The field `key` of a request, or else of the first message in it that has one. unpack.c has
 * bounded the depth. */
static struct store_bytes first_key(const ProtobufCMessage *m)
{
    struct store_bytes key = {0};

    for (unsigned i = 0; m && !key.len && i < m->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[i];
        const void *field = (const char *)m + f->offset;

        if (!is_set(m, f))
            continue;
        if (f->label == PROTOBUF_C_LABEL_REPEATED)
            field = *(const void *const *)field;
        if (f->type == PROTOBUF_C_TYPE_MESSAGE) {
            key = first_key(*(const ProtobufCMessage *const *)field);
        } else if (f->type == PROTOBUF_C_TYPE_BYTES && !strcmp(f->name, "key")) {
            const ProtobufCBinaryData *bytes = field;

            key = (struct store_bytes){bytes->data, bytes->len};
        }
    }
    return key;
}

void heavy_log(const struct rpc_call *call)
{
    const unsigned may_wait = RPC_STREAMS_IN | RPC_STREAMS_OUT | RPC_UNCOUNTED;
    const int64_t took_ns = api_loop_now(call->wire->server->loop) - call->in_since_ns;
    const size_t bytes = call->arena.bytes + call->out.len;
    char client[STORE_AUTHOR_NAME_MAX + 32] = "a client of etcd's API";

    if (call->state == CALL_UNSEEN || call->method->flags & may_wait ||
        !call_log_is_heavy(took_ns, bytes))
        return;
    if (call->client && call->client->is.name)
        snprintf(client, sizeof client, "the etcd user \"%s\"", call->client->is.name);
    else if (call->client)
        snprintf(client, sizeof client, "uid %" PRIu32, call->client->is.uid);
    call_log_heavy(&(struct logged_call){.method = call->method->path,
                                         .path = first_key(call->request),
                                         .client = client,
                                         .from = call->conn->caller.from,
                                         .took_ns = took_ns,
                                         .bytes = bytes});
}
