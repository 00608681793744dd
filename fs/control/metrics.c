/* The file .quorum/metrics, in Prometheus' text format 0.0.4. Durations are in seconds, sizes in
 * bytes. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "fs/control/state.h"
#include "fs/control/tree.h"
#include "fs/etcd/door.h"
#include "fs/inotify/replay.h"
#include "fs/stream/feed.h"

/* Bucket i of a struct replica_hist counts durations below HIST_FIRST_S * 2^i. */
static const double HIST_FIRST_S = 10e-6;

static int one(struct buf *out, const char *name, const char *type, const char *help, int64_t value)
{
    return buf_printf(out, "# HELP quorumfs_%s %s\n# TYPE quorumfs_%s %s\nquorumfs_%s %" PRId64 "\n", name, help, name, type, name, value);
}

static int histogram(struct buf *out, const char *name, const char *help, const struct replica_hist *h)
{
    uint64_t below = 0;
    double bound = HIST_FIRST_S;

    buf_printf(out, "# HELP quorumfs_%s %s\n# TYPE quorumfs_%s histogram\n", name, help, name);
    for (int i = 0; i < REPLICA_HIST_BUCKETS - 1; i++, bound *= 2) {
        below += h->buckets[i];
        buf_printf(out, "quorumfs_%s_bucket{le=\"%g\"} %" PRIu64 "\n", name, bound, below);
    }
    /* The count has to be the sum of the buckets. h->count may differ, since `h` was copied while
     * another thread was counting. */
    below += h->buckets[REPLICA_HIST_BUCKETS - 1];
    return buf_printf(out, "quorumfs_%s_bucket{le=\"+Inf\"} %" PRIu64 "\nquorumfs_%s_sum %.6f\nquorumfs_%s_count %" PRIu64 "\n", name, below,
                      name, (double)h->sum_us / 1e6, name, below);
}

static int64_t resident_bytes(void)
{
    FILE *f = fopen("/proc/self/statm", "re");
    long long size, resident = 0;

    if (!f)
        return 0;
    if (fscanf(f, "%lld %lld", &size, &resident) != 2)
        resident = 0;
    fclose(f);
    return resident * sysconf(_SC_PAGESIZE);
}

static int metrics_member(const struct control_facts *f, struct buf *out)
{
    const struct replica_status *s = &f->status;

    buf_printf(out, "# HELP quorumfs_info Who this is.\n# TYPE quorumfs_info gauge\n"
                    "quorumfs_info{version=\"%s\",cluster=\"%s\",member=\"%u\"} 1\n", QFS_VERSION, f->cluster, s->member);
    one(out, "uptime_seconds", "gauge", "Time since this mount was made.", f->uptime_s);
    one(out, "alarm", "gauge", "1 if this member has an alarm; see status.", s->alarm[0] != 0);
    one(out, "has_leader", "gauge", "1 if this member knows a leader.", s->leader != 0);
    one(out, "is_leader", "gauge", "1 if this member is the leader.", s->leader == s->member);
    one(out, "members", "gauge", "Members of the cluster.", s->n_members);
    one(out, "voters", "gauge", "Members that vote.", s->n_voters);
    one(out, "raft_term", "gauge", "The current term.", (int64_t)s->term);
    one(out, "raft_commit_index", "gauge", "Index of the last committed entry.", (int64_t)s->commit);
    one(out, "raft_applied_index", "gauge", "Index of the last applied entry.", (int64_t)s->applied);
    one(out, "raft_last_index", "gauge", "Index of the last entry of the log.", (int64_t)s->last_index);
    one(out, "raft_snapshot_index", "gauge", "Index of the last snapshot.", (int64_t)s->snapshot_index);
    one(out, "raft_log_bytes", "gauge", "Bytes of log entries kept in memory since the last snapshot.", (int64_t)s->log_bytes);
    one(out, "read_lease", "gauge", "1 if this member answers reads at once, by a read lease.", s->read_lease);
    one(out, "read_leases", "gauge", "How many others do, while this member leads.", s->read_leases);
    one(out, "leases_renewed_total", "counter", "Renewals of leases that this member has acknowledged as leader.", (int64_t)s->leases_renewed);
    one(out, "leases_expired_total", "counter", "Leases that this member has ended as leader, because their time was up.", (int64_t)s->leases_expired);
    one(out, "sessions_lapsed_total", "counter", "Sessions that this member has let lapse as leader, because they were not kept alive.", (int64_t)s->sessions_lapsed);
    one(out, "commands_waiting", "gauge", "Commands that were submitted and not answered.", (int64_t)s->n_waiting);
    return one(out, "disk_free_bytes", "gauge", "Free bytes on the disk of the data directory.", s->free_bytes);
}

static int metrics_health(struct fs *fs, const struct control_facts *f, struct buf *out)
{
    struct buf health = {0};
    bool ok = !control__read_health(fs, NULL, &health) && !strcmp(buf_cstr(&health), "ok\n");

    buf_fini(&health);
    one(out, "healthy", "gauge", "1 if health says ok: nothing is wrong with any member.", ok);
    if (!f->is_reader)
        one(out, "may_fail", "gauge", "How many more voters may fail; -1 if there is no majority.", f->may_fail);
    return one(out, "certificate_end_timestamp_seconds", "gauge", "The first end in the chain of tls-cert; 0 without one.", f->status.certificate_end_s);
}

static int metrics_readers(const struct control_facts *f, struct buf *out)
{
    const struct replica_fleet *fleet = &f->fleet;

    one(out, "readers_known", "gauge", "Readers that have joined and were not removed.", fleet->known);
    one(out, "readers_fed", "gauge", "Readers that get changes now; on a reader, those below it.", fleet->fed);
    one(out, "readers_direct", "gauge", "Readers that this machine feeds itself.", fleet->children);
    one(out, "readers_depth", "gauge", "The most hops to a reader that is fed.", fleet->depth);
    one(out, "readers_lag_entries", "gauge", "The most log entries that a reader that is fed lacks.", (int64_t)fleet->lag);
    if (f->is_reader) {
        one(out, "reader_depth", "gauge", "Hops from a member to this reader; 0 if it is cut off.", fleet->own.depth);
        one(out, "reader_lag_entries", "gauge", "Committed log entries that this reader lacks.", (int64_t)fleet->own.lag);
    }
    return one(out, "is_reader", "gauge", "1 on a reader, 0 on a member.", f->is_reader);
}

static int metrics_store(const struct store_glance *g, struct buf *out)
{
    one(out, "revision", "gauge", "The current revision.", g->rev);
    one(out, "compacted_revision", "gauge", "Older revisions than this are forgotten.", g->compacted);
    one(out, "files", "gauge", "Regular files.", g->n_files);
    one(out, "directories", "gauge", "Directories.", g->n_dirs);
    one(out, "symlinks", "gauge", "Symbolic links.", g->n_symlinks);
    one(out, "leases", "gauge", "Leases.", g->n_leases);
    one(out, "locks", "gauge", "Locks that are held in the cluster.", g->n_locks);
    one(out, "live_bytes", "gauge", "Bytes that count against the quota.", g->live_bytes);
    one(out, "quota_bytes", "gauge", "The quota.", g->quota);
    return one(out, "history_bytes", "gauge", "Bytes of old revisions.", g->hist_bytes);
}

static int metrics_mount(struct fs *fs, const struct control_facts *f, struct buf *out)
{
    int64_t resident = resident_bytes();

    one(out, "requests_total", "counter", "Requests of the kernel to this mount.", (int64_t)atomic_load(&fs->n_requests));
    one(out, "commits_total", "counter", "Commits of files through this mount.", (int64_t)atomic_load(&fs->n_commits));
    one(out, "barriers_total", "counter", "Reads through this mount that asked the cluster for its newest state.",
        (int64_t)atomic_load(&fs->n_barriers));
    one(out, "fresh_total", "counter", "Requests of reads that this member answered at once, by its read lease or within reads-behind.", (int64_t)atomic_load(&fs->n_fresh));
    one(out, "failed_commits_total", "counter", "Commits that failed.", (int64_t)f->failed_commits);
    one(out, "dropped_writes_total", "counter", "Open files whose writes were dropped, as when the writer was killed.", (int64_t)f->dropped_writes);
    one(out, "open_files", "gauge", "Open files.", (int64_t)atomic_load(&fs->n_open));
    one(out, "open_streams", "gauge", "Open streams of events.", (int64_t)feed_count(fs));
    one(out, "open_transactions", "gauge", "Transactions that are not finished.", (int64_t)txn_count(fs));
    one(out, "transactions_committed_total", "counter", "Transactions of this mount that took effect.", (int64_t)fs->control->txns.n_committed);
    one(out, "transactions_conflicted_total", "counter", "Transactions of this mount that met a conflict.",
        (int64_t)fs->control->txns.n_conflicts);
    one(out, "leases_kept", "gauge", "Open files of this mount that keep a lease alive.", (int64_t)leases_kept(fs));
    one(out, "locks_waiting", "gauge", "Calls of this mount that wait for a lock of locks/.", (int64_t)claim_waiting(fs));
    one(out, "dirty_files", "gauge", "Open files with something to commit.", (int64_t)atomic_load(&fs->n_dirty));
    one(out, "dirty_bytes", "gauge", "Bytes written and not committed.", atomic_load(&fs->dirty_bytes));
    one(out, "resident_memory_bytes", "gauge", "Resident memory of this member.", resident);
    /* The same under the common name of this metric, with a label, since other programs export it,
     * too. */
    return buf_printf(out, "# HELP process_resident_memory_bytes Resident memory size in bytes.\n# TYPE process_resident_memory_bytes gauge\n"
                           "process_resident_memory_bytes{member=\"%u\"} %" PRId64 "\n", f->status.member, resident);
}

/* inotify events made by the replayer (fs/inotify/replay.h). */
static int metrics_replay(struct fs *fs, struct buf *out)
{
    struct replay_stats s;

    replay_stats(fs, &s);
    one(out, "replayed_total", "counter", "Changes that watchers of this mount were told of by the replayer.", (int64_t)s.replayed);
    one(out, "replay_skipped_total", "counter", "Changes that nobody can have watched.", (int64_t)s.skipped);
    one(out, "replay_superseded_total", "counter", "Changes told of by a later one, or overtaken by a local one.", (int64_t)s.superseded);
    one(out, "replay_failed_total", "counter", "Changes that watchers could not be told of.", (int64_t)s.failed);
    one(out, "replay_reread_total", "counter", "Changes read from the store again, because too many came at once.", (int64_t)s.reread);
    one(out, "replay_waiting", "gauge", "Changes that watchers are still to be told of.", (int64_t)s.queued);
    return histogram(out, "replay_lag_seconds", "From applying a change to having told watchers of it.", &s.lag);
}

static int metrics_door(struct fs *fs, struct buf *out)
{
    struct door_stats s;

    door_stats(fs->door, &s);
    one(out, "etcd_connections", "gauge", "Connections of etcd clients.", s.connections);
    one(out, "etcd_connections_total", "counter", "Connections that were accepted.", s.connections_total);
    one(out, "etcd_calls", "gauge", "Calls and streams that are open.", s.calls);
    one(out, "etcd_calls_total", "counter", "Calls and streams that were begun.", s.calls_total);
    one(out, "etcd_failed_total", "counter", "Calls that ended with an error.", s.failed_total);
    one(out, "etcd_refused_total", "counter", "Calls and connections that met a limit, or had no access.", s.refused_total);
    one(out, "etcd_request_bytes", "gauge", "Memory of requests that are not finished.", s.request_bytes);
    one(out, "etcd_unsent_bytes", "gauge", "Answers that clients have not taken yet.", s.unsent_bytes);
    one(out, "etcd_received_bytes_total", "counter", "Bytes from clients.", s.received_bytes_total);
    return one(out, "etcd_sent_bytes_total", "counter", "Bytes to clients.", s.sent_bytes_total);
}

int control__read_metrics(struct fs *fs, const char *child, struct buf *out)
{
    struct control_facts f;

    (void)child;
    control__facts(fs, &f);
    metrics_member(&f, out);
    metrics_health(fs, &f, out);
    metrics_readers(&f, out);
    metrics_store(&f.glance, out);
    metrics_mount(fs, &f, out);
    metrics_replay(fs, out);
    if (fs->door)
        metrics_door(fs, out);
    histogram(out, "commit_duration_seconds", "From submitting a command to its answer.", &f.status.commit_time);
    histogram(out, "apply_duration_seconds", "Applying a committed entry to the store.", &f.status.apply_time);
    histogram(out, "log_write_duration_seconds", "Writing an entry to the log, durably.", &f.status.fsync_time);
    histogram(out, "barrier_duration_seconds", "Read barriers: asking the quorum before a read.", &f.status.barrier_time);
    histogram(out, "read_lease_wait_seconds", "Commits that waited until a holder of a read lease had heard of them.", &f.status.noted_time);
    return histogram(out, "checkpoint_duration_seconds", "Checkpoints of the database.", &f.status.checkpoint_time);
}
