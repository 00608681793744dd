/* The transport gets any bytes on a connection, in pieces. Behind it stand services that answer at
 * once, later, or as a stream. Afterwards each call was finished once, and nothing is left. */
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fs/etcd/who/rules.h"
#include "fs/etcd/wire/wire_parts.h"
#include "store/base/log.h"
#include "tests/fuzz/fuzz.h"

#define PREFACE "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"
/* HEADERS of a POST with a path of 4 bytes, and a timeout. */
#define GRPC(stream, path) \
    "\0\0\x2b\1\4\0\0\0" stream "\x83\4\4" path "\x0f\x10\x10" \
    "application/grpc" \
    "\0\x0c" \
    "grpc-timeout" \
    "\2" \
    "9S"
#define MESSAGE(stream, end) "\0\0\7\0" end "\0\0\0" stream "\0\0\0\0\2\x08\5"
#define SEED(text) \
    { \
        text, sizeof(text) - 1 \
    }

/* The first byte of an input says how long the pieces are. */
static const struct store_bytes seeds[] = {
    SEED("\x20" PREFACE GRPC("\1", "/now") MESSAGE("\1", "\1") GRPC("\3", "/lag")
             MESSAGE("\3", "\1")),
    SEED("\7" PREFACE GRPC("\1", "/all") MESSAGE("\1", "\0") MESSAGE("\1", "\0")
             MESSAGE("\1", "\1")),
    SEED("\x09" PREFACE GRPC("\1", "/all") MESSAGE("\1", "\0") GRPC("\3", "/lag")
             MESSAGE("\3", "\0") "\0\0\4\3\0\0\0\0\3\0\0\0\x08"
                                 "\0\0\6\4\0\0\0\0\0\0\4\0\0\0\3"
                                 "\0\0\x08\6\0\0\0\0\0"
                                 "12345678"),
    SEED("\x30POST /v3/now HTTP/1.1\r\nContent-Length: 8\r\nExpect: 100-continue\r\n\r\n{\"ID\":5}"
         "POST /v3beta/lag HTTP/1.1\r\nhasleader: true\r\n\r\nGET /page?x HTTP/1.0\r\n\r\n"),
    SEED("\5POST /v3/all HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
         "9\r\n{\"ID\":1}{\r\n7\r\n\"ID\":2}\r\n0\r\n\r\n"
         "POST /v3/now HTTP/1.1\r\nAuthorization: 61.1.00\r\nContent-Length: 2\r\n\r\n{}HEAD / "
         "HTTP/1.1\r\n\r\n"),
};

size_t fuzz_seed(size_t i, uint8_t *out, size_t max)
{
    (void)max;
    if (i >= sizeof seeds / sizeof *seeds)
        return 0;
    memcpy(out, seeds[i].data, seeds[i].len);
    return seeds[i].len;
}

void __wrap_replica_glance(struct replica *r, struct store_glance *out);
void __wrap_replica_glance(struct replica *r, struct store_glance *out)
{
    (void)r;
    *out = (struct store_glance){.max_value = 1 << 20};
}

int __wrap_replica_writable(struct replica *r);
int __wrap_replica_writable(struct replica *r)
{
    (void)r;
    return 0;
}

uint64_t __wrap_replica_reached(struct replica *r);
uint64_t __wrap_replica_reached(struct replica *r)
{
    (void)r;
    return 0;
}

bool __wrap_replica_barrier_needed(struct replica *r);
bool __wrap_replica_barrier_needed(struct replica *r)
{
    (void)r;
    return false;
}

/* There are no users and roles. */
int __wrap_rules_read(struct api_server *server, const struct rules *old, struct rules *out,
                      int64_t *rev);
int __wrap_rules_read(struct api_server *server, const struct rules *old, struct rules *out,
                      int64_t *rev)
{
    (void)server, (void)old, (void)out;
    *rev = 1;
    return QE_EXIST;
}

/* ---- Services ---- */

static struct rpc_call *lagging; /* it is answered in a later turn */
static unsigned n_answers;

static void answer(struct rpc_call *call, bool last)
{
    Etcdserverpb__LeaseKeepAliveResponse response = ETCDSERVERPB__LEASE_KEEP_ALIVE_RESPONSE__INIT;

    response.id = ++n_answers;
    (last ? rpc_reply : rpc_send)(call, &response.base);
}

static void catch_up(void)
{
    if (lagging)
        answer(lagging, true);
    lagging = NULL;
}

static void on_now(struct rpc_call *call, const ProtobufCMessage *request)
{
    invariant(protobuf_c_message_check(request) && api_client(call)->uid == geteuid());
    answer(call, true);
}

static void on_lag(struct rpc_call *call, const ProtobufCMessage *request)
{
    (void)request;
    catch_up();
    lagging = call;
}

static void on_stream(struct rpc_call *call, const ProtobufCMessage *request)
{
    invariant(!rpc_data(call) && protobuf_c_message_check(request));
    answer(call, false);
    rpc_set_data(call, call);
    rpc_pause(call, true);
}

static void on_drained(struct rpc_call *call)
{
    invariant(!rpc_unsent(call));
    rpc_set_data(call, NULL);
    rpc_pause(call, false);
}

static void on_end(struct rpc_call *call)
{
    rpc_finish(call, RPC_UNKNOWN, "100% \"over\"\n\xff");
}

static void on_page(struct rpc_call *call, const ProtobufCMessage *request)
{
    (void)request;
    n_answers++;
    rpc_reply_page(call, 200, "ok");
}

#define TYPES \
    &etcdserverpb__lease_keep_alive_request__descriptor, \
        &etcdserverpb__lease_keep_alive_response__descriptor
static const struct rpc_method methods[] = {
    {"/now", {"now"}, TYPES, 0, on_now},
    {"/lag", {"lag"}, TYPES, 0, on_lag},
    {"/all",
     {"all"},
     TYPES,
     RPC_STREAMS_IN | RPC_STREAMS_OUT,
     on_stream,
     on_end,
     on_drained,
     on_end},
    {.path = "/page", .flags = RPC_PAGE | RPC_ANONYMOUS, .message = on_page},
    {0},
};

/* ---- One connection ---- */

static void settle(struct api_server *server, int client)
{
    char answers[4096];

    do {
        api_loop_wait(server->loop, true);
        api_loop_handle(server->loop);
        wire_attend(server->wire);
        wire_flush(server->wire);
        while (recv(client, answers, sizeof answers, 0) > 0)
            ;
    } while (wire_has_work(server->wire));
}

static bool is_seed(const uint8_t *data, size_t size)
{
    for (size_t i = 0; i < sizeof seeds / sizeof *seeds; i++)
        if (size == seeds[i].len && !memcmp(data, seeds[i].data, size))
            return true;
    return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct rpc_method *const tables[] = {methods, NULL};
    const struct fs_options opt = {.etcd = "", .etcd_metrics = "", .etcd_crl = "", .etcd_user = ""};
    const size_t piece = size ? data[0] + 1U : 1;
    struct api_server server = {.opt = &opt};
    int ends[2];

    log_set_level(LOG_LEVEL_ERROR);
    n_answers = 0;
    invariant(!api_loop_open(&server.loop) && !who_open(&server, NULL) &&
              !wire_make(&server, NULL) && !wire_add_methods(server.wire, tables));
    invariant(!socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends));
    conn_accept(server.wire, ends[0], false, false);
    for (size_t at = 1; at < size; at += piece) {
        (void)send(ends[1], data + at, size - at < piece ? size - at : piece, MSG_NOSIGNAL);
        catch_up();
        settle(&server, ends[1]);
    }
    if (size % 2) /* the client leaves first, or the server closes first */
        shutdown(ends[1], SHUT_RDWR);
    settle(&server, ends[1]);
    wire_end_calls(server.wire);
    catch_up();
    wire_hang_up(server.wire);
    invariant(n_answers >= 2 || !is_seed(data, size)); /* the seeds reach the services */
    invariant(!server.wire->n_waiting && !server.wire->unsent);
    wire_destroy(server.wire);
    who_close(server.who);
    api_loop_close(server.loop);
    close(ends[1]);
    return 0;
}
