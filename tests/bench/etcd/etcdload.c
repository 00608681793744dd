/* Load on a server of etcd's API. Each client sends its next request when it has the answer to the
 * last one. The result is one line on standard output (measure.h). A wrong answer ends the run. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/bench/etcd/grpc.h"
#include "tests/bench/measure.h"

static const char USAGE[] =
    "usage: etcdload CASE [-n CLIENTS] [-c CONNECTIONS] [-d SECONDS] [-k KEYS] [-p PREFIX]\n"
    "                [-w ADDRESS] ADDRESS\n"
    "  fill       puts each key once\n"
    "  put        puts the keys in turn\n"
    "  txn        the same, 100 in a transaction\n"
    "  pause      one put at a time, each after a pause of a second\n"
    "  pause6k    the same with 6,000 bytes\n"
    "  get        reads one of the keys, linearizably\n"
    "  pauseget   one read at a time, each after a pause of a second\n"
    "  busy       reads one key, which a further client overwrites all the time\n"
    "  range      reads all of them\n"
    "  keepalive  each client renews a lease of its own\n"
    "  watch      one put, until all clients have it from their watches at -w ADDRESS\n"
    "  burst      a transaction of 1,000 puts, until a watch at -w ADDRESS has the first event,\n"
    "             and in a second line the last; etcd needs --max-txn-ops for it";

#define KV "/etcdserverpb.KV/"
#define MS INT64_C(1000000)
enum {
    KEY_BYTES = 32,
    TXN_PUTS = 100,
    CLIENTS_MAX = 20000,
    WATCH_GAP_MS = 10,
    PATIENCE_MS = 60000
};

struct client {
    struct call call; /* first, so that a callback finds the client */
    int64_t sent_ns;
    uint64_t lease;
};

static struct {
    const char *address, *watch_address, *prefix;
    int clients, connections, keys;
    double seconds;
} options = {.prefix = "/bench/", .clients = 1, .connections = 1, .keys = 10000, .seconds = 2};
static size_t value_bytes = VALUE_BYTES;

static struct client clients[CLIENTS_MAX];
static void (*make_request)(struct client *client, struct buf *request);
static struct times times;
static struct times first_times; /* of `burst`: until the first event */
static int64_t first_ns;         /* when that came; 0: it has not */
static int txn_puts = TXN_PUTS;
static uint64_t n_puts;
static int n_awaited; /* answers that `await` waits for */

/* ---- Requests ---- */

static void put_key(struct buf *request, uint64_t number)
{
    char key[KEY_BYTES + 1];

    snprintf(key, sizeof key, "%032" PRIu64, number % (uint64_t)options.keys);
    memcpy(key, options.prefix, strnlen(options.prefix, KEY_BYTES));
    put_bytes(request, 1, key, KEY_BYTES);
}

static void make_put(struct client *client, struct buf *request)
{
    char value[LARGE_VALUE_BYTES];

    (void)client;
    memset(value, 'v', value_bytes);
    snprintf(value, 17, "%016" PRIx64, n_puts);
    put_key(request, n_puts++);
    put_bytes(request, 2, value, value_bytes);
}

static void make_txn(struct client *client, struct buf *request)
{
    static struct buf put, step;

    for (int i = 0; i < txn_puts; i++) {
        buf_clear(&put);
        buf_clear(&step);
        make_put(client, &put);
        put_bytes(&step, 2, put.data, put.len);
        put_bytes(request, 2, step.data, step.len);
    }
}

static void make_get(struct client *client, struct buf *request)
{
    (void)client;
    put_key(request, (uint64_t)random());
}

static void make_range(struct client *client, struct buf *request)
{
    const size_t len = strlen(options.prefix);

    (void)client;
    put_bytes(request, 1, options.prefix, len);
    put_bytes(request, 2, options.prefix, len);
    request->data[request->len - 1]++;
}

static void make_grant(struct client *client, struct buf *request)
{
    (void)client;
    put_number(request, 1, 600);
}

static void make_keepalive(struct client *client, struct buf *request)
{
    put_number(request, 1, client->lease);
}

static void make_watch(struct client *client, struct buf *request)
{
    static struct buf create;

    (void)client;
    buf_clear(&create);
    put_key(&create, 0);
    put_bytes(request, 1, create.data, create.len);
}

static void make_range_watch(struct client *client, struct buf *request)
{
    static struct buf create;

    buf_clear(&create);
    make_range(client, &create);
    put_bytes(request, 1, create.data, create.len);
}

static void send_made(struct client *client, void (*make)(struct client *, struct buf *))
{
    static struct buf request;

    buf_clear(&request);
    make(client, &request);
    client->sent_ns = now_ns();
    grpc_send(&client->call, &request);
}

static void send_next(struct client *client)
{
    send_made(client, make_request);
}

/* ---- Answers ---- */

static void go_on(struct call *call)
{
    struct client *client = (struct client *)call;

    times_add(&times, now_ns() - client->sent_ns, false);
    send_next(client);
}

static void count_down(struct call *call)
{
    (void)call;
    n_awaited--;
}

static void filled(struct call *call)
{
    struct client *client = (struct client *)call;

    times_add(&times, now_ns() - client->sent_ns, false);
    if (n_puts < (uint64_t)options.keys)
        send_next(client);
    else
        count_down(call);
}

static void check_keys(struct call *call, struct message answer)
{
    const size_t n = count_fields(answer, 2);

    if (n != (make_request == make_range ? (size_t)options.keys : 1))
        die("%s has answered with %zu keys", call->path, n);
}

static void granted(struct call *call, struct message answer)
{
    ((struct client *)call)->lease = get_number(answer, 2);
}

static void renewed(struct call *call, struct message answer)
{
    if (get_number(answer, 3) == 0)
        die("a lease has ended");
    go_on(call);
}

static void watched(struct call *call, struct message answer)
{
    if (get_number(answer, 4) || (!get_number(answer, 3) && count_fields(answer, 11) != 1))
        die("a watcher has got something else than one event");
    count_down(call);
}

/* Counts each event as an answer, and so the news that the watch was created. */
static void watched_burst(struct call *call, struct message answer)
{
    (void)call;
    if (get_number(answer, 4))
        die("the watch was cancelled");
    if (!first_ns)
        first_ns = now_ns();
    n_awaited -= get_number(answer, 3) ? 1 : (int)count_fields(answer, 11);
}

static void put_again(struct call *call)
{
    send_made((struct client *)call, make_put);
}

/* ---- Runs ---- */

static void connect_all(const char *address)
{
    for (int i = 0; i < options.clients; i++)
        clients[i].call.connection = i < options.connections
                                         ? grpc_connect(address)
                                         : clients[i % options.connections].call.connection;
}

static void start_all(struct call call, void (*make)(struct client *, struct buf *))
{
    make_request = make;
    n_awaited = options.clients;
    for (int i = 0; i < options.clients; i++) {
        call.connection = clients[i].call.connection;
        clients[i].call = call;
        send_next(&clients[i]);
    }
}

static void await(int64_t patience_ms)
{
    const int64_t until = now_ns() + patience_ms * MS;

    while (n_awaited > 0) {
        if (now_ns() > until)
            die("%d answers have not come in %" PRId64 " ms", n_awaited, patience_ms);
        grpc_turn(100);
    }
}

static void turn(void)
{
    grpc_turn(1);
}

static void put_to_watchers(void)
{
    static struct client writer = {.call = {.path = KV "Put", .ended = count_down}};

    if (!writer.call.connection)
        writer.call.connection = grpc_connect(options.address);
    n_awaited = options.clients + 1;
    send_next(&writer);
    await(PATIENCE_MS);
    times_add(&times, now_ns() - writer.sent_ns, false);
    usleep(WATCH_GAP_MS * 1000);
}

static void burst_to_watcher(void)
{
    static struct client writer = {.call = {.path = KV "Txn", .ended = count_down}};

    if (!writer.call.connection)
        writer.call.connection = grpc_connect(options.address);
    n_awaited = BURST_FILES + 1;
    first_ns = 0;
    send_made(&writer, make_txn);
    await(PATIENCE_MS);
    times_add(&times, now_ns() - writer.sent_ns, false);
    times_add(&first_times, first_ns - writer.sent_ns, false);
    usleep(BURST_GAP_MS * 1000);
}

static void call_after_pause(const char *path, void (*make)(struct client *, struct buf *))
{
    sleep(PAUSE_SECONDS);
    start_all((struct call){.path = path, .ended = count_down}, make);
    await(PATIENCE_MS);
    times_add(&times, now_ns() - clients[0].sent_ns, false);
}

static void put_after_pause(void)
{
    call_after_pause(KV "Put", make_put);
}

static void get_after_pause(void)
{
    call_after_pause(KV "Range", make_get);
}

static void put_large_after_pause(void)
{
    value_bytes = LARGE_VALUE_BYTES;
    put_after_pause();
}

static void fill(void)
{
    if (options.keys < options.clients)
        die("there are more clients than keys");
    start_all((struct call){.path = KV "Put", .ended = filled}, make_put);
    await(10 * PATIENCE_MS);
}

/* Repeats the step for that long, and takes it once at least. */
static void measure(const char *name, double seconds, void (*step)(void))
{
    const struct cpu before = cpu_now();
    const int64_t start = now_ns();

    times = (struct times){.warm_up = times.n};
    first_times = (struct times){0};
    do
        step();
    while ((double)(now_ns() - start) < seconds * 1e9);
    if (name && first_times.n)
        print_result("first", options.clients, (double)(now_ns() - start) / 1e9, &first_times,
                     before, cpu_now());
    if (name)
        print_result(name, options.clients, (double)(now_ns() - start) / 1e9, &times, before,
                     cpu_now());
}

static void start_keepalives(void)
{
    start_all((struct call){.path = "/etcdserverpb.Lease/LeaseGrant",
                            .received = granted,
                            .ended = count_down},
              make_grant);
    await(PATIENCE_MS);
    start_all((struct call){.path = "/etcdserverpb.Lease/LeaseKeepAlive",
                            .is_stream = true,
                            .received = renewed},
              make_keepalive);
}

static void start_watches(void)
{
    options.keys = 1;
    start_all(
        (struct call){.path = "/etcdserverpb.Watch/Watch", .is_stream = true, .received = watched},
        make_watch);
    await(PATIENCE_MS);
    make_request = make_put;
}

static void start_burst_watch(void)
{
    if (options.clients != 1 || options.keys < BURST_FILES)
        die("a burst needs one client, and at least %d keys", BURST_FILES);
    txn_puts = BURST_FILES;
    start_all((struct call){.path = "/etcdserverpb.Watch/Watch",
                            .is_stream = true,
                            .received = watched_burst},
              make_range_watch);
    await(PATIENCE_MS);
}

/* The readers begin when the key exists. */
static void start_busy(struct call reading)
{
    static struct client writer = {.call = {.path = KV "Put", .ended = count_down}};

    options.keys = 1;
    writer.call.connection = grpc_connect(options.address);
    n_awaited = 1;
    put_again(&writer.call);
    await(PATIENCE_MS);
    writer.call.ended = put_again;
    put_again(&writer.call);
    start_all(reading, make_get);
}

static void run(const char *name)
{
    const struct call reading = {.path = KV "Range", .received = check_keys, .ended = go_on};
    const bool bursts = !strcmp(name, "burst"), watches = bursts || !strcmp(name, "watch");
    void (*step)(void) = turn;

    connect_all(watches && options.watch_address ? options.watch_address : options.address);
    if (!strcmp(name, "fill")) {
        measure(name, 0, fill);
        return;
    }
    if (watches)
        step = bursts ? burst_to_watcher : put_to_watchers;
    if (!strcmp(name, "put"))
        start_all((struct call){.path = KV "Put", .ended = go_on}, make_put);
    else if (!strcmp(name, "txn"))
        start_all((struct call){.path = KV "Txn", .ended = go_on}, make_txn);
    else if (!strcmp(name, "get"))
        start_all(reading, make_get);
    else if (!strcmp(name, "busy"))
        start_busy(reading);
    else if (!strcmp(name, "range"))
        start_all(reading, make_range);
    else if (!strcmp(name, "keepalive"))
        start_keepalives();
    else if (!strcmp(name, "pause"))
        step = put_after_pause;
    else if (!strcmp(name, "pause6k"))
        step = put_large_after_pause;
    else if (!strcmp(name, "pauseget"))
        step = get_after_pause;
    else if (bursts)
        start_burst_watch();
    else if (watches)
        start_watches();
    else
        die("there is no case \"%s\"\n%s", name, USAGE);
    measure(NULL, WARM_UP_MS / 1e3, step);
    measure(name, options.seconds, step);
}

static double number_up_to(const char *text, double min, double max)
{
    char *end;
    const double number = strtod(text, &end);

    if (*end || !(number >= min && number <= max))
        die("\"%s\" is not a number from %g to %g", text, min, max);
    return number;
}

int main(int argc, char **argv)
{
    int option;

    while ((option = getopt(argc, argv, "n:c:d:k:p:w:")) != -1) {
        if (option == 'n')
            options.clients = (int)number_up_to(optarg, 1, CLIENTS_MAX);
        else if (option == 'c')
            options.connections = (int)number_up_to(optarg, 1, CLIENTS_MAX);
        else if (option == 'd')
            options.seconds = number_up_to(optarg, 0.01, 86400);
        else if (option == 'k')
            options.keys = (int)number_up_to(optarg, 1, 1e8);
        else if (option == 'p')
            options.prefix = optarg;
        else if (option == 'w')
            options.watch_address = optarg;
        else
            die("%s", USAGE);
    }
    if (optind + 2 != argc)
        die("%s", USAGE);
    if (!*options.prefix || strlen(options.prefix) > KEY_BYTES - 8)
        die("the prefix \"%s\" must have 1 to %d bytes", options.prefix, KEY_BYTES - 8);
    options.address = argv[optind + 1];
    run(argv[optind]);
    return 0;
}
