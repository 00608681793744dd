/* Requests in JSON: any text is refused with a reason, or becomes a message that means the same
 * when it is written as JSON and read again. It does not matter in which pieces the text comes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fs/etcd/wire/json.h"
#include "fs/etcd/wire/unpack.h"
#include "store/base/err.h"
#include "tests/fuzz/fuzz.h"

static const char *const seeds[] = {
    "{\"compare\":[{\"key\":\"YQ==\",\"target\":\"MOD\",\"result\":1,\"modRevision\":\"7\"}],"
    "\"success\":[{\"request_put\":{\"key\":\"YQ\",\"value\":\"_-8\",\"lease\":-5,\"prev_kv\":true}"
    "},"
    "{\"requestTxn\":{\"failure\":[{\"request_range\":{\"key\":\"AA==\",\"limit\":3.0}}]}}]}",
    ("\xEF\xBB\xBF "
     "\r\n{\"create_request\":{\"key\":\"YWJj\",\"filters\":[\"NOPUT\",1],\"x\":[{}]}}{}"),
    "{\"name\":\"a\\\"}\\u00e4\\n\xC3\xA4\xF0\x9F\x98\x80\",\"password\":null}",
    "{\"targetID\":\"18446744073709551615\"}",
};

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    return i < sizeof seeds / sizeof *seeds ? (size_t)snprintf((char *)out, max, "%s", seeds[i])
                                            : 0;
}

/* Reads the text as a message, and writes that as JSON. False: it is refused. */
static bool rewrite(const ProtobufCMessageDescriptor *type, const uint8_t *text, size_t len,
                    struct buf *out)
{
    struct buf wire = {0}, why = {0};
    struct request_arena arena = {0};
    ProtobufCMessage *message;
    int err = json_to_wire(type, text, len, &wire, &why);

    invariant(!err || (err == QE_INVAL && why.len));
    if (!err) {
        err = unpack_request(type, wire.data, wire.len, &arena, &message);
        invariant(!err || err == QE_LOOP);
    }
    if (!err)
        invariant(!json_from_wire(type, wire.data, wire.len, out));
    arena_clear(&arena);
    buf_fini(&wire);
    buf_fini(&why);
    return !err;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const ProtobufCMessageDescriptor *const types[] = {
        &etcdserverpb__txn_request__descriptor, &etcdserverpb__watch_request__descriptor,
        &etcdserverpb__authenticate_request__descriptor,
        &etcdserverpb__move_leader_request__descriptor};
    struct json_split whole = {0}, bytewise = {0};
    const int err = json_split(&whole, data, size);
    int other = QE_AGAIN;

    for (size_t len = 1; len <= size && other == QE_AGAIN; len++)
        other = json_split(&bytewise, data, len);
    invariant(err == other && whole.pos == bytewise.pos);
    for (size_t i = 0; !err && i < sizeof types / sizeof *types; i++) {
        struct buf texts[3] = {{0}};

        /* The first round may replace bytes that are no UTF-8. */
        if (rewrite(types[i], data + whole.begin, whole.pos - whole.begin, &texts[0])) {
            invariant(rewrite(types[i], texts[0].data, texts[0].len, &texts[1]));
            invariant(rewrite(types[i], texts[1].data, texts[1].len, &texts[2]));
            invariant(!strcmp(buf_cstr(&texts[1]), buf_cstr(&texts[2])));
        }
        for (size_t k = 0; k < 3; k++)
            buf_fini(&texts[k]);
    }
    return 0;
}
