#include "fs/etcd/wire/unpack.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "fs/etcd/base/varint.h"
#include "store/base/err.h"

enum { BLOCK_MIN = 256, BLOCK_MAX = 256 << 10, ALIGNMENT = 8, FIELD_NUMBER_MAX = (1 << 29) - 1 };

struct arena_block {
    struct arena_block *next;
    size_t used, size;
    alignas(ALIGNMENT) uint8_t room[];
};

static void *arena_alloc(void *data, size_t size)
{
    struct request_arena *arena = data;
    struct arena_block *block = arena->blocks;

    size = (size + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    if (!block || block->size - block->used < size) {
        size_t room = arena->bytes < BLOCK_MAX ? arena->bytes + BLOCK_MIN : BLOCK_MAX;
        const bool alone = size > room / 2 && block; /* the open block stays in use */

        room = alone || size > room ? size : room;
        block = arena->bytes + room > arena->limit ? NULL : malloc(sizeof *block + room);
        if (!block) {
            arena->full = true;
            return NULL;
        }
        struct arena_block **place = alone ? &arena->blocks->next : &arena->blocks;

        *block = (struct arena_block){.next = *place, .size = room};
        *place = block;
        arena->bytes += room;
    }
    block->used += size;
    return block->room + block->used - size;
}

static void arena_keep(void *data, void *pointer)
{
    (void)data, (void)pointer;
}

void arena_clear(struct request_arena *arena)
{
    for (struct arena_block *block = arena->blocks, *next; block; block = next) {
        next = block->next;
        free(block);
    }
    *arena = (struct request_arena){0};
}

bool unpack_field(const uint8_t **at, const uint8_t *end, struct wire_field *out)
{
    uint64_t tag;

    if (!varint_get(at, end, &tag) || tag >> 3 == 0 || tag >> 3 > FIELD_NUMBER_MAX)
        return false;
    *out =
        (struct wire_field){.number = (uint32_t)(tag >> 3), .type = (ProtobufCWireType)(tag & 7)};
    switch (out->type) {
    case PROTOBUF_C_WIRE_TYPE_VARINT:
        return varint_get(at, end, &out->value);
    case PROTOBUF_C_WIRE_TYPE_64BIT:
        out->value = 8;
        break;
    case PROTOBUF_C_WIRE_TYPE_32BIT:
        out->value = 4;
        break;
    case PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED:
        if (!varint_get(at, end, &out->value))
            return false;
        break;
    default:
        return false;
    }
    if (out->value > (uint64_t)(end - *at))
        return false;
    out->data = *at;
    *at += out->value;
    return true;
}

/* Only a Txn can contain itself, so counting Txns bounds the recursion. */
static int scan(const ProtobufCMessageDescriptor *type, const uint8_t *at, const uint8_t *end,
                unsigned txns)
{
    if (type == &etcdserverpb__txn_request__descriptor && ++txns > UNPACK_TXN_DEPTH)
        return QE_LOOP;
    while (at < end) {
        const ProtobufCFieldDescriptor *known;
        struct wire_field field;
        int err;

        if (!unpack_field(&at, end, &field))
            return QE_INVAL;
        known = protobuf_c_message_descriptor_get_field(type, field.number);
        if (known && known->type == PROTOBUF_C_TYPE_STRING && field.data &&
            memchr(field.data, 0, field.value))
            return QE_RANGE; /* a name or a password would end there, and pass for another */
        if (!known || known->type != PROTOBUF_C_TYPE_MESSAGE)
            continue;
        if (field.type != PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED)
            return QE_INVAL;
        err = scan(known->descriptor, field.data, at, txns);
        if (err)
            return err;
    }
    return 0;
}

int unpack_request(const ProtobufCMessageDescriptor *type, const uint8_t *data, size_t len,
                   struct request_arena *arena, ProtobufCMessage **out)
{
    ProtobufCAllocator allocator = {arena_alloc, arena_keep, arena};
    int err = len ? scan(type, data, data + len, 0) : 0;

    assert(!arena->blocks);
    if (err)
        return err;
    arena->limit = len + UNPACK_OVERHEAD_MAX;
    *out = protobuf_c_message_unpack(type, &allocator, len, data);
    return *out ? 0 : arena->full ? QE_2BIG : QE_INVAL;
}
