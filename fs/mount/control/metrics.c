/* The file .quorum/metrics: the series of the member, of the mount, and of the door. */
#include <inttypes.h>

#include "fs/mount/control/control.h"
#include "fs/mount/control/state.h"
#include "fs/mount/control/tree.h"
#include "fs/etcd/server.h"
#include "fs/mount/inotify/replay.h"
#include "fs/common/report/health.h"
#include "fs/common/report/series.h"
#include "fs/mount/stream/feed.h"
#include "fs/mount/wait/pending.h"
#include "store/base/clock.h"

static void metrics_mount(struct fs *fs, const struct control_facts *f, struct buf *out)
{
    series_gauge(out, "quorumfs_uptime_seconds", "Time since this mount was made.", f->uptime_s);
    series_counter(out, "quorumfs_requests_total", "Requests of the kernel to this mount.", (int64_t)atomic_load(&fs->n_requests));
    series_counter(out, "quorumfs_commits_total", "Commits of files through this mount.", (int64_t)atomic_load(&fs->n_commits));
    series_counter(out, "quorumfs_barriers_total", "Reads through this mount that asked the cluster for its newest state.",
        (int64_t)atomic_load(&fs->n_barriers));
    series_counter(out, "quorumfs_fresh_total", "Requests of reads that this member answered at once, by its read lease or within reads-behind.", (int64_t)atomic_load(&fs->n_fresh));
    series_gauge(out, "quorumfs_reads_stale", "1 while reads show this machine's last state, by offline-reads = stale.", health_reads_are_stale(fs->replica, fs->opt));
    series_counter(out, "quorumfs_failed_commits_total", "Commits that failed.", (int64_t)f->failed_commits);
    series_counter(out, "quorumfs_dropped_writes_total", "Open files whose writes were dropped, as when the writer was killed.", (int64_t)f->dropped_writes);
    series_counter(out, "quorumfs_old_reads_total", "Open files that read the old content of a file that their script was writing.", (int64_t)f->old_reads);
    series_gauge(out, "quorumfs_open_files", "Open files.", (int64_t)atomic_load(&fs->n_open));
    series_gauge(out, "quorumfs_open_streams", "Open streams of events.", (int64_t)feed_count(fs));
    series_gauge(out, "quorumfs_open_transactions", "Transactions that are not finished.", (int64_t)txn_count(fs));
    series_counter(out, "quorumfs_transactions_committed_total", "Transactions of this mount that took effect.", (int64_t)fs->control->txns.n_committed);
    series_counter(out, "quorumfs_transactions_conflicted_total", "Transactions of this mount that met a conflict.",
        (int64_t)fs->control->txns.n_conflicts);
    series_gauge(out, "quorumfs_leases_kept", "Open files of this mount that keep a lease alive.", (int64_t)leases_kept(fs));
    series_gauge(out, "quorumfs_locks_waiting", "Calls of this mount that wait for a lock of locks/.", (int64_t)claim_waiting(fs));
    series_counter(out, "quorumfs_lock_repairs_total", "Locks that this mount and the cluster have disagreed about.", (int64_t)f->lock_repairs);
    series_gauge(out, "quorumfs_dirty_files", "Open files with something to commit.", (int64_t)atomic_load(&fs->n_dirty));
    series_gauge(out, "quorumfs_dirty_bytes", "Bytes written and not committed.", atomic_load(&fs->dirty_bytes));
}

/* inotify events made by the replayer (fs/mount/inotify/replay.h). */
static void metrics_replay(struct fs *fs, struct buf *out)
{
    struct replay_stats s;

    replay_stats(fs, &s);
    series_counter(out, "quorumfs_replayed_total", "Changes that watchers of this mount were told of by the replayer.", (int64_t)s.replayed);
    series_counter(out, "quorumfs_replay_skipped_total", "Changes that nobody can have watched.", (int64_t)s.skipped);
    series_counter(out, "quorumfs_replay_superseded_total", "Changes told of by a later one, or overtaken by a local one.", (int64_t)s.superseded);
    series_counter(out, "quorumfs_replay_failed_total", "Changes that watchers could not be told of.", (int64_t)s.failed);
    series_counter(out, "quorumfs_replay_reread_total", "Changes read from the store again, because too many came at once.", (int64_t)s.reread);
    series_gauge(out, "quorumfs_replay_waiting", "Changes that watchers are still to be told of.", (int64_t)s.queued);
    series_histogram(out, "quorumfs_replay_lag_seconds", "From applying a change to having told watchers of it.", &s.lag);
}

int control__read_metrics(const struct service *sv, const char *child, struct buf *out)
{
    struct fs *fs = sv->mount;
    struct control_facts f;

    (void)child;
    control__facts(sv, &f);
    series_of_member(fs->replica, fs->opt, out);
    metrics_mount(fs, &f, out);
    metrics_replay(fs, out);
    /* This common name gets a label, since other programs export it, too. */
    buf_printf(out, "# HELP process_resident_memory_bytes Resident memory size in bytes.\n# TYPE process_resident_memory_bytes gauge\n"
                           "process_resident_memory_bytes{member=\"%u\"} %" PRId64 "\n", f.status.member, series_resident_bytes());
    if (opts_serves_etcd_api(fs->opt))
        api_series(fs->api_server, out);
    return 0;
}

/* ---- For the setting `metrics` ---- */

static void renew_scrape(struct fs *fs, fuse_req_t req, int err, int64_t rev, uint64_t ino, void *data)
{
    struct scrape *s = data;
    struct control_facts f;
    struct buf text = {0};

    (void)req, (void)err, (void)rev, (void)ino;
    if (fs->stage == FS_SERVING) {
        control__facts(SERVICE_OF(fs), &f);
        metrics_mount(fs, &f, &text);
        metrics_replay(fs, &text);
    }
    pthread_mutex_lock(&s->lock);
    buf_move(&s->text, &text);
    s->is_asked = false;
    pthread_cond_signal(&s->answered);
    pthread_mutex_unlock(&s->lock);
}

/* On the door's thread. The loop may be waiting for that thread to end, so after a moment its last answer has to do. */
static void add_scrape(void *data, struct buf *out)
{
    const int64_t until_ns = clock_boottime_ns() + 500000000;
    struct fs *fs = data;
    struct scrape *s = &fs->control->scrape;

    pthread_mutex_lock(&s->lock);
    if (!s->is_asked) {
        s->is_asked = !pending_post(fs, renew_scrape, s);
        while (s->is_asked && cond_wait_until(&s->answered, &s->lock, until_ns))
            continue;
    }
    (void)buf_append(out, s->text.data, s->text.len);
    pthread_mutex_unlock(&s->lock);
}

void control_serve_metrics(struct fs *fs)
{
    pthread_mutex_init(&fs->control->scrape.lock, NULL);
    cond_init(&fs->control->scrape.answered);
    api_server_add_series(fs->api_server, add_scrape, fs);
}
