/* From the headers of a request to its method and its client. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#include "fs/etcd/wire/wire_parts.h"
#include "fs/common/report/series.h"
#include "store/base/text.h"

struct route {
    const char *path; /* that of gRPC or a page begins with a slash; that of JSON does not */
    const struct rpc_method *method;
    struct route *counted; /* the route of gRPC, which counts the calls of JSON, too */
    int64_t n_started, outcomes[RPC_CODES];
    UT_hash_handle hh;
};

/* ---- Headers ---- */

static bool is(const char *text, size_t len, const char *word)
{
    return len == strlen(word) && !memcmp(text, word, len);
}

static bool begins(const char *text, size_t len, const char *word)
{
    return len >= strlen(word) && !strncasecmp(text, word, strlen(word));
}

/* What is not printable ASCII becomes a question mark. It is in no path or token. */
static void copy_printable(char *to, size_t max, const char *text, size_t len)
{
    len = len < max ? len : max;
    memcpy(to, text, len);
    text_mask(to, len, TEXT_ASCII);
    to[len] = 0;
}

/* Up to eight digits and a unit. -1: it is something else. */
static int64_t timeout_ms(const char *text, size_t len)
{
    static const char units[] = "HMSmun";
    static const int64_t times[] = {3600000, 60000, 1000, 1, 1, 1};
    static const int64_t parts[] = {1, 1, 1, 1, 1000, 1000000};
    const char *unit = len >= 2 && len <= 9 && text[len - 1] ? strchr(units, text[len - 1]) : NULL;
    int64_t n = 0;

    if (!unit)
        return -1;
    for (size_t i = 0; i < len - 1; i++) {
        if (!isdigit((unsigned char)text[i]))
            return -1;
        n = n * 10 + (text[i] - '0');
    }
    return (n * times[unit - units] + parts[unit - units] - 1) / parts[unit - units];
}

void head_begin(struct request_head *head)
{
    head->verb = VERB_OTHER;
    head->path[0] = head->query[0] = head->token[0] = 0;
    head->grpc = head->origin = head->needs_leader = false;
    head->timeout_ms = -1;
}

/* A request may name a whole URL in place of its path (RFC 9112, 3.2.2). */
static void take_target(struct request_head *head, const char *target, size_t len)
{
    const char *end = target + len, *query = memchr(target, '?', len);

    if (query) {
        copy_printable(head->query, WIRE_PATH_MAX, query + 1, (size_t)(end - query - 1));
        end = query;
    }
    if (begins(target, len, "http://") || begins(target, len, "https://")) {
        target = (const char *)memchr(target, '/', len) + 2;
        while (target < end && *target != '/')
            target++;
    }
    copy_printable(head->path, WIRE_PATH_MAX, target, (size_t)(end - target));
}

void head_add(struct request_head *head, const char *name, size_t name_len, const char *value,
              size_t len)
{
    static const char metadata[] = "grpc-metadata-", bearer[] = "bearer ";

    if (begins(name, name_len, metadata)) { /* as the gateway passes it on */
        name += sizeof metadata - 1;
        name_len -= sizeof metadata - 1;
    }
    if (is(name, name_len, ":path")) {
        take_target(head, value, len);
    } else if (is(name, name_len, ":method")) {
        head->verb = is(value, len, "POST")                               ? VERB_POST
                     : is(value, len, "GET") || is(value, len, "OPTIONS") ? VERB_GET
                                                                          : VERB_OTHER;
    } else if (is(name, name_len, "content-type")) {
        head->grpc = begins(value, len, "application/grpc");
    } else if (is(name, name_len, "grpc-timeout")) {
        head->timeout_ms = timeout_ms(value, len);
    } else if (is(name, name_len, "hasleader")) {
        head->needs_leader = is(value, len, "true");
    } else if (is(name, name_len, "origin")) {
        head->origin = true;
    } else if (is(name, name_len, "token") || is(name, name_len, "authorization")) {
        const size_t skip = begins(value, len, bearer) ? sizeof bearer - 1 : 0;

        /* Patroni adds HTTP's basic authentication to its requests. That is no token. */
        if (!begins(value, len, "basic "))
            copy_printable(head->token, WIRE_TOKEN_MAX, value + skip, len - skip);
    }
}

/* ---- Methods ---- */

/* `*counted` is NULL for the first route of a method, and then becomes that route. */
static int add_route(struct api_wire *wire, const char *path, const struct rpc_method *method,
                     struct route **counted)
{
    struct route *route = calloc(1, sizeof *route);

    if (!route)
        return QE_NOMEM;
    route->path = path;
    route->method = method;
    route->counted = *counted = *counted ? *counted : route;
    HASH_ADD_KEYPTR(hh, wire->routes, path, (unsigned)strlen(path), route);
    if (route->hh.tbl)
        return 0;
    free(route);
    return QE_NOMEM;
}

int wire_add_methods(struct api_wire *wire, const struct rpc_method *const *tables)
{
    int err = 0;

    for (; *tables; tables++)
        for (const struct rpc_method *method = *tables; !err && method->path; method++) {
            struct route *counted = NULL;

            err = add_route(wire, method->path, method, &counted);
            for (size_t i = 0; !err && i < 2 && method->json_paths[i]; i++)
                err = add_route(wire, method->json_paths[i], method, &counted);
        }
    return err;
}

void routes_free(struct api_wire *wire)
{
    struct route *route = wire->routes, *next;

    HASH_CLEAR(hh, wire->routes);
    for (; route; route = next) {
        next = route->hh.next;
        free(route);
    }
}

/* Ends a sample whose name, and whose labels up to the method, are written. */
static void add_sample(const struct route *route, int64_t value, struct buf *out)
{
    static const char *const types[] = {[0] = "unary",
                                        [RPC_STREAMS_IN] = "client_stream",
                                        [RPC_STREAMS_OUT] = "server_stream",
                                        [RPC_STREAMS_IN | RPC_STREAMS_OUT] = "bidi_stream"};
    const char *service = route->path + 1, *name = strchr(service, '/') + 1;
    const char *type = types[route->method->flags & (RPC_STREAMS_IN | RPC_STREAMS_OUT)];

    buf_printf(out, "grpc_method=\"%s\",grpc_service=\"%.*s\",grpc_type=\"%s\"} %" PRId64 "\n",
               name, (int)(name - 1 - service), service, type, value);
}

static bool is_counted_call(const struct route *route)
{
    return route->counted == route && !(route->method->flags & RPC_PAGE);
}

static void add_outcomes(const struct route *route, struct buf *out)
{
    static const char *const codes[RPC_CODES] = {
        "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
        "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
        "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
        "DataLoss", "Unauthenticated"};

    for (int code = 0; code < RPC_CODES; code++)
        if ((code == RPC_OK || route->outcomes[code]) &&
            !buf_printf(out, "grpc_server_handled_total{grpc_code=\"%s\",", codes[code]))
            add_sample(route, route->outcomes[code], out);
}

void wire_series(const struct api_wire *wire, struct buf *out)
{
    series_head(out, "grpc_server_started_total", "counter",
                "Calls that have begun, by gRPC and by JSON.");
    for (const struct route *route = wire->routes; route; route = route->hh.next)
        if (is_counted_call(route) && !buf_printf(out, "grpc_server_started_total{"))
            add_sample(route, route->n_started, out);
    series_head(out, "grpc_server_handled_total", "counter",
                "Calls that have ended, by gRPC and by JSON.");
    for (const struct route *route = wire->routes; route; route = route->hh.next)
        if (is_counted_call(route))
            add_outcomes(route, out);
}

/* What stands behind the version in a path of the gateway, or NULL. */
static const char *json_path(const char *path)
{
    static const char *const versions[] = {"/v3/", "/v3beta/", "/v3alpha/"};

    for (size_t i = 0; i < sizeof versions / sizeof *versions; i++)
        if (!strncmp(path, versions[i], strlen(versions[i])) && path[strlen(versions[i])] != '/')
            return path + strlen(versions[i]);
    return NULL;
}

static struct route *find_route(struct api_wire *wire, const struct request_head *head)
{
    const bool page = !head->grpc && head->verb == VERB_GET;
    const char *path = head->grpc || page ? head->path : json_path(head->path);
    struct route *route = NULL;

    if (path && *head->path == '/' && (page || head->verb == VERB_POST))
        HASH_FIND(hh, wire->routes, path, (unsigned)strlen(path), route);
    return route && page == !!(route->method->flags & RPC_PAGE) ? route : NULL;
}

static void refuse_unknown(struct rpc_call *call, const struct request_head *head)
{
    static const struct {
        const char *word, *way;
    } ways[] = {
        {"member", "members are added, changed and removed with quorumfs member"},
        {"downgrade", ".quorum/config/level decides which releases can be members"},
        {"/v2", "only version 3 of etcd's API is served"},
    };
    const bool api = head->grpc || json_path(head->path);
    const char *way = api && head->verb != VERB_POST
                          ? "calls are made with POST"
                          : "man quorumfs-etcd-api lists the calls that are served";
    char text[384];

    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++)
        if ((!api || head->verb == VERB_POST) && strcasestr(head->path, ways[i].word))
            way = ways[i].way;
    snprintf(text, sizeof text, "quorumfs: \"%s\" is not served: %s", head->path, way);
    call_end(call, api ? RPC_UNIMPLEMENTED : RPC_NOT_FOUND, text);
}

/* ---- Clients ---- */

static void refuse(struct rpc_call *call, enum rpc_code code, const char *text)
{
    call->wire->stats.refused_total++;
    call_end(call, code, text);
}

/* False: the call has ended. */
static bool find_client(struct rpc_call *call, const char *token)
{
    gate_enter(call, token);
    return !call->ended;
}

void route_call(struct rpc_call *call, const struct request_head *head)
{
    struct api_wire *wire = call->wire;
    struct route *route = find_route(wire, head);
    const bool is_kept_out = call->conn->only_pages && !(route && route->method->flags & RPC_PAGE);

    route = is_kept_out ? NULL : route;
    if (route)
        route->counted->n_started++;
    call->body = head->grpc ? BODY_GRPC : BODY_JSON;
    call->method = route ? route->method : NULL;
    call->outcomes = route ? route->counted->outcomes : NULL;
    call->needs_leader = head->needs_leader;
    if (head->origin) {
        refuse(call, RPC_FAILED_PRECONDITION,
               "quorumfs: requests with an Origin header are refused: web pages have no access");
    } else if (wire->closing) {
        call_end(call, RPC_UNAVAILABLE, TEXT_STOPPED);
    } else if (is_kept_out) {
        call_end(
            call, RPC_NOT_FOUND,
            "quorumfs: this port serves only metrics and probes: use a URL of the setting etcd");
    } else if (!call->method) {
        refuse_unknown(call, head);
    } else if (call->method->flags & RPC_PAGE && *head->query &&
               !(call->query = strdup(head->query))) {
        refuse(call, RPC_RESOURCE_EXHAUSTED, TEXT_TOO_MANY);
    } else if (wire->server->is_shut && !(call->method->flags & RPC_PAGE)) {
        call_end(call, RPC_UNAVAILABLE, TEXT_NO_LEADER);
    } else if (!(call->method->flags & RPC_ANONYMOUS) && !find_client(call, head->token)) {
        return;
    } else if (head->needs_leader && api_is_leaderless(wire->server)) {
        call_end(call, RPC_UNAVAILABLE, TEXT_NO_LEADER);
    } else if (head->timeout_ms == 0) {
        call_end(call, RPC_DEADLINE_EXCEEDED, TEXT_DEADLINE);
    } else if (head->timeout_ms > 0) {
        api_timer_start(wire->server->loop, &call->deadline, head->timeout_ms);
    }
}
