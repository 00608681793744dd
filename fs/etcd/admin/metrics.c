/* GET /metrics: the series of the member and of the server, and those of etcd that its usual alert
 * rules and its dashboard ask for. */
#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "fs/etcd/admin/admin.h"
#include "fs/etcd/wire/wire.h"
#include "fs/common/report/series.h"
#include "store/base/units.h"

void api_series(struct api_server *server, struct buf *out)
{
    struct api_stats s;

    api_stats(server, &s);
    series_gauge(out, "quorumfs_etcd_connections", "Connections of etcd clients.", s.connections);
    series_counter(out, "quorumfs_etcd_connections_total", "Connections that were accepted.",
                   s.connections_total);
    series_gauge(out, "quorumfs_etcd_calls", "Calls and streams that are open.", s.calls);
    series_counter(out, "quorumfs_etcd_calls_total", "Calls and streams that were begun.",
                   s.calls_total);
    series_counter(out, "quorumfs_etcd_failed_total", "Calls that ended with an error.",
                   s.failed_total);
    series_counter(out, "quorumfs_etcd_refused_total",
                   "Calls and connections that met a limit, or had no access.", s.refused_total);
    series_gauge(out, "quorumfs_etcd_request_bytes", "Memory of requests that are not finished.",
                 s.request_bytes);
    series_gauge(out, "quorumfs_etcd_unsent_bytes", "Answers that clients have not taken yet.",
                 s.unsent_bytes);
    series_counter(out, "quorumfs_etcd_received_bytes_total", "Bytes from clients.",
                   s.received_bytes_total);
    series_counter(out, "quorumfs_etcd_sent_bytes_total", "Bytes to clients.", s.sent_bytes_total);
}

static void add_server(struct api_server *server, const struct replica_status *s, struct buf *out)
{
    series_head(out, "etcd_server_id", "gauge", "The id of this member, in hex.");
    buf_printf(out, "etcd_server_id{server_id=\"%" PRIx32 "\"} 1\n", s->member);
    series_head(out, "etcd_server_version", "gauge", "The release of etcd whose API is served.");
    buf_printf(out, "etcd_server_version{server_version=\"" ADMIN_ETCD_VERSION "\"} 1\n");
    series_gauge(out, "etcd_server_has_leader", "1 if this member knows a leader.", s->leader != 0);
    series_gauge(out, "etcd_server_is_leader", "1 if this member is the leader.",
                 s->leader == s->member);
    series_counter(out, "etcd_server_leader_changes_seen_total",
                   "Terms in which this member has known a leader.", (int64_t)s->leaders_seen);
    series_gauge(out, "etcd_server_proposals_pending",
                 "Commands that were submitted and not answered.", (int64_t)s->n_waiting);
    series_counter(out, "etcd_server_proposals_committed_total",
                   "Index of the last committed entry.", (int64_t)s->commit);
    series_counter(out, "etcd_server_proposals_applied_total", "Index of the last applied entry.",
                   (int64_t)s->applied);
    series_counter(out, "etcd_server_proposals_failed_total",
                   "Writes of clients that found no leader, or timed out.",
                   server->n_failed_writes);
}

/* The rules compare the size with the quota. So it is what the quota counts. */
static void add_database(struct api_server *server, const struct replica_status *s, struct buf *out)
{
    struct store_glance glance;

    replica_glance(server->replica, &glance);
    series_gauge(out, "etcd_server_quota_backend_bytes", "The quota.", glance.quota);
    series_gauge(out, "etcd_mvcc_db_total_size_in_bytes", "Bytes that count against the quota.",
                 glance.live_bytes);
    series_gauge(out, "etcd_mvcc_db_total_size_in_use_in_bytes",
                 "Bytes that count against the quota.", glance.live_bytes);
    series_histogram(out, "etcd_disk_wal_fsync_duration_seconds",
                     "Writing an entry to the log, durably.", &s->fsync_time);
    series_histogram(out, "etcd_disk_backend_commit_duration_seconds",
                     "Checkpoints of the database.", &s->checkpoint_time);
}

static void add_traffic(struct api_server *server, struct buf *out)
{
    struct api_stats s;

    api_stats(server, &s);
    series_counter(out, "etcd_network_client_grpc_received_bytes_total", "Bytes from clients.",
                   s.received_bytes_total);
    series_counter(out, "etcd_network_client_grpc_sent_bytes_total", "Bytes to clients.",
                   s.sent_bytes_total);
}

static void add_process(struct buf *out)
{
    struct timespec used = {0};

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
    series_head(out, "process_cpu_seconds_total", "counter", "Processor time that was used.");
    buf_printf(out, "process_cpu_seconds_total %jd.%03ld\n", (intmax_t)used.tv_sec,
               used.tv_nsec / MS);
    /* `etcdctl check datascale` reads this one, and takes no label. */
    series_gauge(out, "process_resident_memory_bytes", "Resident memory size in bytes.",
                 series_resident_bytes());
}

/* The shipped alerts and the dashboard join on it. */
static void add_member_label(struct buf *text, uint32_t member)
{
    struct buf out = {0};

    for (char *rest = *buf_cstr(text) ? (char *)text->data : NULL; rest && *rest;) {
        const char *line = strsep(&rest, "\n");
        const int len = (int)strcspn(line, "{ ");

        if (strncmp(line, "quorumfs_", strlen("quorumfs_")) != 0 || !line[len] ||
            strstr(line, "member=\""))
            buf_printf(&out, "%s\n", line);
        else
            buf_printf(&out, "%.*s{member=\"%" PRIu32 "\"%s%s\n", len, line, member,
                       line[len] == '{' ? "," : "} ", line + len + 1);
    }
    buf_move(text, &out);
}

static void metrics(struct rpc_call *call, const ProtobufCMessage *request)
{
    struct api_server *server = rpc_server(call);
    struct replica_status status;
    struct buf text = {0};

    (void)request;
    replica_status(server->replica, &status);
    series_of_member(server->replica, server->opt, &text);
    if (server->add_series)
        server->add_series(server->series_data, &text);
    if (server->keyspace) {
        api_series(server, &text);
        add_server(server, &status, &text);
        add_database(server, &status, &text);
        wire_series(server->wire, &text);
        add_traffic(server, &text);
    }
    add_process(&text);
    if (server->opt->metrics && *server->opt->metrics)
        add_member_label(&text, status.member);
    rpc_reply_page(call, 200, buf_cstr(&text));
    buf_fini(&text);
}

const struct rpc_method admin_metrics[] = {
    {.path = "/metrics", .flags = RPC_PAGE | RPC_ANONYMOUS | RPC_UNCOUNTED, .message = metrics},
    {0},
};
