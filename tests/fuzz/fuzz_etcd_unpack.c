/* Requests in protobuf: any bytes are refused, or become a message of a limited depth and size. */
#include <string.h>

#include "fs/etcd/wire/unpack.h"
#include "store/base/err.h"
#include "tests/fuzz/fuzz.h"

/* Txns inside each other, around a put. */
static size_t nested(unsigned depth, uint8_t *out)
{
    static const uint8_t put[] = {0x12, 10, 0x12, 8, 0x0a, 1, 'k', 0x12, 1, 'v', 0x18, 5};
    size_t len = sizeof put;

    memcpy(out, put, len);
    for (unsigned i = 2; i < 2 * depth; i++, len += 2) {
        memmove(out + 2, out, len);
        out[0] = i % 2 ? 0x12 : 0x22; /* success; request_txn */
        out[1] = (uint8_t)len;
    }
    return len;
}

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    static const uint8_t watch[] = {0x0a, 11, 0x0a, 1, 'k', 0x2a, 2, 0, 1, 0x28, 1, 0x18, 9};
    static const unsigned depths[] = {1, 3, UNPACK_TXN_DEPTH, UNPACK_TXN_DEPTH + 1};
    struct request_arena arena = {0};
    ProtobufCMessage *message;
    size_t len;

    (void)max;
    if (i >= sizeof depths / sizeof *depths) {
        memcpy(out, watch, sizeof watch);
        return i == sizeof depths / sizeof *depths ? sizeof watch : 0;
    }
    len = nested(depths[i], out);
    invariant(unpack_request(&etcdserverpb__txn_request__descriptor, out, len, &arena, &message) ==
              (depths[i] > UNPACK_TXN_DEPTH ? QE_LOOP : 0));
    arena_clear(&arena);
    return len;
}

static unsigned depth_of(const Etcdserverpb__TxnRequest *txn)
{
    unsigned deepest = 0;

    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        const bool nests = op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
        const unsigned depth = nests ? depth_of(op->request_txn) : 0;

        deepest = depth > deepest ? depth : deepest;
    }
    return deepest + 1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const ProtobufCMessageDescriptor *const types[] = {&etcdserverpb__txn_request__descriptor,
                                                       &etcdserverpb__watch_request__descriptor};

    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        struct request_arena arena = {0};
        ProtobufCMessage *message;

        if (!unpack_request(types[i], data, size, &arena, &message)) {
            invariant(protobuf_c_message_check(message));
            invariant(i || depth_of((Etcdserverpb__TxnRequest *)message) <= UNPACK_TXN_DEPTH);
        }
        invariant(arena.bytes <= size + UNPACK_OVERHEAD_MAX);
        arena_clear(&arena);
    }
    return 0;
}
