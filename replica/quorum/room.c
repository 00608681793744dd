#include "replica/quorum/room.h"

#include <inttypes.h>

#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/log.h"

static const int64_t SHORT_LOG_NS = INT64_C(60000000000); /* between two lines about a short disk */
static const int64_t SHORTEN_EVERY_NS = 1000000000;

static void compacted_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct replica *r = req->data;

    (void)rev;
    (void)ino;
    if (err && err != QE_SHUTDOWN &&
        err != QE_STALE) /* another leader has done it, or somebody by hand */
        log_warn("replica", "compaction was not done: %s", qfs_strerror(err));
    atomic_store(&r->room.compacting, false);
}

/* History that goes because the leader's disk fills up, or has no room for a copy that another
 * machine needs; 0: none. That machine asks again, so each failure costs one half. */
static int64_t make_room(struct replica *r)
{
    struct room *room = &r->room;
    const bool is_short = atomic_exchange(&r->copy_lacks_room, false) ||
                          disk_short(r, atomic_load(&r->reusable_bytes));
    int64_t passed = 0, rev = is_short ? store_compact_half(r->store, &passed) : 0;

    if (rev && r->applier.compact_asked_ns - room->short_logged_ns > SHORT_LOG_NS) {
        room->short_logged_ns = r->applier.compact_asked_ns;
        log_warn("replica",
                 "the disk of \"%s\" is filling up: history before revision %" PRId64
                 " makes room free=%" PRId64 " bookmarks_passed=%" PRId64,
                 r->dir.pin.name, rev, atomic_load(&r->free_bytes), passed);
    }
    return rev;
}

/* The leader proposes what `retain` asks for; every member then forgets the same. */
void room_compact(struct replica *r)
{
    struct room *room = &r->room;
    struct store_op op = {.kind = STORE_OP_COMPACT};
    struct store_command cmd = {.comm = "quorumfs", .ops = &op, .n_ops = 1};
    int64_t passed = 0;

    if (atomic_load(&r->role) != RAFT_LEADER || atomic_load(&room->compacting) ||
        atomic_load(&r->stopping) || !submit_in_session(r))
        return;
    op.rev = store_compact_wanted(
        r->store, steady_is_calm(&r->steady) ? steady_time_ns(&r->steady) : 0, &passed);
    if (op.rev && passed)
        log_warn("replica",
                 "compaction up to revision %" PRId64 " passes %" PRId64
                 " bookmarks: twice what `retain` keeps is enough",
                 op.rev, passed);
    if (!op.rev)
        op.rev = make_room(r);
    if (!op.rev)
        return;
    atomic_store(&room->compacting, true);
    room->compact.data = r;
    room->compact.cb = compacted_cb;
    submit_internal(r, &room->compact, &cmd);
}

/* Any thread. */
static void shortened_cb(struct replica_request *req, int err, int64_t rev, uint64_t ino)
{
    struct replica *r = req->data;

    (void)err; /* tried again while it is needed */
    (void)rev;
    (void)ino;
    atomic_store(&r->room.shortening, false);
}

/* An entry that changes next to nothing, so that a marker begins when it is applied. */
static void shorten_log(struct replica *r, int64_t now)
{
    const struct store_op op = {.kind = STORE_OP_RESERVE};
    const struct store_command cmd = {.comm = "quorumfs", .ops = &op, .n_ops = 1};

    if (atomic_load(&r->role) != RAFT_LEADER || !guard_marker_is_due(&r->guard) ||
        now - r->room.shortened_ns < SHORTEN_EVERY_NS || !submit_in_session(r) ||
        atomic_load(&r->stopping) || atomic_exchange(&r->room.shortening, true))
        return;
    r->room.shortened_ns = now;
    r->room.shorten = (struct replica_request){.data = r, .cb = shortened_cb};
    submit_internal(r, &r->room.shorten, &cmd);
}

void room_tick(struct replica *r)
{
    disk_look(r);
    if (atomic_load(&r->disk_full))
        shorten_log(r, clock_boottime_ns());
}

/* A member that starts needs a session and inode numbers even to delete something. */
bool room_admits(struct replica *r, bool internal)
{
    return disk_admits(r, internal) || (internal && !serve_is_ready(r) && disk_lets_start(r));
}
